package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/keep"
	"sekali/internal/mirror/standby"
)

// rereadEvery bounds the search for batches that a damaged journal lacks, which may read all of it.
const rereadEvery = time.Minute

// keepHeld moves the held batches of the topics that are no longer followed out of the journal. No cut will cover them,
// and they would keep it from being shortened. But they have commits, which the source may have lost.
func (r *run) keepHeld(ctx context.Context) error {
	r.locked(func() {
		if r.state.Unkept != "" && !r.holdsUnfollowed() {
			r.state.Unkept = ""
			r.unreadableAt = time.Time{}
		}
	})
	if time.Since(r.unreadableAt) < rereadEvery {
		return r.unreadable
	}

	parts, copies := r.borrow(func(p *partition) bool { return !p.topic.followed() && p.Waiting && p.End < p.Stored })
	if len(parts) == 0 {
		return nil
	}

	var tails []journal.Tail
	var ranges []journal.Range
	var err error
	open, errs := r.Target.OpenTransactions(ctx, standby.Partitions(copies))
	for i, c := range copies {
		tails = append(tails, c.Tail(open[i]))
		if errs[i] != nil {
			err = standby.About(c.At, errs[i])
		}
	}
	if err == nil {
		ranges, err = keep.Keeper{Client: r.Target, Journal: r.journal.Reader}.Keep(ctx, tails)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range parts {
		p.busy = false
		if err == nil {
			p.Stored = p.End
		}
	}

	unreadable := errors.Is(err, keep.ErrUnreadable)
	for i := 0; i < len(ranges) && (err == nil || unreadable); i++ {
		kept := ranges[i]
		r.Log.Warn("records that no cut covers are kept", "partition", fmt.Sprintf("%s-%d", kept.Topic, kept.Partition),
			"range", standby.Range(kept.First, kept.Last+1), "bytes", kept.Bytes, "kept_in", kept.KeptIn)
	}

	if err == nil {
		return nil
	}
	grows := fmt.Errorf("the journal grows, because the last commits of %s cannot be kept: %w", parts[0].id(), err)
	if unreadable {
		r.state.Unkept = err.Error()
		r.unreadable, r.unreadableAt = grows, time.Now()
	}
	return grows
}

// holdsUnfollowed reports whether the journal has batches for keepHeld. It needs mu.
func (r *run) holdsUnfollowed() bool {
	for _, t := range r.topics {
		if !t.followed() && slices.ContainsFunc(t.parts, func(p *partition) bool { return p.End < p.Stored }) {
			return true
		}
	}
	return false
}

// forgetHeld makes the lanes fetch again what a damaged journal held.
func (r *run) forgetHeld() {
	r.voidCut("the journal has lost held batches")
	for p := range r.followed() {
		if p.End < p.Stored {
			p.Stored = p.End
			p.Last = nil
			p.Fresh, p.Origin = 0, journal.Origin{}
		}
	}
}
