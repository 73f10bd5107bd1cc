package fsck

import (
	"fmt"
	"math"
	"slices"

	"sekali/batch"
	"sekali/pidmap"
)

// A transaction whose marker is lost shares the outcome of its producer's next one, or times out: aborted records would
// be shown, committed ones hidden. Where the partition's own files do not tell how it ended, __transaction_state is
// asked, once all partitions are read. The repair goes by what is certain, and says so where nothing is.

// seenMarker is a marker as it was read, whether it ended anything or not.
type seenMarker struct {
	offset int64
	ms     int64 // the broker's clock when it was written
	epoch  int16
	commit bool
	made   bool // by a repair: its time says nothing
}

// never is above every offset.
const never = math.MaxInt64

// openTxn is a transaction that was open in front of a breach.
type openTxn struct {
	pid, first int64
	epoch      int16
	before     []seenMarker // its producer's last markers before it, as markerTrail.last has them

	// Of one that may have ended in the breach:
	next    *seenMarker  // its producer's first marker behind it; nil: none
	after   []seenMarker // the first trailLen of them that no repair has made
	overAt  int64        // the snapshot of this offset has it as ended, so no later marker is taken for its end; or never
	unnamed bool         // it has ended, and the transaction indexes are all there and do not name it as aborted
	ruling  *ruling      // nil: nothing tells
	known   bool         // with what the repair does it ends as it was decided
}

// goesOn reports whether a later producer state, which may be nil, still has the transaction as open. Behind a breach
// it may seem to begin later than it did.
func (o *openTxn) goesOn(later *pidmap.Map) bool {
	if later == nil {
		return false
	}
	s, ok := later.Get(o.pid)
	return ok && s.TxnFirst >= 0 && s.TxnFirst <= o.first
}

// trailLen is how many markers on either side of a transaction are matched to their decisions.
const trailLen = 12

// markerTrail follows the markers of a partition for the transactions that breaches leave open. Owner: its partCheck.
type markerTrail struct {
	last    map[int64][]seenMarker // by producer, the last trailLen+1 that no repair has made
	lost    [][2]int64             // offsets [from, to) that may have held markers which last has not seen
	open    map[int64]*openTxn     // known to go on behind a breach, where the producer state begins anew
	waiting map[int64][]*openTxn   // may have ended in a breach; for the next markers of their producer
}

// add takes the next marker of the log.
func (t *markerTrail) add(m batch.Marker, offset int64) {
	seen := markerAt(m, offset)
	for _, o := range t.waiting[m.PID] {
		if o.next == nil {
			o.next = new(seen)
		}
		if !seen.made && len(o.after) < trailLen {
			o.after = append(o.after, seen)
		}
	}
	delete(t.open, m.PID)
	if t.last == nil {
		t.last = map[int64][]seenMarker{}
	}
	list, known := t.last[m.PID]
	if seen.made || !known && len(t.last) >= foldMax {
		t.lose(offset, offset+1)
		return
	}
	t.last[m.PID] = append(slices.Delete(list, 0, max(len(list)-trailLen, 0)), seen)
}

func markerAt(m batch.Marker, offset int64) seenMarker {
	return seenMarker{offset, m.Time, m.Epoch, m.Commit, m.CoordEpoch < 0}
}

// lose notes that the offsets [from, to) may have held markers of any producer. Noting too many costs only certainty.
func (t *markerTrail) lose(from, to int64) {
	if n := len(t.lost); n > 0 && (from <= t.lost[n-1][1] || n >= foldMax) {
		t.lost[n-1] = [2]int64{min(from, t.lost[n-1][0]), max(to, t.lost[n-1][1])}
	} else if from < to {
		t.lost = append(t.lost, [2]int64{from, to})
	}
}

// lostIn counts the lost offsets among [from, to).
func (t *markerTrail) lostIn(from, to int64) (n int64) {
	for _, s := range t.lost {
		n += max(min(to, s[1])-max(from, s[0]), 0)
	}
	return n
}

// await lets a transaction that may have ended wait for the next marker of its producer.
func (t *markerTrail) await(o *openTxn) {
	if t.waiting == nil {
		t.waiting = map[int64][]*openTxn{}
	}
	t.waiting[o.pid] = append(t.waiting[o.pid], o)
	delete(t.open, o.pid)
}

// followOpen adds to the trail the transactions that are open where a breach begins.
func (p *partCheck) followOpen() {
	t := &p.txns.trail
	if t.open == nil {
		t.open = map[int64]*openTxn{}
	}
	each(p.prods.m, func(s pidmap.Producer) bool {
		if s.TxnFirst < 0 || t.open[s.PID] != nil {
			return true
		}
		t.open[s.PID] = &openTxn{pid: s.PID, first: s.TxnFirst, epoch: s.Epoch, before: slices.Clone(t.last[s.PID])}
		return true
	})
}

