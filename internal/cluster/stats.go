package cluster

import "sync/atomic"

// Stats counts what one Agent has written since its start; the sum over all nodes is the cluster's.
type Stats struct {
	Elections          int64 // all, the next two included
	UncleanElections   int64
	PreferredElections int64
	Fences             int64 // of other nodes
	Fenced             int64 // times that this node found itself fenced
	ISRShrinks         int64
	ISRExpands         int64
	Resignations       int64
	CopiesGivenUp      int64
	Writes             int64 // transactions applied
	Conflicts          int64 // transactions rejected
	Retries            int64 // transactions that failed or took too long
}

type counters struct {
	elections, unclean, preferred, fences, fenced atomic.Int64
	shrinks, expands, resignations, givenUp       atomic.Int64
	writes, conflicts, retries                    atomic.Int64
}

func (c *counters) count(events event) {
	add := func(counter *atomic.Int64, e event) { counter.Add(int64(one(events&e != 0))) }
	add(&c.elections, elected)
	add(&c.unclean, electedUnclean)
	add(&c.preferred, electedPreferred)
	add(&c.fences, fenced)
	add(&c.shrinks, shrunk)
	add(&c.expands, expanded)
	add(&c.resignations, resigned)
	add(&c.givenUp, gaveUp)
}

func (c *counters) stats() Stats {
	return Stats{
		Elections: c.elections.Load(), UncleanElections: c.unclean.Load(), PreferredElections: c.preferred.Load(),
		Fences: c.fences.Load(), Fenced: c.fenced.Load(), ISRShrinks: c.shrinks.Load(), ISRExpands: c.expands.Load(),
		Resignations: c.resignations.Load(), CopiesGivenUp: c.givenUp.Load(),
		Writes: c.writes.Load(), Conflicts: c.conflicts.Load(), Retries: c.retries.Load(),
	}
}
