package cut

import (
	"cmp"
	"maps"
	"slices"
)

// closure grows a round's ends into a cut.
type closure struct {
	f     *Finder
	r     *round
	ends  map[Partition]int64 // of the mirrored partitions
	taken map[*txn]bool
	order []*txn // the keys of taken

	before, after []*txn                 // the decisions between S1 and S2, and between S2 and S3
	latePlain     map[Partition][2]int64 // the cut's plain records above D, as in Doubt
	beyond        bool                   // some of those may be newer than all its decisions
	doubt         *Doubt
}

func newClosure(f *Finder, r *round) *closure {
	return &closure{f: f, r: r, taken: map[*txn]bool{}, latePlain: map[Partition][2]int64{}}
}

// solve returns nil if the round has a cut. An obstacle that is not final may give way to more data or rounds.
func (c *closure) solve() (why *Obstacle, final bool) {
	c.choose()
	why = c.checkDoubt()
	if why != nil { // this much shows before the markers arrive
		return why, true
	}
	why, final = c.checkPairs()
	if why != nil {
		return why, final
	}

	// The cut starts at D, and rises over the records of each decision and to the offsets that it commits.
	c.ends = make(map[Partition]int64, len(c.r.D))
	for p := range c.f.logs {
		if !Internal(p.Topic) {
			c.ends[p] = c.r.D[p]
		}
	}

	for _, t := range c.order {
		for _, g := range t.legs {
			if c.repeatedInto(g) {
				return t.obstacle(Overtaken, g.log.Partition), true
			}
			c.raise(g.log.Partition, g.span.end)
			for _, o := range g.span.staged {
				c.raise(o.key.Partition, o.value.Offset)
			}
		}
	}

	waiting := c.raiseOverPlain()
	why, final = c.checkEnds()
	if why != nil || waiting != nil {
		return cmp.Or(why, waiting), final
	}

	// Plain records that were taken in may have brought a new doubt.
	why = c.checkDoubt()
	if why != nil {
		return why, true
	}
	return c.checkOffsets(), true
}

// choose takes in the decisions below S2.
func (c *closure) choose() {
	for _, t := range c.f.txns {
		switch {
		case !t.inFlight(c.r) || len(t.legs) == 0:
		case !t.decidedIn(c.r):
			c.after = append(c.after, t)
		case t.ended < c.r.S3[t.state.Partition] || c.f.omit != ruleAcknowledged:
			c.taken[t] = true
			c.order = append(c.order, t)
			if t.decided >= c.r.S1[t.state.Partition] {
				c.before = append(c.before, t)
			}
		}
	}
}

// checkPairs demands that the markers of all that is taken in are known.
func (c *closure) checkPairs() (why *Obstacle, final bool) {
	for _, t := range c.order {
		for _, g := range t.legs {
			if g.lost {
				return t.obstacle(Unpaired, g.log.Partition), true
			}
			if g.span == nil && why == nil {
				why = t.obstacle(Unpaired, g.log.Partition)
			}
		}
	}
	return why, false
}

// repeatedInto reports whether a repeated marker above D, which the round's count has not seen, has ended some of a
// leg's records. Those are then missing from its span.
func (c *closure) repeatedInto(g *leg) bool {
	from := g.log.commitsBelow(c.r.D[g.log.Partition])
	return slices.ContainsFunc(g.log.commits[from:max(from, g.log.commitsBelow(g.span.marker))], func(s *span) bool {
		return s.pid == g.span.pid && s.mayHaveRecords() && !c.taken[s.txn]
	})
}

func (c *closure) raise(p Partition, to int64) {
	if end, mirrored := c.ends[p]; mirrored && end < to {
		c.ends[p] = to
	}
}

// raiseOverPlain takes in the plain records that may be older than a decision in the cut: those below D2, unless all
// its decisions lie below S1.
//
// It stops at a commit marker that is left out. What lies behind that is newer than its decision, and so than all that
// are taken in. A repeated marker proves no such thing, so one that hides plain records must be paired first.
func (c *closure) raiseOverPlain() (waiting *Obstacle) {
	if len(c.before) == 0 {
		return nil
	}

	for p := range c.ends {
		l := c.f.logs[p]
		from, to := c.r.D[p], c.r.D2[p]
		if l.next < to {
			return &Obstacle{Kind: Behind, Partition: p}
		}

		to = min(to, l.plainEnd)
		if to <= from || c.f.omit == rulePlain {
			continue
		}
		if s := c.foreign(l, to); s != nil {
			to = s.marker
			if s.txn == nil && c.f.omit != ruleRepeat {
				waiting = &Obstacle{Kind: Unpaired, Partition: p, ProducerID: s.pid}
			}
		}

		if from < to {
			c.latePlain[p] = [2]int64{from, to - 1}
		}
		if c.ends[p] < to && c.f.omit != ruleLatePlain {
			c.beyond = true
		}
		c.raise(p, to)
	}
	return waiting
}

// foreign returns the first commit that is not taken in and has its marker between D and an end, or nil.
func (c *closure) foreign(l *log, end int64) *span {
	for _, s := range l.commits[l.commitsBelow(c.r.D[l.Partition]):] {
		if s.marker >= end {
			break
		}
		if !c.taken[s.txn] {
			return s
		}
	}
	return nil
}

