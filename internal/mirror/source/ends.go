package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
	"sekali/internal/front/fronttag"
	"sekali/internal/mirror/cut"
)

// Timestamps and isolation levels of ListOffsets.
const (
	latest        = -1
	earliest      = -2
	readCommitted = 1
)

// query is one kind of ListOffsets request.
type query struct {
	timestamp int64
	isolation int8
	tag       func(*kmsg.Tags)
}

var (
	queryStart  = query{timestamp: earliest}
	queryStable = query{timestamp: latest, isolation: readCommitted}
	queryEnd    = query{timestamp: latest}
	queryFloor  = query{timestamp: latest, tag: fronttag.AskIDFloor}
)

// listed is the response for one partition.
type listed struct {
	offset, idFloor int64
	knowsHolds      bool
	err             error
}

// list asks the leaders of the partitions at the same time, and returns after the last response.
func (c *Client) list(ctx context.Context, m *Metadata, parts []cut.Partition, q query) map[cut.Partition]listed {
	byNode := map[int32][]cut.Partition{}
	for _, p := range parts {
		node := m.Leader(p).Node
		byNode[node] = append(byNode[node], p)
	}

	var mu sync.Mutex
	var wg sync.WaitGroup
	all := make(map[cut.Partition]listed, len(parts))
	for node, led := range byNode {
		wg.Go(func() {
			got, err := c.listAt(ctx, m, node, led, q)

			mu.Lock()
			defer mu.Unlock()
			for _, p := range led {
				l, ok := got[p]
				if !ok {
					l.err = cmp.Or(err, errOmitted)
				}
				l.err = about(p, l.err)
				all[p] = l
			}
		})
	}
	wg.Wait()
	return all
}

func (c *Client) listAt(
	ctx context.Context, m *Metadata, node int32, parts []cut.Partition, q query,
) (map[cut.Partition]listed, error) {
	if node < 0 {
		return nil, kerr.LeaderNotAvailable
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = q.isolation
	if q.tag != nil {
		q.tag(&req.UnknownTags)
	}

	slices.SortFunc(parts, cut.Partition.Compare)
	for i, p := range parts {
		if i == 0 || parts[i-1].Topic != p.Topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: p.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{
			Partition: p.Index, CurrentLeaderEpoch: m.Leader(p).Epoch, Timestamp: q.timestamp,
		})
	}

	resp, err := req.RequestWith(ctx, c.kafka.Broker(int(node)))
	if err != nil {
		return nil, err
	}

	_, knowsHolds := fronttag.Held(&resp.UnknownTags)
	got := make(map[cut.Partition]listed, len(parts))
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			l := listed{p.Offset, fronttag.IDFloorOf(&p.UnknownTags), knowsHolds, topicError(t.Topic, p.ErrorCode)}
			if l.err == nil && l.offset < 0 {
				l.err = kerr.OffsetNotAvailable
			}
			got[cut.Partition{Topic: t.Topic, Index: p.Partition}] = l
		}
	}
	return got, nil
}

// Bounds is the log start, last stable offset and high watermark of a partition, read in this order.
type Bounds struct {
	Start, Stable, End int64
	IDFloor            int64 // below it the source remembers no message id; 0 if it does not say
	Err                error
}

// Bounds reads the bounds of each partition, whatever happens to the others. The leaders are not confirmed.
func (c *Client) Bounds(ctx context.Context, m *Metadata, parts []cut.Partition) map[cut.Partition]Bounds {
	starts := c.list(ctx, m, parts, queryStart)
	live := slices.DeleteFunc(slices.Clone(parts), func(p cut.Partition) bool { return starts[p].err != nil })
	stable := c.list(ctx, m, live, queryStable)
	ends := c.list(ctx, m, live, queryFloor)

	all := make(map[cut.Partition]Bounds, len(parts))
	for _, p := range parts {
		all[p] = Bounds{
			Start: starts[p].offset, Stable: stable[p].offset, End: ends[p].offset, IDFloor: ends[p].idFloor,
			Err: cmp.Or(starts[p].err, stable[p].err, ends[p].err),
		}
	}
	return all
}

