package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
)

// FetchBytes is how much a search reads at a time, unless one batch is larger.
const FetchBytes = 1 << 20

var (
	errEnough  = errors.New("the visitor wants no more hits")
	errNoState = errors.New("the state of a hit needs a request")
)

// decompressing bounds the batches that all searches hold decompressed. Each can be many times as large as a Fetch.
var decompressing = make(chan struct{}, runtime.GOMAXPROCS(0))

// batchError is a batch that was fetched but cannot be searched.
type batchError struct {
	end    int64
	reason string
}

// Error returns the reason.
func (e *batchError) Error() string { return e.reason }

// scanner searches one Fetch response.
type scanner struct {
	*Search
	span  *span
	visit Visitor
	rest  []byte // the batches after the current one
	high  int64
	// stable says that the response lies below the last stable offset, where the leader lists aborted transactions.
	stable   bool
	aborting map[int64]bool // by producer id
}

// scan makes one attempt to move a span on.
func (s *Search) scan(ctx context.Context, p *span, visit Visitor) error {
	size := int32(FetchBytes)

	// An earlier span is only checked for discarded records. The leader may tell how far there are none. If it names
	// this very offset, one batch is enough.
	if p.kind == earlier {
		to, told := s.topic.intactUntil(ctx, p.partition, p.next)
		if to > p.next {
			p.next = min(to, p.end)
			return nil
		} else if told {
			size = 1
		}
	}
	if p.end-p.next == 1 {
		size = 1 // the first batch comes whole
	}

	c := scanner{Search: s, span: p, visit: visit, stable: true, aborting: map[int64]bool{}}
	got, err := s.topic.fetch(ctx, p.partition, p.next, size, true)

	// A read of committed records is empty from the last stable offset on. What lies above needs an uncommitted one.
	if err == nil && len(got.RecordBatches) == 0 && !s.query.Stable {
		c.stable = false
		got, err = s.topic.fetch(ctx, p.partition, p.next, size, false)
	}
	if err != nil {
		return err
	}

	c.rest, c.high = got.RecordBatches, got.HighWatermark
	before := p.next
	switch err := c.batches(ctx, got.AbortedTransactions); {
	case errors.Is(err, errEnough):
		return nil
	case err == nil && p.next == before:
		return errNoData
	default:
		return err
	}
}

type abortedTxn = kmsg.FetchResponseTopicPartitionAbortedTransaction

