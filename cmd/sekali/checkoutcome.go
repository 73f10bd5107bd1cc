package main

import (
	"fmt"
	"slices"

	"sekali/batch"
	"sekali/coord"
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

// openTxn is a transaction that was open in front of a breach, of which the partition does not tell whether and how it
// ended in there.
type openTxn struct {
	openHere
	epoch int16
	prior *seenMarker // its producer's last marker before it; nil: none is known to be that
	fresh bool        // its producer has never had one in this partition
	next  *seenMarker // its producer's first marker behind it that is left; nil: none
	known bool        // with what the repair does it ends as it was decided

	// over: a snapshot behind the breach has it as ended. No marker behind that snapshot is taken for its end, and without
	// one of its own its records would be shown whatever became of it.
	over    bool
	unnamed bool    // the transaction indexes are all there, and do not name it as aborted
	given   *txnEnd // the marker it gets although its outcome is not known
}

// markerTrail follows the markers of a partition for the transactions that breaches leave open. Owner: its partCheck.
type markerTrail struct {
	last    map[int64]seenMarker // by producer, since the last offsets that are lost
	waiting map[int64][]*openTxn // for the next marker of their producer
}

// add takes the next marker of the log.
func (t *markerTrail) add(m batch.Marker, offset int64) {
	seen := seenMarker{offset, m.Time, m.Epoch, m.Commit, m.CoordEpoch < 0}
	for _, o := range t.waiting[m.PID] {
		o.next = new(seen)
	}
	delete(t.waiting, m.PID)
	if t.last == nil {
		t.last = map[int64]seenMarker{}
	}
	if _, ok := t.last[m.PID]; ok || len(t.last) < foldMax {
		t.last[m.PID] = seen
	}
}

// leftOpen begins to follow a transaction that is open in front of a breach.
func (p *partCheck) leftOpen(here openHere, epoch int16) *openTxn {
	t, o := &p.txns.trail, &openTxn{openHere: here, epoch: epoch}
	m, ok := t.last[here.pid]
	switch {
	case !ok:
		o.fresh = p.prods.since == 0 && !p.cleaned && len(t.last) < foldMax
	case !m.made && m.offset >= p.left.Below: // below it compaction may have taken later ones
		o.prior = &m
	}
	if t.waiting == nil {
		t.waiting = map[int64][]*openTxn{}
	}
	t.waiting[here.pid] = append(t.waiting[here.pid], o)
	return o
}

// ruling is what the coordinator's records say of one transaction.
type ruling struct {
	decided, commit bool
	complete        bool // all its markers were written
}

// history are the decisions about the transactions of one producer that held one partition, in their order.
type history struct {
	list     []decided
	whole    bool // none came before them
	underWay bool // the markers of the last may not all be written
}

// historyOf collects them. The list is empty for a producer that no transactional id in the journals has had.
func (x *crossCheck) historyOf(pid int64, p *partCheck) (h history) {
	held := func(tp coord.TP) bool {
		return tp.Topic == p.out.Topic && tp.Partition == p.out.Partition && (tp.ID == p.id || tp.ID == [16]byte{})
	}
	for _, journal := range x.parts {
		if journal.journal == nil {
			continue
		}
		for _, d := range journal.journal.decisions.list {
			if d.pid != pid {
				continue
			}
			h.whole = journal.start == 0 && !journal.cleaned && !journal.journal.decisions.dropped
			if h.underWay = slices.ContainsFunc(d.tps, held); h.underWay {
				h.list = append(h.list, d)
				l := journal.journal.ids[d.id]
				h.underWay = l != nil && l.prepared.id != "" && !l.prepared.done
			}
		}
	}
	return h
}

// rulingOn finds the decision about a transaction: it follows that of the marker before it. Under transaction version 1
// an epoch has many transactions, and only the clock tells their decisions apart. ok is false if none fits, or several
// that do not agree.
func (h history) rulingOn(o *openTxn) (v ruling, ok bool) {
	for i := range len(h.list) + 1 {
		follows := i == 0 && o.fresh && h.whole
		if m := o.prior; m != nil && i > 0 {
			d := h.list[i-1]
			follows = d.epoch == m.epoch && d.commit == m.commit && d.fromMs <= m.ms && m.ms <= d.toMs
		}
		var here ruling
		if i < len(h.list) {
			d := h.list[i]
			follows = follows && (d.epoch == o.epoch && !d.alone || d.epoch == o.epoch+1)
			here = ruling{true, d.commit, i < len(h.list)-1 || !h.underWay}
		}
		switch {
		case !follows || !here.decided && o.next != nil:
		case ok && here != v:
			return v, false
		default:
			v, ok = here, true
		}
	}
	return v, ok
}

// lostMarkers has the repairs write again the markers that the coordinator's records show to be lost.
func (x *crossCheck) lostMarkers() {
	for _, p := range x.parts {
		if p.fix == nil {
			continue
		}
		for i := range p.fix.breaches {
			w := &p.fix.breaches[i]
			for _, o := range w.open {
				if v, ok := x.historyOf(o.pid, p).rulingOn(o); ok {
					o.known = p.fix.endAs(w, o, v)
				}
			}
		}
	}
}

// endAs sees to it that a transaction which was open in front of a breach ends as it was decided, and reports whether
// it will.
func (r *repair) endAs(w *breach, o *openTxn, v ruling) bool {
	next := o.next
	if next != nil && r.cuts() && next.offset >= r.to {
		next = nil
	}
	if !o.over && (next != nil && next.commit == v.commit || next == nil && !v.complete) {
		return true // its own marker or one that says the same; or the coordinator is not done with it
	}
	if !v.decided {
		return false
	}
	// Were the marker lost somewhere else, records of the transaction would follow the one that is written here.
	elsewhere := func(b breach) bool { return !b.kept && b.first > w.first && (next == nil || b.first < next.offset) }
	if !o.over && slices.ContainsFunc(r.breaches, elsewhere) || next == nil && r.cuts() && r.to > w.next {
		return false
	}
	// A breach without room for one more marker has not had this one.
	return r.putMarker(w, o, v.commit) != nil || next != nil && next.commit == v.commit
}

// putMarker ends a transaction in a breach; nil: no offset is left for that.
func (r *repair) putMarker(w *breach, o *openTxn, commit bool) *txnEnd {
	m := txnEnd{at: freeOffset(w.ends, w.first), pid: o.pid, epoch: o.epoch, commit: commit}
	if m.at >= w.far || o.next != nil && m.at >= o.next.offset {
		return nil
	}
	w.ends = append(w.ends, m)
	w.refill()
	if !commit {
		r.reindex(r.segs[w.seg].base, true)
	}
	return &m
}

// endDoubts gives a marker to the transactions that are over and whose outcome nothing tells, so that the log, its
// indexes and its snapshots say the same. Where no index speaks for a commit, the producer's next marker decides, as it
// would in a reading of the log; without one it is an abort, as by its timeout.
func (r *repair) endDoubts() {
	for i := range r.breaches {
		w := &r.breaches[i]
		for _, o := range w.open {
			if o.over && !o.known {
				o.given = r.putMarker(w, o, o.unnamed || o.next != nil && o.next.commit)
			}
		}
	}
}

// doubt words what becomes of a transaction whose outcome is not known.
func (o *openTxn) doubt() string {
	fate := "it stays open until its transactional id ends it, or is aborted by its timeout"
	switch {
	case o.given != nil:
		fate = "it will count as the marker that is written for it says: " + outcomeOf(o.given.commit)
	case o.next != nil:
		fate = fmt.Sprintf("it will count as the producer's next marker says: %s, at offset %d", outcomeOf(o.next.commit),
			o.next.offset)
	}
	return fmt.Sprintf("OUTCOME NOT KNOWN: the transaction of producer %d from offset %d on was open there, and nothing "+
		"tells whether and how it ended there. Whatever its client was told, %s", o.pid, o.first, fate)
}
