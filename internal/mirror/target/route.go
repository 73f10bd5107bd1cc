package target

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// partitionsPerRequest keeps a request with the longest topic names below the target's limit for small requests.
const partitionsPerRequest = 2000

// routes is one reading of the target's metadata. It does not change.
type routes struct {
	ids     map[string][16]byte
	names   map[[16]byte]string
	leaders map[Partition]int32
}

func routesOf(resp *kmsg.MetadataResponse) *routes {
	r := &routes{map[string][16]byte{}, map[[16]byte]string{}, map[Partition]int32{}}
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		r.ids[*t.Topic], r.names[t.TopicID] = t.TopicID, *t.Topic
		for _, p := range t.Partitions {
			r.leaders[Partition{*t.Topic, p.Partition}] = p.Leader
		}
	}
	return r
}

// routesTo returns the known routes, or new ones if those lack a partition.
func (c *Client) routesTo(ctx context.Context, ps []Partition) (*routes, error) {
	known := c.routes.Load()
	covers := func(r *routes) bool {
		return r != nil && !slices.ContainsFunc(ps, func(p Partition) bool { _, ok := r.leaders[p]; return !ok })
	}
	if covers(known) {
		return known, nil
	}

	c.refresh.Lock()
	defer c.refresh.Unlock()
	known = c.routes.Load() // another call may have read them meanwhile
	if covers(known) {
		return known, nil
	}

	resp, err := new(kmsg.MetadataRequest).RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	known = routesOf(resp)
	c.routes.Store(known)
	return known, nil
}

// share is the part of a call that goes into one request to one leader.
type share struct {
	*routes
	leader kmsg.Requestor
	items  []int // indexes into the call's input
	index  map[Partition]int
	errs   []error // of the whole call
}

// settle calls result with the index of a partition that a response names, and notes its error.
func (s *share) settle(topic string, partition int32, result func(i int) error) {
	if i, ok := s.index[Partition{topic, partition}]; ok {
		s.errs[i] = result(i)
	}
}

// name returns the name of a topic that a response gives by name or by id.
func (r *routes) name(name string, id [16]byte) string {
	if name != "" {
		return name
	}
	return r.names[id]
}

// toLeaders calls send for all leaders at once, and returns each partition's error. Where a partition occurs twice, the
// second gets an error.
func (c *Client) toLeaders(ctx context.Context, ps []Partition, send func(*share) error) []error {
	if len(ps) == 0 {
		return nil
	}
	r, err := c.routesTo(ctx, ps)
	if err != nil {
		return slices.Repeat([]error{err}, len(ps))
	}

	errs := make([]error, len(ps))
	byLeader := map[int32][]int{}
	seen := make(map[Partition]bool, len(ps))
	for i, p := range ps {
		switch leader, ok := r.leaders[p]; {
		case seen[p]:
			errs[i] = kerr.InvalidRequest
		case !ok:
			errs[i] = kerr.UnknownTopicOrPartition
		case leader < 0:
			errs[i] = &codeError{kerr.LeaderNotAvailable, "it is offline; if that lasts, start the nodes of its replicas, " +
				"or stop a single node and repair its directory with check --repair; to see why, run: " +
				"sekali cluster status" + c.Flags}
		default:
			errs[i] = errIncomplete // until a response names the partition
			byLeader[leader] = append(byLeader[leader], i)
			seen[p] = true
		}
	}

	var all sync.WaitGroup
	for leader, items := range byLeader {
		for items := range slices.Chunk(items, partitionsPerRequest) {
			s := &share{r, c.kafka.Broker(int(leader)), items, make(map[Partition]int, len(items)), errs}
			for _, i := range items {
				s.index[ps[i]] = i
			}
			all.Go(func() {
				if err := send(s); err != nil {
					for _, i := range items {
						errs[i] = err
					}
				}
			})
		}
	}
	all.Wait()

	// The error may come from a leader that has moved, so the next call reads the routes again.
	if slices.ContainsFunc(errs, func(err error) bool { return Retriable(err) || errors.Is(err, context.Canceled) }) {
		c.routes.CompareAndSwap(r, nil)
	}
	return errs
}

func partitionsOf(at []Position) []Partition {
	ps := make([]Partition, len(at))
	for i := range at {
		ps[i] = at[i].Partition
	}
	return ps
}
