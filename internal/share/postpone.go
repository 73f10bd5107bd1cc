package share

import "strings"

// postponedMax is the delivery from which on a postponement counts as a failure. A record that is postponed without end
// thus gets its letter while it has receipts left for a redrive.
const postponedMax = CountMax / 2

// putOff ends a delivery with Postpone.
func (p *Partition) putOff(r *run, set *Settings) {
	if r.Count >= postponedMax {
		p.fail(r, set)
		return
	}

	if strings.HasPrefix(r.reason, Unstorable) {
		p.effects.Setbacks = append(p.effects.Setbacks, Setback{Span: r.Span, Due: r.due, Endless: true})
	}

	r.base++
	p.release(r, CountMax)
}

// setAside ends a delivery with SetAside.
func (p *Partition) setAside(r *run, reason string, set *Settings) {
	canPark := set.Delays && r.Count < CountMax

	switch {
	case set.DeadTopic != "":
		p.set(r, rejected)
		r.reason = reason
	case canPark:
		p.set(r, available)
		r.due = Parked
	default:
		p.fail(r, set)
	}
}

// giveUp ends a delivery with GiveUp. Only a queue with the hold promises to forget no record. In any other, workers
// reject a record to be rid of it, and may wait for the depth to reach 0.
func (p *Partition) giveUp(r *run, reason string, set *Settings) {
	if set.Holds && set.Parks {
		p.setAside(r, reason, set)
		return
	}

	p.set(r, rejected)
	r.reason = reason
}
