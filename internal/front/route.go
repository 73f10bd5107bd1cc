package front

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
)

const (
	// routeAgeMax is how long a topic's description is used without an error that contradicts it.
	routeAgeMax = 10 * time.Second
	// cachedMax bounds the topics, and the coordinators, that are remembered.
	cachedMax = 10_000
)

// route is a topic with the addresses of its leaders. It is immutable. All callers share routes, so an error that
// reveals something of one is given only from a fresh route, which the caller was allowed to see.
type route struct {
	Topic
	leaders []string // by partition; empty: none
	read    time.Duration
	turn    *atomic.Uint32 // for records that name no partition
}

func (r *route) leader(partition int32) (string, *Error) {
	switch {
	case partition < 0 || int(partition) >= len(r.leaders):
		return "", errorf(ErrNotFound, "topic %q has partitions 0 to %d, not %d", r.Name, len(r.leaders)-1, partition)
	case r.leaders[partition] == "":
		return "", errorf(ErrUnavailable, "partition %d of topic %q has no leader", partition, r.Name).again()
	}
	return r.leaders[partition], nil
}

// anyNode makes one attempt at a request that every node serves. After a failure another node is next.
func (c Caller) anyNode(ctx context.Context, req kmsg.Request, wait time.Duration) (kmsg.Response, *Error) {
	if c.c.hasChoice() {
		if lookup, is := req.(*kmsg.MetadataRequest); is {
			return c.firstToRespond(ctx, *lookup)
		}
		// Any other request may be a change, which a frozen node could still make after it wakes. So it goes to one
		// node only, which has just responded.
		if _, err := c.metadata(ctx, []kmsg.MetadataRequestTopic{}); err != nil {
			return nil, err
		}
	}

	c.c.mu.Lock()
	addr := c.c.seeds[0]
	c.c.mu.Unlock()
	resp, err := c.roundTrip(ctx, addr, req, wait)
	// A deadline counts, or a caller whose deadlines are below responseWait would never leave a silent node.
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		c.c.passOver(addr)
	}
	return resp, err
}

// passOver moves the first seed to the end, if it is addr, so that another node is asked next.
func (c *Client) passOver(addr string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seeds[0] == addr {
		c.seeds = append(slices.Delete(c.seeds, 0, 1), addr)
	}
}