// checkEnds demands that the cut has been read, and has passed neither a foreign commit marker nor compacted records.
func (c *closure) checkEnds() (why *Obstacle, final bool) {
	for p, end := range c.ends {
		l := c.f.logs[p]
		switch at, thinned := c.r.thinned[p]; {
		case thinned && at < end:
			return &Obstacle{Kind: Compacted, Partition: p}, true
		case end < l.lastCut, c.foreign(l, end) != nil && c.f.omit != ruleMarker:
			return &Obstacle{Kind: Overtaken, Partition: p}, true
		case l.next < end:
			why = &Obstacle{Kind: Behind, Partition: p}
		}
	}
	return why, false
}

// checkOffsets demands that no offset which is taken in passes a transaction that is left out: neither its records,
// which are the input, nor its commit of the same offset. A stale leader or a Doubt can bring that about.
//
// It is also the source's true state if a consumer reads uncommitted records, which must not stop all cuts. So it is
// accepted after some rounds, unless the transaction that is left out is one of a Doubt.
func (c *closure) checkOffsets() *Obstacle {
	// These are the spans that have their markers above the cut, or none yet, and belong to no decision in it.
	leftOut := map[Partition][]*span{}
	for p, l := range c.f.logs {
		end := max(c.ends[p], c.r.D[p])
		for _, s := range slices.AppendSeq(slices.Clip(l.commits), maps.Values(l.open)) {
			if s.marker >= end && !c.taken[s.txn] {
				leftOut[p] = append(leftOut[p], s)
			}
		}
	}

	for _, t := range c.order {
		excused := func(s *span) bool {
			return c.f.undecided > patience &&
				(c.doubt == nil || !slices.ContainsFunc(c.after, func(out *txn) bool { return out.pid == s.pid }))
		}

		for _, g := range t.legs {
			for _, o := range g.span.staged {
				input := func(s *span) bool { return (s.partial || s.first < o.value.Offset) && !excused(s) }
				earlier := func(s *span) bool { return s.stagesBefore(o) && !excused(s) }
				passesInput := slices.ContainsFunc(leftOut[o.key.Partition], input) && c.f.omit != ruleInput
				passesEarlier := slices.ContainsFunc(leftOut[g.log.Partition], earlier) && c.f.omit != ruleEarlier
				if passesInput || passesEarlier {
					c.f.undecided++
					return t.obstacle(Overtaken, o.key.Partition)
				}
			}
		}
	}
	return nil
}

func (s *span) stagesBefore(o offsetRecord) bool {
	earlier := func(e offsetRecord) bool { return e.at < o.at && e.key == o.key }
	return s.first < o.at && slices.ContainsFunc(s.staged, earlier)
}

// cut returns the result of solve, below which no later cut may lie.
func (c *closure) cut() *Cut {
	cut := &Cut{
		Time: c.r.Time, Ends: c.ends, Starts: make(map[Partition]int64, len(c.ends)),
		Outside: c.f.outside(), Logged: Length(c.r.S2), Doubt: c.doubt,
	}
	cut.Offsets, cut.Queues = c.groups()
	for p, end := range c.ends {
		cut.Starts[p] = c.r.Starts[p]
		c.f.logs[p].lastCut = end
	}

	// Name the transactions that a promotion finds open at the cut: it commits those that are taken in.
	for _, t := range c.f.txns {
		out := Transaction{ID: t.id, ProducerID: t.pid, Epoch: t.epoch, Prepared: t.prepared}
		if c.taken[t] {
			out.Partitions = c.unmarked(t)
			if len(out.Partitions) > 0 {
				cut.Commit = append(cut.Commit, out)
			}
		} else if t.openIn(c.r) {
			out.Partitions = c.mirrored(t)
			if len(out.Partitions) > 0 || c.stagesOffsets(t) {
				cut.Open = append(cut.Open, out)
				if p, whole := c.prepared(t); whole {
					cut.Prepared = append(cut.Prepared, p)
				} else if c.wasPrepared(t) {
					cut.Abandoned = append(cut.Abandoned, out)
				}
			}
		}
	}

	byID := func(a, b Transaction) int { return cmp.Compare(a.ID, b.ID) }
	slices.SortStableFunc(cut.Commit, byID)
	slices.SortStableFunc(cut.Open, byID)
	slices.SortStableFunc(cut.Abandoned, byID)
	return cut
}

// unmarked returns the mirrored partitions in which a decision's records lie below the cut, and its marker does not.
func (c *closure) unmarked(t *txn) (list []Partition) {
	for _, g := range t.legs {
		end, mirrored := c.ends[g.log.Partition]
		if mirrored && g.span.marker >= end && g.span.mayHaveRecords() {
			list = append(list, g.log.Partition)
		}
	}
	return list
}

func (c *closure) mirrored(t *txn) (list []Partition) {
	for _, p := range t.partitions {
		if _, ok := c.ends[p]; ok {
			list = append(list, p)
		}
	}
	return list
}

// stagesOffsets reports whether a transaction's producer has offsets of mirrored partitions that the cut leaves out.
func (c *closure) stagesOffsets(t *txn) bool {
	return slices.ContainsFunc(t.partitions, func(p Partition) bool {
		stages := func(s *span) bool { return s != nil && s.pid == t.pid && len(s.staged) > 0 && s.marker >= c.r.D[p] }
		l := c.f.logs[p]
		return l != nil && (stages(l.open[t.pid]) || slices.ContainsFunc(l.commits, stages))
	})
}