// batches searches the batches of the response, and moves the span over each. As a consumer does, it takes a producer's
// records for aborted from the first offset that the leader lists up to the abort marker.
func (c *scanner) batches(ctx context.Context, aborted []abortedTxn) error {
	slices.SortFunc(aborted, func(a, b abortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	for !c.span.empty() {
		v, rest, err := batch.Next(c.rest)
		if err != nil {
			break // the last batch may be cut
		}
		c.rest = rest
		if _, err := v.Validate(batch.Limits{}); err != nil {
			return fmt.Errorf("a batch is damaged: %w", err)
		}

		for ; len(aborted) > 0 && aborted[0].FirstOffset <= v.LastOffset(); aborted = aborted[1:] {
			c.aborting[aborted[0].ProducerID] = true
		}
		switch {
		case v.BaseOffset() >= c.span.end:
		case v.GivenUp():
			return &batchError{v.LastOffset() + 1, "the records were damaged, and a repair has discarded them"}
		case v.Attrs().Control():
			if m, err := batch.ParseMarker(v); err == nil && !m.Commit {
				delete(c.aborting, m.PID)
			}
		case v.Count() > 0 && !c.query.Filter.excludes(v):
			if err := c.records(ctx, v); err != nil {
				return err
			}
		}

		c.span.next = max(c.span.next, min(v.LastOffset()+1, c.span.end))
	}
	return nil
}

// records visits the hits of a batch. It never waits for a broker while the batch is decompressed.
func (c *scanner) records(ctx context.Context, v batch.View) error {
	if err := c.decode(ctx, v, c.knownState(v)); !errors.Is(err, errNoState) {
		return err
	}
	state, err := c.findState(ctx, v)
	if err != nil {
		return err
	}
	return c.decode(ctx, v, state)
}

// decode visits the hits of a batch, which have the given state. If that is empty, it stops at the first hit with
// errNoState.
func (c *scanner) decode(ctx context.Context, v batch.View, state State) (stopped error) {
	if v.Attrs().Codec() != batch.None {
		select {
		case decompressing <- struct{}{}:
			defer func() { <-decompressing }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	h := Hit{Partition: c.span.partition, State: state}
	h.ProducerID, _ = v.Producer()
	err := v.Records(func(r batch.Record) error {
		h.Record = r
		h.Offset = v.BaseOffset() + int64(r.OffsetDelta)
		h.Time = v.Time(r)

		stopped = ctx.Err()
		if stopped != nil || !c.inRange(&h) || !c.query.Filter.matches(&h.Record, c.topic.settings.IDHeader) {
			return stopped
		}
		if h.State == "" {
			stopped = errNoState
			return stopped
		}

		c.span.next = h.Offset + 1
		c.hits++
		if !c.visit(&h) {
			stopped = errEnough
		}
		return stopped
	})
	if err != nil && stopped == nil {
		return &batchError{v.LastOffset() + 1, "a batch cannot be decoded: " + err.Error()}
	}
	return stopped
}

func (c *scanner) inRange(h *Hit) bool {
	return h.Offset >= c.span.next && h.Offset < c.span.end &&
		(c.from.Kind != AtTime || h.Time >= c.from.N) && (c.until.Kind != AtTime || h.Time < c.until.N)
}

// outcome is the state of a producer's records at the offsets [from, to) of a partition.
type outcome struct {
	partition     int32
	pid, from, to int64
	state         State
}

// advance moves o.to over batches, until it meets the producer's marker and takes the state from it.
func (o *outcome) advance(batches []byte) {
	for o.state == "" {
		v, rest, err := batch.Next(batches)
		if err != nil || v.GivenUp() { // the marker may have been among the discarded batches
			return
		}
		if pid, _ := v.Producer(); pid == o.pid && v.Attrs().Control() {
			if m, err := batch.ParseMarker(v); err == nil && m.Commit {
				o.state = Committed
			} else if err == nil {
				o.state = Aborted
			}
		}
		o.to, batches = v.LastOffset()+1, rest
	}
}

// knownState returns the state of the current batch, or "" if it has to be found.
func (c *scanner) knownState(v batch.View) State {
	pid, _ := v.Producer()
	switch r := &c.recent; {
	case !v.Attrs().Transactional():
		return None
	case c.stable && c.aborting[pid]:
		return Aborted
	case c.stable:
		return Committed
	case r.partition == c.span.partition && r.pid == pid && r.from <= v.BaseOffset() && v.BaseOffset() < r.to:
		return r.state
	}
	return ""
}

// findState returns the state of a batch above the last stable offset, where only its producer's next marker tells.
func (c *scanner) findState(ctx context.Context, v batch.View) (State, error) {
	pid, _ := v.Producer()
	o := outcome{partition: c.span.partition, pid: pid, from: v.BaseOffset(), to: v.LastOffset() + 1}
	o.advance(c.rest)

	// If the leader says that the transaction is open, the rest of the log need not be read for its marker.
	if o.state == "" && o.to < c.high && c.topic.isOpen(ctx, o.partition, pid, o.from) {
		o.to = c.high
	}

	for o.state == "" && o.to < c.high {
		at := o.to
		got, err := c.topic.fetch(ctx, o.partition, at, FetchBytes, false)
		if err == nil {
			o.advance(got.RecordBatches)
		}
		if o.to <= at {
			return "", fmt.Errorf("a record matches, but the end of its transaction cannot be read: %w", cmp.Or(err, errNoData))
		}
	}

	o.state = cmp.Or(o.state, Open)
	c.recent = o
	return o.state, nil
}
