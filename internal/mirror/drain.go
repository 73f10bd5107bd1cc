package mirror

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"sekali/internal/mirror/journal"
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
				p.busy = true
				c.Limit = p.savedLimit
				parts, copies = append(parts, p), append(copies, &c)
			}
		}
	}
	return parts, copies
}

func (r *run) drain(ctx context.Context) error { return r.replay(ctx, false) }

// mend does what may have to wait for a partition of the target that is unavailable.
func (r *run) mend(ctx context.Context) error {
	return cmp.Or(r.open(ctx), r.replay(ctx, true), r.keepHeld(ctx))
}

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
		p.busy = false
		p.End, p.From = c.End, c.From
		p.Waiting = c.Waiting && c.Limit == p.savedLimit && c.Clear == p.Clear
		p.Passed = c.Passed
		if unread == nil || !c.Due() { // nothing would clear the error of one that is done
			p.Err = c.Err
		}

		// A partition that ends elsewhere than expected, or rejects its batches, fails its topic.
		if errors.Is(c.Err, target.ErrMoved) {
			p.Strand()
		}
		if errors.Is(c.Err, target.ErrMoved) || errors.Is(c.Err, target.ErrRejected) {
			r.fail(p.topic, c.Err.Error())
			p.Waiting = true // for keepHeld
		}

		// For a followed topic the run ends, and Run starts another that fetches the lost batches again.
		if errors.Is(c.Err, journal.ErrDamaged) && p.topic.followed() {
			r.stop(c.Err)
		} else if errors.Is(c.Err, journal.ErrDamaged) {
			p.Waiting, p.Err = true, nil // for keepHeld, which names what is lost and keeps the rest
		}

		err = cmp.Or(err, p.Err)
		if unread == nil && p.Err == nil {
			r.held.raise()
			r.fed.raise()
		}
	}
	return err
}
