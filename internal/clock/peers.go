package clock

import (
	"maps"
	"slices"
	"time"
)

// peerHeardFor is for how many milliseconds a silent node's clock is taken to be as it was.
const peerHeardFor = 10_000

// Reading is what a node tells the others of its wall clock.
type Reading struct {
	Wall int64
	Seen int64 // Line.Seen of its own line
}

// Witness says that another node's clock, on its line Seen, agreed with the own line Offset at a passed time.
type Witness struct {
	Seen   int64 `json:"seen"`
	Offset int64 `json:"offset"`
	At     int64 `json:"at"`
}

// skew is how far another node's clock was ahead of the own one, at a passed time.
type skew struct{ by, at int64 }

// Reading returns that of the own clock.
func (k *Calm) Reading() Reading {
	k.mu.Lock()
	defer k.mu.Unlock()
	wall, _ := k.look()
	return Reading{wall, k.lines[len(k.lines)-1].Seen}
}

// Heard takes a reading of another node's clock. What that node dates is judged here once the leader changes. And if it
// agrees with the own clock before and after a gap, on one line, then its monotonic clock has counted the gap.
func (k *Calm) Heard(node int32, r Reading) {
	if r.Wall <= 0 || r.Wall >= -Always/2 || r.Seen <= Always || r.Seen > r.Wall+ownSlack { // no clock reads like that
		return
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	wall, now := k.look()
	k.skews[node] = skew{r.Wall - wall, now}
	if abs(r.Wall-wall) > peerSlack {
		k.extend(r.Wall, now, peerSlack, r.Seen)
		k.trim()
		return
	}

	// The two clocks agree. If they also did on the same line of that node before, a step of the own clock since then
	// is time that has really passed.
	w, known := k.witnesses[node]
	if gap := k.offset.Load() - w.Offset; !known || w.Seen != r.Seen {
		k.changes++
	} else if gap > 2*peerSlack { // a smaller one may be a step within the agreement
		k.confirm(w, gap)
		now += gap
	} else if gap == 0 {
		k.dropLate(r.Seen, now)
	}
	k.witnesses[node] = Witness{r.Seen, k.offset.Load(), now}
}

// dropLate removes the line of readings that had waited for this process to wake; under mu. It would keep every date
// since their node's start younger for good. That node has agreed with the own clock before them, and agrees again on
// the same line. Without a stall of this process, that proves nothing: its machine may have been paused and corrected.
func (k *Calm) dropLate(seen, now int64) {
	if now-k.woke > peerHeardFor {
		return
	}

	k.lines = slices.DeleteFunc(k.lines, func(l Line) bool {
		late := l.By == 0 && l.From == seen && l.Offset < k.offset.Load()-peerSlack && l.Seen-l.Offset >= k.woke
		if late {
			k.changes++
		}
		return late
	})
}

// confirm counts a gap that came after a witness's time; under mu. What was noted since then keeps its age, and the own
// line goes on from the witnessed one.
func (k *Calm) confirm(w Witness, gap int64) {
	own := &k.lines[len(k.lines)-1]
	for i := range k.lines {
		switch l := &k.lines[i]; {
		case l.By != 0:
			if l.By >= w.At {
				l.Offset, l.By = l.Offset-gap, l.By+gap
			}
		case l.Offset == w.Offset:
			own.From, own.To = min(own.From, l.From), max(own.To, l.To)
			own.Seen = l.Seen
			l.To = Always // it is removed below
		case l == own || l.To-l.Offset >= w.At:
			l.Offset -= gap
		}
	}
	k.lines = slices.DeleteFunc(k.lines, func(l Line) bool { return l.To == Always })

	for node, other := range k.witnesses {
		if other.Offset == w.Offset+gap {
			k.witnesses[node] = Witness{other.Seen, w.Offset, other.At + gap}
		} else if other.At >= w.At && other.Offset != w.Offset { // it would confirm a part of the gap again
			delete(k.witnesses, node)
		}
	}
	for node, s := range k.skews {
		k.skews[node] = skew{s.by, s.at + gap}
	}

	k.base.Add(gap)
	k.looked += gap
	k.offset.Store(w.Offset)
	k.confirmed += gap
	k.changes++
}

// dropWitnesses forgets the witnesses of a line that gains dates for which they do not vouch; under mu.
func (k *Calm) dropWitnesses(offset int64) {
	maps.DeleteFunc(k.witnesses, func(_ int32, w Witness) bool { return w.Offset == offset })
}

// slowest returns the lowest of the wall clocks that is not below a date, or else the own; under mu. Nobody knows since
// when a clock has been behind, so while it is, no age exceeds what it says.
func (k *Calm) slowest(date, wall, now int64) int64 {
	lowest := wall
	for _, s := range k.skews {
		if s.by < -peerSlack && now-s.at <= peerHeardFor && wall+s.by >= date {
			lowest = min(lowest, wall+s.by)
		}
	}
	return lowest
}

// Skews returns how far ahead of the own clock those of the recently heard nodes are.
func (k *Calm) Skews() map[int32]time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()

	all, now := map[int32]time.Duration{}, k.passed()
	for node, s := range k.skews {
		if now-s.at <= peerHeardFor {
			all[node] = Millis(s.by)
		}
	}
	return all
}