// lostMarkers asks the coordinator's records about the transactions of which their partitions do not tell.
func (x *crossCheck) lostMarkers() {
	for _, p := range x.parts {
		if p.fix == nil {
			continue
		}
		for _, w := range p.fix.breaches {
			for _, o := range w.open {
				if v, ok := x.historyOf(o.pid, p).rulingOn(o); ok && o.ruling == nil {
					o.ruling = &v
				}
			}
		}
	}
}

// endOpen plans the markers of the transactions that breaches have left open, so that the log, its indexes and its
// snapshots say the same. It goes from the last breach to the first, for a marker that is put in ends all that its
// producer has open before it. Offsets are scarce: those whose outcome is known choose first.
func (r *repair) endOpen() {
	for i := len(r.breaches) - 1; i >= 0; i-- {
		open := r.breaches[i].open
		for _, o := range open {
			r.findNext(i, o)
			o.known = o.ruling != nil && r.endAs(i, o, *o.ruling)
		}
		for _, o := range open {
			// Where no index speaks for a commit the next marker decides, as it would in a reading of the log; without one
			// it is an abort, as by its timeout.
			if !o.known && o.overAt != never {
				r.decide(i, o, o.unnamed || o.next != nil && o.next.commit)
			}
		}
	}
}

// findNext sets o.next to the first marker of its producer that the log will have behind breach i.
func (r *repair) findNext(i int, o *openTxn) {
	if o.next != nil && r.cuts() && o.next.offset >= r.to {
		o.next = nil
	}
	for _, w := range r.breaches[i+1:] {
		for _, m := range w.ends {
			if m.pid == o.pid && m.at < o.nextAt() {
				o.next = &seenMarker{offset: m.at, commit: m.commit, made: true}
			}
		}
	}
}

func (o *openTxn) nextAt() int64 {
	if o.next == nil {
		return never
	}
	return o.next.offset
}

// endAs sees to it that a transaction which was open in front of breach i ends as it was decided, and reports whether
// it will.
func (r *repair) endAs(i int, o *openTxn, v ruling) bool {
	if o.overAt == never {
		if o.next == nil && !v.complete || o.next != nil && o.next.commit == v.commit {
			return true // the coordinator is not done with it; or its own marker, or one that says the same
		}
		// Were the marker lost somewhere else, records of the transaction would follow the one that is written here.
		elsewhere := func(b breach) bool { return !b.kept && b.first < o.nextAt() }
		if slices.ContainsFunc(r.breaches[i+1:], elsewhere) {
			return false
		}
	}
	if !v.decided || o.next == nil && r.cuts() && r.to > r.breaches[i].next {
		return false
	}
	return r.decide(i, o, v.commit)
}

// decide gives a transaction an outcome: by the next marker of its producer, if that says so in time, else by a new one
// in a breach from i on that has an offset left. false: none has.
func (r *repair) decide(i int, o *openTxn, commit bool) bool {
	if o.nextAt() >= o.overAt || o.next.commit != commit {
		w := r.roomFor(i, o)
		if w == nil {
			return false
		}
		m := txnEnd{at: freeOffset(w.ends, w.first), pid: o.pid, epoch: o.epoch, commit: commit}
		w.ends = append(w.ends, m)
		w.refill()
		o.next = &seenMarker{offset: m.at, commit: commit, made: true}
	}
	if !commit { // the entry of that marker must reach back to the first offset
		at := o.next.offset
		k := slices.IndexFunc(r.segs, func(s segFile) bool { return s.base > at })
		if k < 0 {
			k = len(r.segs)
		}
		r.reindex(r.segs[k-1].base, true)
	}
	return true
}

// roomFor is the last breach from i on that can take the marker of a transaction, which leaves the earlier ones to
// those that have no choice; nil: there is none.
func (r *repair) roomFor(i int, o *openTxn) (room *breach) {
	for k := i; k < len(r.breaches); k++ {
		w := &r.breaches[k]
		if k > i && slices.Contains(w.writers, o.pid) {
			break // records lie in between, which may be those of another transaction
		}
		if !w.kept && freeOffset(w.ends, w.first) < min(w.far, o.nextAt(), o.overAt) {
			room = w
		}
	}
	return room
}

// doubt words what becomes of a transaction whose outcome is not known.
func (o *openTxn) doubt() string {
	fate := "it stays open until its transactional id ends it, or is aborted by its timeout"
	switch {
	case o.overAt != never && o.nextAt() >= o.overAt:
		fate = "no offset is left for its marker, and readers may be shown its records"
	case o.next != nil:
		fate = fmt.Sprintf("it will count as the producer's next marker says: %s, at offset %d", outcomeOf(o.next.commit),
			o.next.offset)
	}
	return fmt.Sprintf("OUTCOME NOT KNOWN: the transaction of producer %d from offset %d on was open there, and nothing "+
		"tells whether and how it ended there. Whatever its client was told, %s", o.pid, o.first, fate)
}
