package share

// DueWork says where the work of a partition lies that has been due for longest. Only a record's timestamp and header
// tell since when it is due, unless the queue has delayed it.
//
// Records that wait for their time, for a redrive or for their key are not due. Nor does a further delivery count
// while a worker has it, since its timestamp would make every retry after a long delay look late.
type DueWork struct {
	SinceMs     int64 // the earliest time of a delayed record that has passed; 0: none
	Begun       int64 // the lowest other offset below Undelivered that is due; -1: none
	Undelivered int64 // from here on no fetch has seen the records, so they may be scheduled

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

func (p *Partition) dueWork(wall int64) DueWork {
	work := DueWork{Begun: -1, Undelivered: p.end}
	count := func(offset, due int64) {
		switch {
		case due > wall:
		case due > atOnce && (work.SinceMs == 0 || due < work.SinceMs):
			work.SinceMs = due
		case due <= atOnce && (work.Begun < 0 || offset < work.Begun):
			work.Begun = offset
		}
	}

	for i := range p.runs {
		switch r := &p.runs[i]; {
		case r.is(available) && !r.rests():
			count(r.First, max(r.due, r.ripe))
		case r.working() && r.Count == 1:
			count(r.First, 0)
		}
	}

	if len(p.shelf.pages) > 0 {
		head := &p.shelf.pages[0].head
		count(head.First, head.Due)
	}
	return work
}
