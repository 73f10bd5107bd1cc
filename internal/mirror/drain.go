package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// borrow marks partitions as busy, and returns them with copies of their state to work on without mu.
func (r *run) borrow(wanted func(*partition) bool) (parts []*partition, copies []*standby.Copy) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range r.topics {
		for _, p := range t.parts {
			if !t.removed && !p.busy && p.savedLimit != unsaved && wanted(p) {
				c := p.Copy
				p.busy, c.Limit = true, p.savedLimit
				parts, copies = append(parts, p), append(copies, &c)
			}
		}
	}
	return parts, copies
}

func (r *run) drain(ctx context.Context) error { return r.replay(ctx, false) }

// mend does what may have to wait for a partition of the target that is unavailable.
func (r *run) mend(ctx context.Context) error { return cmp.Or(r.open(ctx), r.replay(ctx, true)) }

// replay moves the held batches of the partitions whose last append failed, or one page of those of the others.
func (r *run) replay(ctx context.Context, stalled bool) error {
	parts, copies := r.borrow(func(p *partition) bool { return p.open && p.Due() && (p.Err != nil) == stalled })
	unread := standby.Replay(ctx, r.journal.Reader, r.journal.Target, copies)
	for rest := slices.Clone(copies); stalled && unread == nil && len(rest) > 0; {
		// Each must be tried, whichever page has its batches.
		rest = slices.DeleteFunc(rest, func(c *standby.Copy) bool { return c.Err != nil || !c.Due() })
		unread = standby.Replay(ctx, r.journal.Reader, r.journal.Target, rest)
	}
	err := unread
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, p := range parts {
		c := copies[i]
		p.busy, p.End, p.From, p.Waiting = false, c.End, c.From, c.Waiting && c.Limit == p.savedLimit
		if unread == nil {
			p.Err = c.Err
		}
		if errors.Is(c.Err, target.ErrMoved) || errors.Is(c.Err, target.ErrRejected) {
			r.fail(p.topic, c.Err.Error())
			p.Stored = p.End
		}
		if err = cmp.Or(err, p.Err); unread == nil && p.Err == nil {
			r.held.raise()
			r.fed.raise()
		}
	}
	return err
}

// open reads the true ends of the partitions that this run has not written yet, and starts their feeds there.
func (r *run) open(ctx context.Context) (err error) {
	parts, copies := r.borrow(func(p *partition) bool { return !p.open })
	if len(parts) == 0 {
		return nil
	}
	var consistent bool
	r.locked(func() { consistent = r.state.Consistent() })
	ends := r.journal.Target.Ends(ctx, standby.Partitions(copies))
	spans, lasts := make([]standby.Span, len(parts)), make([]batch.View, len(parts))
	for i, c := range copies {
		end := ends[i].End
		c.Err = standby.About(c.At, ends[i].Err)
		if c.Err == nil && end >= c.Stored && end > endOf(c.Last) {
			lasts[i], c.Err = r.lastBatch(ctx, c.At, end)
		}
		if c.Err == nil && consistent {
			spans[i] = standby.Unvouched(c.At, c.Partition, end)
		}
	}
	standby.FindCommits(ctx, r.Target, spans)
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, p := range parts {
		failed := cmp.Or(copies[i].Err, spans[i].Err)
		if p.busy, err = false, cmp.Or(err, failed); failed != nil {
			continue
		}
		if spans[i].Found {
			r.voidCut(standby.Name(p.At) + " is ahead of the journal")
		}
		r.resume(p, ends[i].End, lasts[i])
	}
	r.startLanes(ctx)
	r.held.raise()
	return err
}

func (r *run) resume(p *partition, end int64, last batch.View) {
	if end < p.End {
		r.fail(p.topic, fmt.Sprintf("%s ends at offset %d on the target, which had acknowledged %d", p.id(), end, p.End))
		p.Stored, p.Commit = end, nil
	}
	p.open, p.End, p.Stored = true, end, max(p.Stored, end)
	if p.topic.followed() {
		r.feeds[p.id()] = &feed{
			id: p.id(), part: p, slot: r.nextSlot(p.id()), next: p.Stored, last: p.Last, unsaved: last, fresh: p.Fresh,
		}
		if !r.Loose {
			r.finder.Track(p.id(), p.Stored)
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
	if err = cmp.Or(err, short); err != nil {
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
