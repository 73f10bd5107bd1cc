package cluster

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/meta"
)

const (
	// opsMax is how many keys are written in one transaction.
	opsMax = 500
	// An attempt that takes longer than its limit is abandoned and decided anew: a write sent to a dead leader of the
	// metadata store would wait for seconds, and repeating a compare-and-swap is safe.
	attemptMin = 100 * time.Millisecond
	attemptMax = 3200 * time.Millisecond
)

// writer commits changes for one goroutine.
type writer struct {
	store     meta.MetadataStore
	clock     clock.Clock
	hasLeader func() bool // whether the store has a leader, so that it is slow rather than absent
	counters  *counters
	applied   func(*change)

	limit  time.Duration      // of the next attempt; 0 is attemptMin
	unsure map[string]*change // attempted with an unknown outcome, by first key
}

// result is what became of some changes.
type result struct {
	rev     meta.Rev // the view must reach it before the next decision
	applied int
}

// commit writes changes that were decided on one view, in order. Those whose conditions fail are left out. The first
// error ends it; after errTimeout or meta.ErrUnknown the caller decides again, so that no stale decision is repeated.
func (w *writer) commit(ctx context.Context, changes []*change) (result, error) {
	var res result
	for len(changes) > 0 {
		n, ops := 1, len(changes[0].ops)
		for ; n < len(changes) && ops+len(changes[n].ops) <= opsMax; n++ {
			ops += len(changes[n].ops)
		}

		if err := w.commitBatch(ctx, changes[:n], 0, &res); err != nil {
			return res, err
		}
		changes = changes[n:]
	}
	return res, nil
}

// commitBatch goes on without the changes that a rejection names. From the second rejection on it also halves the
// batch, so that a stream of conflicts on ever other keys cannot starve the rest.
func (w *writer) commitBatch(ctx context.Context, batch []*change, rejections int, res *result) error {
	if len(batch) == 0 {
		return nil
	}

	out, err := w.attempt(ctx, batch)
	if err != nil {
		return err
	}
	res.rev = max(res.rev, out.Rev)

	if out.Applied {
		w.counters.writes.Add(1)
		res.applied += len(batch)
		for _, c := range batch {
			delete(w.unsure, c.ops[0].Key)
			w.applied(c)
		}
		return nil
	}

	w.counters.conflicts.Add(1)
	rest := stillValid(batch, out.Now)
	if len(rest) == len(batch) {
		return nil // a condition failed and holds again: the next view decides
	}

	half := len(rest)
	if rejections > 0 && half > 0 && rest[0].ops[0].Value != nil { // a fence is not parted from its elections
		half /= 2
	}
	if err := w.commitBatch(ctx, rest[:half], rejections+1, res); err != nil {
		return err
	}
	return w.commitBatch(ctx, rest[half:], rejections+1, res)
}

// stillValid returns the changes whose conditions hold, given the items that a rejected transaction has returned.
func stillValid(batch []*change, now []meta.Item) []*change {
	revs := make(map[string]meta.Rev, len(now))
	for _, it := range now {
		revs[it.Key] = it.Rev
	}
	return slices.DeleteFunc(slices.Clone(batch), func(c *change) bool {
		return slices.ContainsFunc(c.conds, func(cond meta.Cond) bool { return revs[cond.Key] != cond.Rev })
	})
}

// transaction joins changes; conditions that they share are sent once.
func transaction(batch []*change) (conds []meta.Cond, ops []meta.Op) {
	seen := make(map[meta.Cond]bool, len(batch))
	for _, c := range batch {
		for _, cond := range c.conds {
			if !seen[cond] {
				seen[cond] = true
				conds = append(conds, cond)
			}
		}
		ops = append(ops, c.ops...)
	}
	return conds, ops
}

var errTimeout = errors.New("the metadata store did not respond in time")

// attempt sends one transaction under the present time limit. After a timeout the limit doubles, unless the store has
// no leader: it is then absent, not slow.
func (w *writer) attempt(parent context.Context, batch []*change) (meta.Outcome, error) {
	conds, ops := transaction(batch)
	limit := max(w.limit, attemptMin)
	ctx, cancel := clock.WithTimeout(parent, w.clock, limit)
	defer cancel()

	out, err := w.store.Txn(ctx, conds, ops)
	w.limit = 0
	if err == nil {
		return out, nil
	}

	w.counters.retries.Add(1)
	if errors.Is(err, meta.ErrUnknown) {
		w.remember(batch)
	}

	if parent.Err() != nil {
		return out, parent.Err()
	}
	if ctx.Err() == nil {
		return out, err
	}
	if w.hasLeader() {
		w.limit = min(2*limit, attemptMax)
	}
	return out, errTimeout
}

// remember keeps the changes with an unknown outcome for resolve, so that they are counted and logged if they happened.
func (w *writer) remember(batch []*change) {
	if w.unsure == nil {
		w.unsure = map[string]*change{}
	}
	for _, c := range batch {
		if c.events != 0 {
			w.unsure[c.ops[0].Key] = c
		}
	}
}

// resolve reports the changes with an unknown outcome that a view shows to have happened.
func (w *writer) resolve(v *View) {
	for key, c := range w.unsure {
		it, _ := v.state.Get(key)
		if it.Rev == c.conds[0].Rev {
			continue
		}

		delete(w.unsure, key)
		if bytes.Equal(it.Value, c.ops[0].Value) {
			w.applied(c)
		}
	}
}
