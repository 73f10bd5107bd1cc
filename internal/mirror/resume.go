package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// opening is a partition that this run has not written yet, with what the target has of it.
type opening struct {
	part  *partition
	found *standby.Copy
	last  batch.View // the header of the last batch, unless the state has it
}

// open reads the true ends of such partitions, and starts their feeds.
func (r *run) open(ctx context.Context) error {
	parts, copies := r.borrow(func(p *partition) bool { return !p.open })
	if len(parts) == 0 {
		return nil
	}
	lasts, err := r.inspect(ctx, copies)
	if err != nil {
		return err
	}

	// A partition with held batches resumes only after the Finder has seen them. The others resume at once.
	var ready, holding []opening
	var held []*standby.Copy
	r.locked(func() {
		for i, p := range parts {
			o := opening{p, copies[i], lasts[i]}
			c := *copies[i]
			tracked := c.Err == nil && c.End >= p.End && p.topic.followed() && !r.Loose
			if tracked {
				r.track(p.id(), c.End)
			}

			c.Limit = standby.NoLimit
			if tracked && c.Due() {
				holding, held = append(holding, o), append(held, &c)
			} else {
				ready = append(ready, o)
			}
		}
	})

	err = r.resumeAll(ctx, ready, nil)
	// The Finder must judge every marker that a cut releases, also those that an earlier run fetched.
	unread := standby.ReplayAll(ctx, r.journal.Reader, feeder{r}, held)
	return cmp.Or(r.resumeAll(ctx, holding, unread), err)
}

// track shows the Finder a partition from the end of its copy on. It needs mu.
func (r *run) track(id cut.Partition, end int64) {
	r.finder.Track(id, end)
	if r.state.Cut == nil {
		r.finder.SuspectEarlier(id)
	}
}

// inspect sets End or Err of each copy, and voids the cut if one is ahead of it (M3). An error ends the run.
func (r *run) inspect(ctx context.Context, copies []*standby.Copy) (lasts []batch.View, _ error) {
	var s journal.State
	r.locked(func() { s = r.state })

	spans, lasts := make([]standby.Span, len(copies)), make([]batch.View, len(copies))
	for i, got := range r.journal.Target.Ends(ctx, standby.Partitions(copies)) {
		c := copies[i]
		c.Err = standby.About(c.At, got.Err)
		if c.Err == nil && got.End >= c.Stored && got.End > endOf(c.Last) {
			lasts[i], c.Err = r.lastBatch(ctx, c.At, got.End)
		}
		if c.Err == nil && s.Consistent() {
			spans[i] = standby.Unvouched(s.Cut, c.At, c.Partition, got.End)
		}
		c.End = got.End
	}

	standby.FindCommits(ctx, r.Target, spans)
	return lasts, r.save(ctx, func() (voided bool) {
		for i, c := range copies {
			c.Err = cmp.Or(c.Err, spans[i].Err)
			if spans[i].Found || spans[i].Plain {
				r.voidCut(standby.Name(c.At) + " is ahead of the journal")
				voided = true
			}
		}
		return voided
	})
}

// feeder is a standby.Appender that shows batches to the Finder.
type feeder struct{ *run }

// Append reports no error, since the Finder makes no cut after one.
func (f feeder) Append(_ context.Context, appends []target.Append) []target.Result {
	for _, a := range appends {
		_ = f.finder.Feed(cut.Partition{Topic: a.Topic, Index: a.Partition.Partition}, a.Batches)
	}
	return make([]target.Result, len(appends))
}

// Trim precedes a gap, after which the Finder must forget what was open.
func (f feeder) Trim(_ context.Context, to []target.Position) []error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, at := range to {
		if f.topics[at.Topic].followed() {
			f.finder.Track(cut.Partition{Topic: at.Topic, Index: at.Partition.Partition}, at.Offset)
		}
	}
	return make([]error, len(to))
}

func (r *run) resumeAll(ctx context.Context, all []opening, unread error) (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, o := range all {
		o.part.busy = false
		failed := cmp.Or(o.found.Err, unread)
		err = cmp.Or(err, failed)
		if failed == nil {
			r.resume(o.part, o.found.End, o.last)
		}
	}

	r.startLanes(ctx)
	r.held.raise()
	return err
}

// resume opens a partition whose true end on the target is end, and starts its feed. If the target has lost batches
// that it had acknowledged, the topic fails instead.
func (r *run) resume(p *partition, end int64, last batch.View) {
	if end < p.End {
		r.fail(p.topic, fmt.Sprintf("%s ends at offset %d on the target, which had acknowledged %d", p.id(), end, p.End))
		p.Strand() // End stays, so that the state still says where the held batches begin
		p.open = true
		p.Commit = nil
		return
	}

	p.open = true
	p.End, p.Stored = end, max(p.Stored, end)
	stillNone := p.NoProducers && r.state.Damage == ""
	p.NoProducers = p.Stored == 0 || stillNone
	if p.topic.followed() {
		r.feeds[p.id()] = &feed{
			id: p.id(), part: p, slot: r.nextSlot(p.id()), next: p.Stored, last: p.Last, unsaved: last,
			fresh: p.Fresh, origin: p.Origin,
		}
	}
}

// lastBatch returns the header of the batch before an end, without its leader epoch, or nil if that was deleted.
func (r *run) lastBatch(ctx context.Context, at target.Partition, end int64) (batch.View, error) {
	page, err := r.Target.Read(ctx, at, end-1, 1)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return nil, nil
	}

	v, _, short := batch.Next(page.Batches)
	err = cmp.Or(err, short)
	if err != nil {
		return nil, standby.About(at, err)
	}

	v = headerOf(v)
	v.Stamp(v.BaseOffset(), -1)
	return v, nil
}

func headerOf(v batch.View) batch.View { return slices.Clone(v[:batch.HeaderLen]) }

func endOf(header batch.View) int64 {
	if header == nil {
		return 0
	}
	return header.LastOffset() + 1
}
