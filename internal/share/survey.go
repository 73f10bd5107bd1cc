package share

import "slices"

// An ordered queue can tell a due record from a blocked one only by its key. A *survey* is a fetch that acquires
// nothing, and reads the keys of unfinished records for that purpose alone.

// HasUnfinished reports whether any record below the end is not done, or has an open letter.
func (p *Partition) HasUnfinished() bool { return len(p.runs) > 0 || p.Paged() }

// LacksKeys reports whether an ordered queue has yet to rebuild its lines, as after a load.
func (p *Partition) LacksKeys() bool {
	return p.HasUnfinished() && (p.order == nil || !p.order.rebuilt)
}

// NeedsKeys is LacksKeys, but also holds while later keys of unfinished records are unread, as after a redrive.
func (p *Partition) NeedsKeys() bool {
	if p.LacksKeys() {
		return true
	}

	_, found := p.wantedBySurvey()
	return found
}

// HasKeys reports whether an ordered queue has lined up all records below the end that hold a key.
func (p *Partition) HasKeys() bool {
	_, unread := p.unreadBelowEnd()
	return !p.LacksKeys() && !unread
}

// unreadBelowEnd returns the first unfinished record whose key is needed.
func (p *Partition) unreadBelowEnd() (offset int64, found bool) {
	if p.order == nil {
		return 0, false
	}

	w, found := p.order.unread.from(0)
	return w.First, found && w.First < p.end
}

// wantedBySurvey is unreadBelowEnd while there is room for more keys.
func (p *Partition) wantedBySurvey() (offset int64, found bool) {
	offset, found = p.unreadBelowEnd()
	return offset, found && p.order.blocked() < reach(p.order.lookAhead)
}

// reach bounds the records that can wait for their keys, since the last outline of a fetch may exceed the look-ahead.
func reach(lookAhead int) int { return lookAhead * 5 / 4 }

// noteRebuilt ends a grant.
func (p *Partition) noteRebuilt() {
	if o := p.order; o != nil && !o.rebuilt {
		_, lacks := p.wantedBySurvey()
		o.rebuilt = !lacks
	}
}

// HasRipe reports whether the time of a waiting record has come, and no fetch has noticed.
func (p *Partition) HasRipe(wall int64) bool {
	return p.shelf.due() <= wall || slices.ContainsFunc(p.runs, func(r run) bool { return r.waits() && r.due <= wall })
}

// Ripen lets the records of an ordered queue whose time has come join their lines, as a fetch would. It reports whether
// there were any.
func (p *Partition) Ripen(set *Settings) bool {
	if !set.Ordered || !p.HasRipe(set.Wall) {
		return false
	}

	p.followOrder(set)
	p.ripen(0, set)
	p.effects.Freed = true // Expire would not find them any more
	return true
}

// Survey returns where the next outline must begin, or -1 if the partition needs no keys.
func (p *Partition) Survey(set *Settings) (next int64) {
	if p.LacksKeys() {
		p.Ripen(set)
	}
	p.followOrder(set)
	p.noteRebuilt()

	if unread, found := p.wantedBySurvey(); found {
		return unread
	}
	return -1
}
