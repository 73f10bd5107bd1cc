package share

// An ordered queue can tell a due record from a blocked one only by its key. A *survey* is a fetch that acquires
// nothing, and reads keys for that purpose alone.

// HasUnfinished reports whether any record below the end is not done, or has an open letter.
func (p *Partition) HasUnfinished() bool { return len(p.runs) > 0 || p.Paged() }

// LacksKeys reports whether an ordered queue has yet to rebuild its lines, as after a load.
func (p *Partition) LacksKeys() bool {
	return p.HasUnfinished() && (p.order == nil || !p.order.rebuilt)
}

// NeedsKeys is LacksKeys, but also holds while later keys of unfinished records are unread, as after a redrive.
func (p *Partition) NeedsKeys() bool {
	if p.order == nil || !p.order.rebuilt {
		return p.HasUnfinished()
	}

	_, found := p.unreadBelowEnd()
	return found
}

// unreadBelowEnd returns the first unfinished record whose key is needed, and that the look-ahead has room for.
func (p *Partition) unreadBelowEnd() (offset int64, found bool) {
	w, found := p.order.unread.from(0)
	return w.First, found && w.First < p.end && !p.order.full()
}

// noteRebuilt ends a grant.
func (p *Partition) noteRebuilt() {
	if o := p.order; o != nil && !o.rebuilt {
		_, lacks := p.unreadBelowEnd()
		o.rebuilt = !lacks
	}
}

// MayBlockTail reports whether the first undelivered record may wait for its key. The lines must be rebuilt.
func (p *Partition) MayBlockTail() bool {
	if !p.HasUnfinished() || p.order.full() {
		return false
	}

	inTurn := p.end < p.horizon() && p.order.isTurn(p.end) && p.untimedBatch(p.end).Bytes > 0
	return !inTurn
}

// Survey needs the keys of all unfinished records. It then sets undelivered records below readable aside, up to the
// first that has its turn. It returns where the next outline must begin, or -1 if it needs none.
func (p *Partition) Survey(readable int64, set *Settings) (next int64) {
	if p.followOrder(set); p.order == nil {
		return -1
	}
	p.ripen(0, set)
	p.noteRebuilt()
	if unread, found := p.unreadBelowEnd(); found {
		return unread
	}

	horizon := p.horizon()
	_, outcome := p.grantBelow(&Budget{Dry: true, survey: true}, min(readable, horizon), set)
	lacksNextKey := p.end == horizon && horizon < readable && !p.order.full()
	if outcome == Starved || outcome == Drained && lacksNextKey {
		return p.end
	}
	return -1
}
