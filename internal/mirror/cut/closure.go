package cut

import (
	"cmp"
	"slices"
)

// closure grows a round's ends into a cut, by the rules (a) to (c).
type closure struct {
	f      *Finder
	r      *round
	flight []*txn
	ends   map[Partition]int64 // of the mirrored partitions
	taken  map[*txn]bool
	latest map[string]int64    // by transactional id, the offset of the last decision taken in
	read   map[Partition]int64 // the highest offset that those taken in commit
}

func newClosure(f *Finder, r *round) *closure { return &closure{f: f, r: r} }

// solve returns nil if the round has a cut. An obstacle that is not final may give way to more data or rounds.
func (c *closure) solve() (why *Obstacle, final bool) {
	if why, final = c.findFlight(); why != nil {
		return why, final
	}
	c.ends = make(map[Partition]int64, len(c.r.D))
	c.taken, c.latest, c.read = map[*txn]bool{}, map[string]int64{}, map[Partition]int64{}
	for p := range c.f.logs {
		if !Internal(p.Topic) {
			c.ends[p] = c.r.D[p]
		}
	}
	for grown := true; grown; {
		grown = false
		for _, t := range c.flight {
			if !c.taken[t] && c.requires(t) {
				c.take(t)
				grown = true
			}
		}
	}
	if why, final = c.checkEnds(); why != nil {
		return why, final
	}
	return c.checkInputs(), true
}

// findFlight collects the decisions in flight, which must all be paired.
func (c *closure) findFlight() (why *Obstacle, final bool) {
	for _, t := range c.f.txns {
		if !t.decidedIn(c.r) || t.endedBefore(c.r) {
			continue
		}
		c.flight = append(c.flight, t)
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

func (c *closure) requires(t *txn) bool {
	if t.decided < c.latest[t.id] && c.f.omit != ruleEarlier {
		return true
	}
	return slices.ContainsFunc(t.legs, func(g *leg) bool {
		p := g.log.Partition
		return g.span.marker < max(c.ends[p], c.r.D[p]) && c.f.omit != ruleMarker ||
			g.span.first < c.read[p] && c.f.omit != ruleInput
	})
}

func (c *closure) take(t *txn) {
	c.taken[t] = true
	c.latest[t.id] = max(c.latest[t.id], t.decided)
	for _, g := range t.legs {
		c.raise(g.log.Partition, g.span.end)
		for _, o := range g.span.staged {
			p := o.key.Partition
			c.raise(p, o.value.Offset)
			c.read[p] = max(c.read[p], o.value.Offset)
		}
	}
}

func (c *closure) raise(p Partition, to int64) {
	if end, mirrored := c.ends[p]; mirrored && end < to {
		c.ends[p] = to
	}
}

// checkEnds demands that the cut has been read, and has passed neither a foreign commit marker nor compacted records.
func (c *closure) checkEnds() (why *Obstacle, final bool) {
	for p, end := range c.ends {
		l, from := c.f.logs[p], c.r.D[p]
		foreign := func(s *span) bool { return from <= s.marker && s.marker < end && !c.taken[s.txn] }
		switch at, thinned := c.r.thinned[p]; {
		case thinned && at < end:
			return &Obstacle{Kind: Compacted, Partition: p}, true
		case end < l.lastCut, from < end && slices.ContainsFunc(l.commits, foreign):
			return &Obstacle{Kind: Overtaken, Partition: p}, true
		case l.next < end:
			why = &Obstacle{Kind: Behind, Partition: p}
		}
	}
	return why, false
}

// checkInputs covers the two cases in which rule (c) cannot be evaluated.
func (c *closure) checkInputs() *Obstacle {
	for _, t := range c.flight {
		marked := slices.ContainsFunc(t.legs, func(g *leg) bool { return g.span.marker < c.r.D[g.log.Partition] })
		for _, g := range t.legs {
			// Its first records may lie below the offset where reading began.
			if !c.taken[t] && g.span.partial && c.read[g.log.Partition] > 0 {
				return t.obstacle(Overtaken, g.log.Partition)
			}
			// The decision about its input is not below S2: a leader is stale, or a consumer reads uncommitted
			// records. The latter is the source's true state if t has a marker below D, and must not stop all cuts.
			excused := marked && c.f.undecided > patience || c.f.omit == ruleInput
			for _, o := range g.span.staged {
				if c.taken[t] && !excused && c.abortsBelow(o.key.Partition, o.value.Offset) {
					c.f.undecided++
					return t.obstacle(Overtaken, o.key.Partition)
				}
			}
		}
	}
	return nil
}

// abortsBelow reports whether the cut would abort records below an offset that the source has not aborted.
func (c *closure) abortsBelow(p Partition, offset int64) bool {
	l := c.f.logs[p]
	if l == nil {
		return false
	}
	aborted := func(s *span) bool { return (s.partial || s.first < offset) && s.marker >= c.ends[p] && !c.taken[s.txn] }
	for _, s := range l.open {
		if aborted(s) {
			return true
		}
	}
	return slices.ContainsFunc(l.commits, aborted)
}

// cut returns the result of solve, below which no later cut may lie.
func (c *closure) cut() *Cut {
	cut := &Cut{
		Time: c.r.Time, Ends: c.ends, Starts: make(map[Partition]int64, len(c.ends)),
		Outside: c.f.outside(),
	}
	cut.Offsets, cut.Queues = c.groups()
	for p, end := range c.ends {
		cut.Starts[p], c.f.logs[p].lastCut = c.r.Starts[p], end
	}
	for _, t := range c.f.txns {
		out := Transaction{ID: t.id, ProducerID: t.pid, Epoch: t.epoch, Prepared: t.prepared}
		if c.taken[t] {
			if out.Partitions = c.unmarked(t); len(out.Partitions) > 0 {
				cut.Commit = append(cut.Commit, out)
			}
		} else if t.openIn(c.r) {
			if out.Partitions = c.mirrored(t); len(out.Partitions) > 0 || c.stagesOffsets(t) {
				cut.Open = append(cut.Open, out)
			}
		}
	}
	byID := func(a, b Transaction) int { return cmp.Compare(a.ID, b.ID) }
	slices.SortStableFunc(cut.Commit, byID)
	slices.SortStableFunc(cut.Open, byID)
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
