package coord

import (
	"errors"
	"slices"
	"time"
)

// ErrHoldEnded means that a Hold ran out of time, or that its shard does not serve under that epoch.
var ErrHoldEnded = errors.New("coord: decisions are no longer held back")

// Hold keeps a shard from deciding or preparing transactions, so that logs which are copied one after the
// other agree about every outcome. Requests wait meanwhile. Owner: the shard.
type Hold struct {
	s       *shard
	left    int // transactions that may be decided and not complete, and one for the search
	settled func(error)
}

// Hold begins a hold, which ends by itself after limit. settled runs once and must not block: with nil when the record
// that completes each earlier decision is in the journal, committed or not, else with ErrHoldEnded. A single node
// ignores the epoch.
func (c *Coordinator) Hold(partition int, epoch int32, limit time.Duration, settled func(error)) *Hold {
	h := &Hold{left: 1, settled: settled}
	if shards := c.all(); partition >= 0 && partition < len(shards) {
		h.s = shards[partition]
	}

	if h.s == nil || !h.s.post(func() { h.begin(epoch, limit) }) {
		settled(ErrHoldEnded)
	}
	return h
}

func (h *Hold) begin(epoch int32, limit time.Duration) {
	s := h.s
	otherTerm := s.term != nil && s.epoch != epoch
	if otherTerm || s.refusal() != nil {
		h.report(ErrHoldEnded)
		return
	}

	s.holds = append(s.holds, h)
	s.after(limit, func() { h.end() })

	for _, e := range s.opened() {
		h.left++
		h.await(e)
	}
	h.count()
}

// await counts an id off when it has no decision under way.
func (h *Hold) await(e *entry) {
	switch {
	case e.postponed:
		// Its decision is not written before the hold ends.
		h.count()
	case h.s.busy(e):
		e.later = append(e.later, func() { h.await(e) })
	case e.comp != nil:
		e.behind = append(e.behind, func() { h.await(e) })
	default:
		h.count()
	}
}

func (h *Hold) count() {
	h.left--
	if h.left == 0 {
		h.report(nil)
	}
}

func (h *Hold) report(err error) {
	if settled := h.settled; settled != nil {
		h.settled = nil
		settled(err)
	}
}

// Release ends the hold. done runs once and must not block: with nil if the hold has lasted until now, else with
// ErrHoldEnded. Whether another node has been elected meanwhile is for the caller to find out.
func (h *Hold) Release(done func(error)) {
	release := func() {
		if h.end() {
			done(nil)
			return
		}
		done(ErrHoldEnded)
	}

	if h.s == nil || !h.s.post(release) {
		done(ErrHoldEnded)
	}
}

// end reports whether the hold was in force.
func (h *Hold) end() bool {
	s := h.s
	at := slices.Index(s.holds, h)
	if at < 0 {
		return false
	}

	h.report(ErrHoldEnded)
	s.holds = slices.Delete(s.holds, at, at+1)
	if len(s.holds) == 0 {
		postponed := s.postponed
		s.postponed = nil
		for _, write := range postponed {
			write()
		}
	}
	return !s.offline
}

// endHolds is for a shard that stops.
func (s *shard) endHolds() {
	for _, h := range s.holds {
		h.report(ErrHoldEnded)
	}
	s.holds, s.postponed = nil, nil
}

// decides reports whether a step gives a transaction its outcome, or leaves that to its producer's database.
func decides(from, to *txn) bool {
	if from.state != to.state && (to.state == PrepareCommit || to.state == PrepareAbort) {
		return true
	}
	return to.isPrepared() && !from.isPrepared()
}

// postpone runs write when the last hold has ended. The entry stays busy.
func (s *shard) postpone(e *entry, write func()) {
	e.postponed = true
	s.postponed = append(s.postponed, func() {
		e.postponed = false
		write()
	})
}