func address(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

// metadata asks once for some topics, or with nil for all, and notes the nodes.
func (c Caller) metadata(ctx context.Context, topics []kmsg.MetadataRequestTopic) (*kmsg.MetadataResponse, *Error) {
	req := &kmsg.MetadataRequest{Version: 12, Topics: topics}
	fronttag.Mark(&req.UnknownTags)
	asked := c.c.clk.Mono()
	got, err := c.anyNode(ctx, req, 0)
	if err != nil {
		return nil, err
	}
	resp := got.(*kmsg.MetadataResponse)

	c.c.mu.Lock()
	defer c.c.mu.Unlock()
	before := maps.Clone(c.c.nodes)
	clear(c.c.nodes)
	c.c.listing.asked = asked
	for _, b := range resp.Brokers {
		addr := address(b.Host, b.Port)
		c.c.nodes[b.NodeID] = addr
		if c.c.remote != nil && !slices.Contains(c.c.seeds, addr) {
			c.c.seeds = append(c.c.seeds, addr)
		}
	}

	// A node that has left may be silent, and a transaction can time out before a request to it does.
	for id, gone := range before {
		if c.c.nodes[id] != gone {
			maps.DeleteFunc(c.c.coordinators, func(_ coordinatorKey, addr string) bool { return addr == gone })
			maps.DeleteFunc(c.c.topics, func(_ string, r *route) bool { return slices.Contains(r.leaders, gone) })
		}
	}
	return resp, nil
}

// route returns the cached route of a topic, or makes one attempt at a fresh one.
func (c Caller) route(ctx context.Context, topic string) (r *route, fresh bool, err *Error) {
	if r = c.c.cachedRoute(topic); r != nil {
		return r, false, nil
	}
	r, err = c.freshRoute(ctx, topic)
	return r, true, err
}

func (c *Client) cachedRoute(topic string) *route {
	c.mu.Lock()
	r := c.topics[topic]
	c.mu.Unlock()
	if r == nil || c.clk.Mono()-r.read >= routeAgeMax {
		return nil
	}
	return r
}

func (c Caller) freshRoute(ctx context.Context, topic string) (*route, *Error) {
	if err := checkName("topic name", topic); err != nil {
		return nil, err
	}

	resp, err := c.metadata(ctx, []kmsg.MetadataRequestTopic{{Topic: &topic}})
	switch {
	case err != nil:
		return nil, err
	case len(resp.Topics) != 1:
		return nil, malformed("the topic")
	case resp.Topics[0].ErrorCode == kerr.UnknownTopicOrPartition.Code:
		c.c.forgetRoute(topic)
		return nil, errorf(ErrNotFound, "there is no topic %q; create it first, as with sekali topic create", topic)
	}

	t := &resp.Topics[0]
	if err := codeError(t.ErrorCode, nil, "topic", topic); err != nil {
		return nil, err
	}
	described, ok := describe(t)
	if !ok {
		return nil, malformed("the topic's settings")
	}

	r := &route{Topic: described, leaders: make([]string, len(t.Partitions)), read: c.c.clk.Mono(),
		turn: new(atomic.Uint32)}
	for _, b := range resp.Brokers {
		addr := address(b.Host, b.Port)
		for i, p := range r.Partitions {
			if p.Leader == b.NodeID {
				r.leaders[i] = addr
			}
		}
	}

	c.c.mu.Lock()
	defer c.c.mu.Unlock()
	if len(c.c.topics) >= cachedMax {
		clear(c.c.topics)
	}
	if old := c.c.topics[topic]; old != nil {
		r.turn = old.turn
	}
	c.c.topics[topic] = r
	return r, nil
}

func (c *Client) forgetRoute(topic string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.topics, topic)
}

// withRoute calls use with the route of a topic, and after an error once more with a fresh one.
func (c Caller) withRoute(ctx context.Context, topic string, use func(*route) *Error) *Error {
	r, fresh, err := c.route(ctx, topic)
	if err != nil {
		return err
	}

	if err = use(r); err == nil || fresh || ctx.Err() != nil {
		return err
	}
	if r, err = c.freshRoute(ctx, topic); err != nil {
		return err
	}
	return use(r)
}

// partitionError is codeError for a request that went to a partition's leader. Only Metadata is believed that a topic
// is gone: the leader may not have heard of it yet.
func partitionError(code int16, message *string, topic string) *Error {
	err := codeError(code, message, "topic", topic)
	if err.is(ErrNotFound) {
		err.Kind, err.retriable = ErrUnavailable, true
	}
	return err
}

// coordinatorKey names a group or a transactional id.
type coordinatorKey struct {
	kind int8 // as in FindCoordinator
	name string
}

func groupKey(group string) coordinatorKey { return coordinatorKey{0, group} }
func txnKey(id string) coordinatorKey      { return coordinatorKey{1, id} }

func (k coordinatorKey) resource() string { return [...]string{"group", "transactional id"}[k.kind] }

// error is codeError about the group or id.
func (k coordinatorKey) error(code int16) *Error {
	var message *string
	if code == kerr.GroupIDNotFound.Code { // a commit creates a missing group, unless a queue has the name
		message = new("it is a queue, not a consumer group, and has no committed offsets; see: sekali queue describe")
	}
	return codeError(code, message, k.resource(), k.name)
}

