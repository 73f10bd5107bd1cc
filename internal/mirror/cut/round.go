package cut

import (
	"slices"
	"time"
)

// roundsMax is the number of rounds that may wait for data, or for the proof of a count.
const roundsMax = 32

// round is one attempt at a cut.
type round struct {
	Ends
	serial  int64
	counted bool
	lagging *log                // where it last waited for data
	thinned map[Partition]int64 // the first batch that lacked records since the round began
}

func (r *round) noteThinned(p Partition, offset int64) {
	if _, ok := r.thinned[p]; !ok {
		r.thinned[p] = offset
	}
}

// bounds returns the first and the last end that the round read of a partition.
func (r *round) bounds(p Partition) (first, last int64, ok bool) {
	before, after := r.D, r.D
	switch p.Topic {
	case StateTopic:
		before, after = r.S1, r.S3
	case OffsetsTopic:
		before = r.S1
	}

	first, hasFirst := before[p]
	last, hasLast := after[p]
	return first, last, hasFirst && hasLast
}

// Begin must precede the first request of a round. It abandons a round that was begun and not added.
func (f *Finder) Begin() {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.serial++
	f.begun = &round{serial: f.serial, thinned: map[Partition]int64{}}
	for _, l := range f.logs {
		l.atBegin = l.next
	}
}

// Add completes the round that was begun, and keeps its maps. The next round must not wait for its outcome, which may
// depend on later ones.
func (f *Finder) Add(ends Ends) {
	f.mu.Lock()
	defer f.mu.Unlock()

	r := f.begun
	if r == nil {
		return
	}
	r.Ends = ends
	f.begun = nil

	f.dropped = f.checkCoverage(r)
	if f.dropped != nil {
		return
	}
	f.dropped = f.checkOrder(r)
	if f.dropped != nil {
		f.rounds = nil
		return
	}

	if len(f.rounds) == roundsMax {
		// The oldest rounds are the first to succeed, and the newest give the best cut.
		f.rounds = slices.Delete(f.rounds, roundsMax/2, roundsMax/2+1)
	}
	f.rounds = append(f.rounds, r)
}

// checkCoverage demands that the source, the round and the Finder have the same partitions (M4).
func (f *Finder) checkCoverage(r *round) *Obstacle {
	for topic, count := range r.Topics {
		if f.failed[topic] || !f.needs(topic) {
			continue
		}
		for i := range count {
			if p := (Partition{topic, i}); f.logs[p] == nil {
				return &Obstacle{Kind: Unknown, Partition: p}
			}
		}
	}

	for p, l := range f.logs {
		switch _, _, ok := r.bounds(p); {
		case l.err != nil:
			return &Obstacle{Kind: Unreadable, Partition: p}
		case !ok:
			return &Obstacle{Kind: Unknown, Partition: p}
		}
	}
	return nil
}

// checkOrder demands that no end lies below what was known before the round.
func (f *Finder) checkOrder(r *round) (why *Obstacle) {
	for p, l := range f.logs {
		first, last, _ := r.bounds(p)
		between, ok := r.S2[p]
		wentBack := first < max(l.atBegin, l.reported) || last < first
		outOfOrder := ok && (between < first || last < between)
		if wentBack || outOfOrder {
			why = &Obstacle{Kind: Stale, Partition: p}
		}
		l.reported = last
	}
	return why
}

// Next returns the newest cut that is proven and was not returned before, or else what prevents one. Both are nil if
// the last round gave a cut, or there was none.
func (f *Finder) Next() (*Cut, *Obstacle) {
	f.mu.Lock()
	defer f.mu.Unlock()

	ready, behind := f.countRounds()
	var why *Obstacle

	// The newest round is tried first, since its cut makes those of the older ones needless.
	for i := ready - 1; i >= 0; i-- {
		c := newClosure(f, f.rounds[i])
		obstacle, final := c.solve()
		if obstacle == nil {
			cut := c.cut()
			f.cutSerial = c.r.serial
			f.undecided = 0
			f.needsHold = cut.Doubt != nil
			if cut.Doubt == nil {
				f.unorderedSince = time.Time{}
			}

			f.rounds = slices.Delete(f.rounds, 0, i+1)
			f.trim()
			return cut, nil
		}

		if final {
			f.dropRound(i, obstacle)
		} else if why == nil {
			why = obstacle
		}
	}

	for _, o := range []*Obstacle{f.dropped, why, behind} {
		if o != nil {
			return nil, o
		}
	}
	return nil, nil
}

// NeedsHold reports whether a round has had a Doubt since the last cut without one.
func (f *Finder) NeedsHold() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.needsHold
}

func (f *Finder) dropRound(i int, why *Obstacle) {
	if i == len(f.rounds)-1 && f.dropped == nil {
		f.dropped = why
	}
	f.rounds = slices.Delete(f.rounds, i, i+1)
}

// countRounds counts the rounds whose ends have been reached, and returns how many of them remain.
func (f *Finder) countRounds() (ready int, behind *Obstacle) {
	for ready < len(f.rounds) {
		r := f.rounds[ready]
		if !r.counted {
			r.lagging = f.lagging(r)
			if r.lagging != nil {
				return ready, &Obstacle{Kind: Behind, Partition: r.lagging.Partition}
			}
			if why := f.count(r); why != nil && f.omit != ruleBalance {
				f.dropRound(ready, why)
				continue
			}
		}
		ready++
	}
	return ready, nil
}

// lagging returns a log that has not been fed up to the end of a round, or nil.
func (f *Finder) lagging(r *round) *log {
	lags := func(l *log) bool {
		_, end, _ := r.bounds(l.Partition)
		return l.next < end
	}
	if r.lagging != nil && lags(r.lagging) {
		return r.lagging
	}
	for _, l := range f.logs {
		if lags(l) {
			return l
		}
	}
	return nil
}

// count advances all tallies to a round, and returns what M4 holds against it.
func (f *Finder) count(r *round) (why *Obstacle) {
	r.counted = true
	f.splitSuspects(r)
	f.findEarlierSplits(r)

	for _, l := range f.logs {
		for _, t := range l.tallies {
			if f.balance(l, t, r) {
				continue
			}
			why = &Obstacle{Kind: Unbalanced, Partition: l.Partition, ProducerID: t.pid}
			if len(t.legs) > 0 {
				why.TransactionalID = t.legs[0].txn.id
			}
		}
		l.counted = true
		l.unjudged = false
	}

	for _, t := range f.txns {
		if t.split != nil && t.openIn(r) {
			why = t.obstacle(Unbalanced, *t.split)
		}
	}

	if o := f.checkNames(r); o != nil {
		return o
	}
	return why
}

// checkNames looks for decisions that name a partition which is not read.
func (f *Finder) checkNames(r *round) (why *Obstacle) {
	for p, t := range f.missing {
		_, listed := r.Topics[p.Topic]
		why = t.obstacle(Unknown, p)
		if listed && t.endedBefore(r) {
			delete(f.missing, p) // if it exists, the next round lists it
		}
	}

	for topic, t := range f.named {
		switch {
		case f.failed[topic] && t.endSerial >= f.cutSerial:
			why = t.obstacle(Failed, Partition{Topic: topic})
		case r.Topics[topic] == 0 && t.endSerial < f.cutSerial:
			delete(f.named, topic)
		}
	}

	for _, t := range f.txns {
		f.noteOutside(t)
		for _, p := range t.partitions {
			if f.failed[p.Topic] && t.inFlight(r) && f.reachesBeyond(t, p.Topic) {
				why = t.obstacle(Failed, p)
			}
		}
	}
	return why
}
