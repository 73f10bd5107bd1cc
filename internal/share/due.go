package share

// DueWork says how much work of a partition is due, and where that lies which has been due for longest. Only a record's
// timestamp and header tell since when it is due, unless the queue has delayed it.
//
// Records that wait for their time, for a redrive or for their key are not due. A further delivery has no age while a
// worker has it.
type DueWork struct {
	SinceMs     int64 // the earliest time of a delayed record that has passed; 0: none
	Begun       int64 // the lowest other offset below Undelivered that is due; -1: none
	Undelivered int64 // from here on no fetch has seen the records, so they may be scheduled or blocked

	Records  int64     // below Undelivered, that are due or with a worker
	HeldKeys []KeyHash // by the records below Undelivered, in no order
	Room     int64     // how many further records may wait for their keys, before the queue reads no further

	AwaitsKeys bool // an ordered queue is still reading keys, so the fields above are not exact

	// FailingMs is since when the queue has kept failing jobs, here too, without finishing any; 0: it has not. Those
	// jobs count as due since then, whatever their delays.
	FailingMs int64
	MayFail   bool // an earlier coordinator may have had a FailingMs, and no job has been finished since
}

// Unstorable begins the reason of a job whose output was rejected. It tells such a postponement from one that the job
// has asked for.
const Unstorable = "the output cannot be stored"

// Setback is a delivery that has failed.
type Setback struct {
	Span
	Due     int64 // of the next delivery, if that is delayed
	Endless bool  // it does not count towards the limit, so no dead letter will tell of it
}

// DueWork leaves AwaitsKeys, FailingMs and MayFail to the coordinator. A record whose key is not known yet counts as
// due. With keyed, which needs the lines to be rebuilt, it counts only after the next Ripen and survey.
func (p *Partition) DueWork(wall int64, keyed bool) DueWork {
	work := DueWork{Begun: -1, Undelivered: p.end, HeldKeys: p.heldKeys(), Room: p.roomToLookAhead()}
	date := func(s Span, due int64) (records int64) {
		if due > wall {
			return 0
		}

		first, records := p.order.turns(s, keyed)
		if records > 0 {
			work.date(first, due)
		}
		return records
	}

	for i := range p.runs {
		switch r := &p.runs[i]; {
		case r.working():
			work.Records += r.Len()
			if r.Count == 1 {
				work.date(r.First, 0)
			}
		case !r.is(available) || r.rests() || keyed && r.scheduled():
		default:
			work.Records += date(r.Span, max(r.due, r.ripe))
		}
	}

	for _, page := range p.shelf.pages {
		for w := range page.entries(&p.shelf.bounds) {
			if w.Due > wall || (work.SinceMs > 0 && w.Due >= work.SinceMs) { // and so are the rest of the page
				break
			}
			if scheduled := w.Count == 0; !keyed || !scheduled {
				date(w.Span, w.Due)
			}
		}
	}
	if !keyed {
		work.Records += p.ripeOnShelf(wall)
	}

	for _, set := range p.mayHaveTurn(keyed) {
		for s := range set.within(everything) {
			for w := range p.held.within(s.Span) {
				work.Records += date(w.Span, w.Due)
			}
		}
	}
	return work
}

// date takes in a record that is due, with the end of its latest wait.
func (work *DueWork) date(offset, since int64) {
	switch {
	case since > atOnce && (work.SinceMs == 0 || since < work.SinceMs):
		work.SinceMs = since
	case since <= atOnce && (work.Begun < 0 || offset < work.Begun):
		work.Begun = offset
	}
}

// mayHaveTurn returns sets that cover the held records which are not known to wait for their keys.
func (p *Partition) mayHaveTurn(keyed bool) []*spanSet {
	switch {
	case p.order == nil:
		return []*spanSet{&p.held.spanSet}
	case keyed:
		return []*spanSet{&p.order.ready}
	}
	return []*spanSet{&p.order.ready, &p.order.unread}
}

// turns returns the first available record of a span that is not known to wait for its key, and the number of those.
// With keyed, a record whose key is unread is not among them.
func (o *order) turns(s Span, keyed bool) (first, records int64) {
	if o == nil {
		return s.First, s.Len()
	}

	for offset := s.Last; offset >= s.First; offset-- {
		unread := keyed && o.unread.has(Span{First: offset, Last: offset})
		if o.isTurn(offset) && !unread {
			first = offset
			records++
		}
	}
	return first, records
}

func (p *Partition) heldKeys() (keys []KeyHash) {
	if p.order == nil {
		return nil
	}

	for key, l := range p.order.lines {
		if l.offsets[0] < p.end {
			keys = append(keys, key)
		}
	}
	return keys
}

func (p *Partition) roomToLookAhead() int64 {
	o := p.order
	if o == nil {
		return int64(reach(LookAhead))
	}

	blocked := p.held.records - o.ready.records
	if o.full() {
		return int64(o.lookAhead) - blocked
	}
	return int64(reach(o.lookAhead)) - blocked
}