// Confirm returns nil if the leaders and topic ids that m has for the partitions were current when it was called.
func (c *Client) Confirm(ctx context.Context, m *Metadata, parts []cut.Partition) error {
	return confirm(m, c.survey(ctx, m, nil), parts)
}

// Logged returns the cut.Length of the transaction log, from confirmed leaders. It is 0 if no broker has that topic.
func (c *Client) Logged(ctx context.Context, m *Metadata) (int64, error) {
	state := m.partitions(cut.StateTopic)
	ends := map[cut.Partition]int64{}
	for p, got := range c.list(ctx, m, state, queryEnd) {
		ends[p] = got.offset
		if got.err != nil {
			return 0, got.err
		}
	}

	views := c.survey(ctx, m, []string{cut.StateTopic})
	for _, node := range m.brokers {
		// Any one broker might be the only one that knows of a new topic, so all must say that there is none.
		view := views[node]
		silent := view == nil && len(state) == 0
		differs := view != nil && len(view.partitions(cut.StateTopic)) != len(state)
		if silent || differs {
			return 0, fmt.Errorf("source broker %d does not confirm the partitions of %s", node, cut.StateTopic)
		}
	}
	return cut.Length(ends), cmp.Or(m.Hidden, confirm(m, views, state))
}

// Ends reads the ends of one round, and confirms the leaders afterwards. With hold, a sekali source is asked to make no
// decision meanwhile, which delays commits there by about two round trips. Other sources ignore that.
func (c *Client) Ends(ctx context.Context, m *Metadata, mirrored []cut.Partition, hold bool) (cut.Ends, error) {
	state, offsets := m.partitions(cut.StateTopic), m.partitions(cut.OffsetsTopic)
	all := slices.Concat(mirrored, offsets, state)
	began := time.UnixMilli(clock.Real().Wall())
	e := cut.Ends{Time: began, Holdless: hold, Topics: map[string]int32{}}

	err := m.Hidden
	step := func(parts []cut.Partition, q query) map[cut.Partition]int64 {
		if err != nil {
			return nil
		}
		got := c.list(ctx, m, parts, q)
		values := make(map[cut.Partition]int64, len(parts))
		for _, p := range parts {
			values[p] = got[p].offset
			err = cmp.Or(err, got[p].err)
			e.Holdless = e.Holdless && !got[p].knowsHolds
		}
		return values
	}

	first, last := queryEnd, queryEnd
	if hold {
		token := rand.Uint64()
		first.tag = fronttag.Hold{Token: token}.Attach
		last.tag = fronttag.Hold{Token: token, Release: true}.Attach
	}

	// The order of the following requests is what a cut's proof rests on; see cut.Ends and the comment of package cut.
	e.Starts = step(all, queryStart)
	plain := step(offsets, queryEnd)
	if err != nil {
		return cut.Ends{}, err
	}

	asked := time.Now()
	e.S1 = step(state, first)
	e.D = step(slices.Concat(mirrored, offsets), queryEnd)
	if err != nil && hold {
		c.list(ctx, m, state, last) // otherwise the source's commits wait until the hold expires
	}
	e.S2 = step(state, last)
	e.Took = time.Since(asked)

	// If the transaction log has not moved, there is no decision that a second reading would have to order.
	e.D2, e.S3 = e.D, e.S2
	if !maps.Equal(e.S1, e.S2) {
		e.D2 = step(mirrored, queryEnd)
		e.S3 = step(state, queryEnd)
	}
	if err != nil {
		return cut.Ends{}, err
	}
	maps.Copy(e.S1, plain)

	views := c.survey(ctx, m, nil)
	if len(views) == 0 {
		return cut.Ends{}, cmp.Or(ctx.Err(), errors.New("no broker of the source responds"))
	}

	// One broker may be the only one that knows of a new topic or partition, so the highest count holds.
	for _, view := range views {
		for name, t := range view.Topics {
			e.Topics[name] = max(e.Topics[name], int32(len(t.Partitions)))
		}
	}
	return e, confirm(m, views, all)
}
