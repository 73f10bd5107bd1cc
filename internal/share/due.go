package share

// DueWork says where the work of a partition lies that has been due for longest. Only a record's timestamp and header
// tell since when it is due, unless the queue has delayed it.
//
// Records that wait for their time, for a redrive or for their key are not due. A record whose key is not known
// yet counts. A further delivery does not count while a worker has it.
type DueWork struct {
	SinceMs     int64 // the earliest time of a delayed record that has passed; 0: none
	Begun       int64 // the lowest other offset below Undelivered that is due; -1: none
	Undelivered int64 // from here on no fetch has seen the records, so they may be scheduled

	// An ordered queue is still reading keys. Only a coordinator tells.
	AwaitsKeys bool // of the records below Undelivered, so the fields above are not exact
	AwaitsTail bool // of the others

	// FailingMs is since when the queue has kept failing jobs, here too, without finishing any; 0: it has not. Those
	// jobs count as due since then, whatever their delays. Only a coordinator tells.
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

// DueWork leaves out what only a coordinator tells.
func (p *Partition) DueWork(wall int64) DueWork {
	work := DueWork{Begun: -1, Undelivered: p.end}
	count := func(s Span, due int64) {
		switch offset, inTurn := p.order.firstInTurn(s); {
		case !inTurn || due > wall:
		case due > atOnce && (work.SinceMs == 0 || due < work.SinceMs):
			work.SinceMs = due
		case due <= atOnce && (work.Begun < 0 || offset < work.Begun):
			work.Begun = offset
		}
	}

	for i := range p.runs {
		switch r := &p.runs[i]; {
		case r.is(available) && !r.rests():
			count(r.Span, max(r.due, r.ripe))
		case r.working() && r.Count == 1 && (work.Begun < 0 || r.First < work.Begun):
			work.Begun = r.First
		}
	}

	for _, page := range p.shelf.pages {
		for w := range page.entries(&p.shelf.bounds) {
			if w.Due > wall || (work.SinceMs > 0 && w.Due >= work.SinceMs) { // and so are the rest of the page
				break
			}
			count(w.Span, w.Due)
		}
	}

	// Any other held record is known to wait for its key.
	mayHaveTurn := []*spanSet{&p.held.spanSet}
	if p.order != nil {
		mayHaveTurn = []*spanSet{&p.order.ready, &p.order.unread}
	}
	for _, set := range mayHaveTurn {
		for s := range set.within(everything) {
			for w := range p.held.within(s.Span) {
				count(w.Span, w.Due)
			}
		}
	}
	return work
}

// firstInTurn returns the first available record of a span that is not known to wait for its key.
func (o *order) firstInTurn(s Span) (offset int64, found bool) {
	for offset := s.First; offset <= s.Last; offset++ {
		if o == nil || o.isTurn(offset) {
			return offset, true
		}
	}
	return 0, false
}
