package share

// A record backs off if it has had a delivery, and waits for a time before its next. An operator may end that wait, or
// dismiss the record. A record that its header has scheduled does not back off: its time is part of the payment.
//
// These orders are apart from those for letters. A letter that is redriven keeps its count and gets a time, so a
// repeated order for the letter could otherwise hit it.

// BackingOff returns those of the chosen records that back off. They are chosen and bounded as for Redrive.
func (p *Partition) BackingOff(chosen []Span, set *Settings) []Waiting {
	return p.choose(chosen, func(r *run) bool { return r.waits() && r.Count > 0 && set.Wall < r.due && r.due < Parked })
}

// EndBackoff is Redrive for records that back off. They have held their keys all along.
func (p *Partition) EndBackoff(chosen []Span, set *Settings) (found []Waiting) {
	found = p.BackingOff(chosen, set)
	p.deliverAgain(found, set)
	return found
}

// DismissBackingOff is Dismiss for records that back off.
func (p *Partition) DismissBackingOff(chosen []Span, set *Settings) (found []Waiting) {
	found = p.BackingOff(chosen, set)
	p.dismiss(found)
	return found
}
