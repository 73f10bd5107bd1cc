package share

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// Errors of acknowledgements and claims.
var (
	ErrStale     = errors.New("share: a receipt is not current")
	ErrMalformed = errors.New("share: malformed receipts")
)

// Releases reports whether the type gives records back or excuses them, which succeeds with any receipt.
func (t AckType) Releases() bool { return t == Release || t >= Return }

// Acknowledge applies all acknowledgements, or none with ErrStale or ErrMalformed. Of two for the same receipt, only
// one takes effect, so they must be of the same type.
func (p *Partition) Acknowledge(acks []Ack, now time.Duration, set *Settings) error {
	acks, err := p.distinct(acks)
	if err != nil {
		return err
	}
	// All are checked before any applies, so that a failure changes nothing.
	for _, a := range acks {
		renewalRefused := a.Type == Renew && !set.Renew
		if !a.Type.Releases() && (!p.holds(a) || renewalRefused) {
			return ErrStale
		}
	}

	for _, a := range acks {
		p.runs.edit(a.Span, func(r *run) {
			if a.Type == Excuse && r.Count == a.Count && set.Drops() {
				p.excuse(r) // a claimed record too
			}
			if r.claimed(a.Count) {
				p.remark(r, &a, set)
				r.deferRelease(&a)
			}

			// The lock of a claimed record counts again if the claim is a trial that aborts.
			renewsClaimed := a.Type == Renew && r.claimed(a.Count)
			if !r.current(a.Count) && !renewsClaimed {
				return
			}

			p.remark(r, &a, set)
			if a.Type == Renew {
				r.until = now + set.Lock
				p.effects.Changed = r.undate() || p.effects.Changed
			} else {
				p.endDelivery(r, a.Type, a.Reason, set)
			}
		})
	}

	return nil
}

// endDelivery applies an acknowledgement to a run that is acquired and not staged.
func (p *Partition) endDelivery(r *run, how AckType, reason string, set *Settings) {
	switch how {
	case Gap:
		p.finishEmpty(r, set)
	case Accept:
		p.set(r, done)
		p.effects.Finished = true
	case Release:
		p.fail(r, set)
	case Reject:
		p.set(r, rejected)
		r.reason = reason
	case Return:
		p.release(r, CountMax)
	case Postpone:
		p.putOff(r, set)
	case SetAside:
		p.setAside(r, reason, set)
	case GiveUp:
		p.giveUp(r, reason, set)
	case Unsent:
		p.unsend(r)
	case Leave:
		r.forgive(set)
		p.release(r, set.leaveLimit())
	}
}

// deferRelease keeps the first release of a staged run for AbortTrial. A worker learns of an abort before the queue has
// the marker, so its release may come first. Unsent cannot be true of a record that a worker has claimed (Q2).
func (r *run) deferRelease(a *Ack) {
	if r.deferred == Gap && a.Type.Releases() && a.Type != Excuse && a.Type != Unsent {
		r.deferred = a.Type
		r.reason = cmp.Or(a.Reason, r.reason)
	}
}

// remark notes what a worker says of a delivery that it gives back. For a claimed record that takes effect only if the
// transaction aborts (Q4).
func (p *Partition) remark(r *run, a *Ack, set *Settings) {
	p.reasons.note(r.Span, a.Reason)

	was := r.status
	switch a.Type {
	case Reject:
		r.state, r.reason = rejected, a.Reason
	case Release, Return, Postpone:
		r.reason = cmp.Or(a.Reason, r.reason)
		if a.HasDelay {
			r.due, r.dated = set.after(time.Duration(a.DelayMs)*time.Millisecond), false
		}
	}

	p.effects.Changed = p.effects.Changed || r.status != was
}

// leaveLimit is the delivery limit of Leave. A record may be what makes its clients close, so it is given up if that
// does not lose it.
func (s *Settings) leaveLimit() int16 {
	if s.Drops() {
		return CountMax
	}
	return s.limit()
}

// distinct returns the acknowledgements of this incarnation, each receipt once.
func (p *Partition) distinct(acks []Ack) ([]Ack, error) {
	acks = slices.Clone(acks)
	slices.SortFunc(acks, func(a, b Ack) int {
		return cmp.Or(cmp.Compare(a.Count, b.Count), cmp.Compare(a.First, b.First))
	})

	out := acks[:0]
	for _, a := range acks {
		switch n := len(out) - 1; {
		case !a.valid() || a.Type < Gap || a.Type > GiveUp || len(a.Reason) > ReasonMax,
			CheckDelay(a.DelayMs, -1) != nil:
			return nil, ErrMalformed
		case a.Incarnation != p.incarnation && !a.Type.Releases():
			return nil, ErrStale
		case a.Incarnation != p.incarnation: // a release succeeds with any receipt, and this one names nothing here
		case n < 0 || out[n].Count != a.Count || out[n].Last < a.First: // it does not overlap the previous one
			out = append(out, a)
		case out[n].Type != a.Type || out[n].Remark != a.Remark:
			return nil, ErrMalformed
		default:
			out[n].Last = max(out[n].Last, a.Last)
		}
	}

	return out, nil
}

// holds reports whether every receipt is current, accepts a record that is done, or renews or rejects one that
// is claimed.
func (p *Partition) holds(a Ack) bool {
	found, offsets := p.runs.overlapping(a.Span)
	stale := func(r run) bool { return !r.current(a.Count) && (a.Type <= Accept || !r.claimed(a.Count)) }
	if slices.ContainsFunc(found, stale) {
		return false
	}

	if offsets == a.Len() {
		return true
	}
	return a.Type <= Accept && a.Last < p.end && !p.shelf.has(Span{a.First, a.Last, CountMax}) && !p.held.has(a.Span)
}