func (c Caller) coordinator(ctx context.Context, key coordinatorKey) (string, *Error) {
	c.c.mu.Lock()
	addr := c.c.coordinators[key]
	c.c.mu.Unlock()
	if addr != "" {
		return addr, nil
	}

	if err := checkName(key.resource(), key.name); err != nil {
		return "", err
	}
	got, err := c.anyNode(ctx,
		&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorType: key.kind, CoordinatorKey: key.name}, 0)
	if err != nil {
		return "", err
	}

	resp := got.(*kmsg.FindCoordinatorResponse)
	if err := codeError(resp.ErrorCode, resp.ErrorMessage, key.resource(), key.name); err != nil {
		return "", err
	}
	addr = address(resp.Host, resp.Port)

	c.c.mu.Lock()
	defer c.c.mu.Unlock()
	if len(c.c.coordinators) >= cachedMax {
		clear(c.c.coordinators)
	}
	c.c.coordinators[key] = addr
	return addr, nil
}

// coordinate makes one attempt at a request to a coordinator. judge finds the error in the response.
func coordinate[R kmsg.Response](ctx context.Context, c Caller, key coordinatorKey, req kmsg.Request,
	judge func(R) *Error) *Error {
	addr, err := c.coordinator(ctx, key)
	if err != nil {
		return err
	}

	resp, err := c.send(ctx, addr, req, 0)
	if err == nil {
		err = judge(resp.(R))
	}

	// The coordinator may have moved, so the next attempt looks it up again. A busy one is still the right one.
	if err.is(ErrUnavailable) && !err.hasCode(kerr.ConcurrentTransactions) {
		c.c.mu.Lock()
		defer c.c.mu.Unlock()
		delete(c.c.coordinators, key)
	}
	return err
}

// Nodes lists the live nodes in order.
func (c Caller) Nodes(ctx context.Context) ([]int32, error) {
	var ids []int32
	err := c.c.retry(ctx, func() *Error {
		resp, err := c.metadata(ctx, []kmsg.MetadataRequestTopic{})
		for i := 0; err == nil && i < len(resp.Brokers); i++ {
			ids = append(ids, resp.Brokers[i].NodeID)
		}
		return err
	})
	slices.Sort(ids)
	return ids, err.orNil()
}

// Request sends a request that is safe to repeat: an EndTxn to its coordinator until a response comes, any other to
// the own node, or to any node of a remote cluster. Version 0 stands for the highest.
func (c Caller) Request(ctx context.Context, req kmsg.Request) (resp kmsg.Response, _ error) {
	end, ok := req.(*kmsg.EndTxnRequest)
	if !ok {
		return c.twice(ctx, func() (kmsg.Response, *Error) { return c.anyNode(ctx, req, 0) })
	}

	key := txnKey(end.TransactionalID)
	err := c.c.retry(ctx, func() *Error {
		return coordinate(ctx, c, key, req, func(r *kmsg.EndTxnResponse) *Error {
			if err := key.error(r.ErrorCode); err.is(ErrUnavailable) {
				return err
			}
			resp = r
			return nil
		})
	})
	return resp, err.orNil()
}

// RequestAt sends a request that is safe to repeat to one node.
func (c Caller) RequestAt(ctx context.Context, node int32, req kmsg.Request) (kmsg.Response, error) {
	known := func() map[int32]string {
		c.c.mu.Lock()
		defer c.c.mu.Unlock()
		return maps.Clone(c.c.nodes)
	}

	return c.twice(ctx, func() (kmsg.Response, *Error) {
		if known()[node] == "" {
			if _, err := c.metadata(ctx, []kmsg.MetadataRequestTopic{}); err != nil {
				return nil, err
			}
		}

		addr := known()[node]
		if addr == "" {
			return nil, errorf(ErrUnavailable, "node %d is not live", node)
		}
		return c.send(ctx, addr, req, 0)
	})
}

// twice repeats an attempt whose connection ended: the broker may have closed it while it was idle.
func (c Caller) twice(ctx context.Context, attempt func() (kmsg.Response, *Error)) (kmsg.Response, error) {
	if err := c.c.ended(ctx); err != nil {
		return nil, err
	}

	resp, err := attempt()
	if err != nil && err.sent && ctx.Err() == nil {
		resp, err = attempt()
	}
	return resp, err.orNil()
}
