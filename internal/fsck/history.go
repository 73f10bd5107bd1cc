package fsck

import (
	"math"
	"slices"

	"sekali/coord"
)

// A producer's markers in a partition come in the order of the coordinator's decisions, one for each. Under transaction
// version 1 an epoch has many of both, so a marker is matched to its decision by walking the two sequences side by
// side. Epochs, outcomes and times only rule matches out: any number of decisions may share a millisecond.

// ruling is what the coordinator's records say of one transaction.
type ruling struct {
	decided, commit bool
	complete        bool // all its markers were written
}

// history are the decisions about the transactions of one producer that held one partition, in their order.
type history struct {
	list     []decided
	underWay bool // the markers of the last may not all be written
	trail    *markerTrail
}

// historyOf collects them. If earlier ones may be gone, the list begins with enough unknown ones for any walk.
func (x *crossCheck) historyOf(pid int64, p *partCheck) history {
	h := history{trail: &p.txns.trail}
	whole := false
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

			whole = journal.start == 0 && !journal.cleaned && !journal.lossy && !journal.journal.decisions.dropped
			h.underWay = slices.ContainsFunc(d.tps, held)
			if h.underWay {
				h.list = append(h.list, d)
				l := journal.journal.ids[d.id]
				h.underWay = l != nil && l.prepared.id != "" && !l.prepared.done
			}
		}
	}

	if !whole {
		gone := decided{unknown: true, resent: true, epoch: math.MaxInt16, toMs: math.MaxInt64}
		if len(h.list) > 0 {
			gone.epoch = h.list[0].epoch - int16(btoi(h.list[0].alone))
			gone.toMs = h.list[0].fromMs
		}
		h.list = append(slices.Repeat([]decided{gone}, 2*trailLen+2), h.list...)
	}
	return h
}

// fits reports whether m can be the marker of the decision.
func (d *decided) fits(m seenMarker) bool {
	if d.unknown {
		return m.epoch <= d.epoch && (m.made || m.ms <= d.toMs)
	}

	inTime := d.fromMs <= m.ms && m.ms <= d.toMs
	return d.epoch == m.epoch && d.commit == m.commit && (m.made || inTime)
}

// candidates says for each decision of a history, and for its end, whether it can come next at a place of the log.
type candidates []bool

// The directions of a walk.
const forwards, backwards = 1, -1

func (h history) anywhere() candidates { return slices.Repeat(candidates{true}, len(h.list)+1) }

// pass moves c over the offsets [from, to), in which no marker of the producer was read. Each lost offset may have been
// one.
func (h history) pass(c candidates, from, to int64, dir int) candidates {
	// Each lost offset lets the walk pass one decision, and a resent decision needs none. left is how many lost offsets
	// remain since the last candidate.
	next := slices.Clone(c)
	lost := h.trail.lostIn(from, to)
	left := int64(-1)
	for i := range h.list {
		if dir == backwards {
			i = len(h.list) - i
		}
		if c[i] {
			left = lost
		}
		if !h.list[min(i, i+dir)].resent {
			left--
		}
		next[i+dir] = next[i+dir] || left >= 0
	}
	return next
}

// step moves c over a marker. One that is out of order, as a repeated one or an administrator's, voids what c knew.
func (h history) step(c candidates, m seenMarker, dir int) candidates {
	for _, from := range []candidates{c, h.anywhere()} {
		next := make(candidates, len(c))
		for k := range h.list {
			i := k + btoi(dir == backwards)
			next[i+dir] = from[i] && h.list[k].fits(m)
		}
		if slices.Contains(next, true) {
			return next
		}
	}
	return h.anywhere()
}

// upTo walks from the beginning of the log to an offset, given the producer's last markers below it.
func (h history) upTo(before []seenMarker, offset int64) candidates {
	c, at := h.anywhere(), int64(0)
	if len(before) < trailLen { // these are all
		clear(c[1:])
	}
	for _, m := range before {
		c = h.step(h.pass(c, at, m.offset, forwards), m, forwards)
		at = m.offset + 1
	}
	return h.pass(c, at, offset, forwards)
}

// downTo walks back to an offset, given the producer's first markers above it.
func (h history) downTo(after []seenMarker, offset int64) candidates {
	c, at := h.anywhere(), int64(never)
	for _, m := range slices.Backward(after) {
		c = h.step(h.pass(c, m.offset+1, at, backwards), m, backwards)
		at = m.offset
	}
	return h.pass(c, offset, at, backwards)
}

// rulingOn finds the decision about a transaction. ok is false if none fits, or several that do not agree.
func (h history) rulingOn(o *openTxn) (v ruling, ok bool) {
	// A decision is possible only if the walks from both sides can reach it. The place behind the last one stands for a
	// transaction that is not decided yet.
	front, back := h.upTo(o.before, o.first), h.downTo(o.after, o.first)
	for i := range front {
		fits := front[i] && back[i]
		var here ruling
		switch {
		case i == len(h.list):
			fenced := i > 0 && h.list[i-1].epoch > o.epoch
			fits = fits && !fenced && o.next == nil && o.overAt == never
		case h.list[i].unknown:
			if fits && o.epoch <= h.list[i].epoch {
				return v, false
			}
			continue
		default:
			d := &h.list[i]
			sameEpoch := d.epoch == o.epoch && !d.alone
			fits = fits && (sameEpoch || d.epoch == o.epoch+1)
			here = ruling{true, d.commit, i < len(h.list)-1 || !h.underWay}
		}

		if fits && ok && here != v {
			return v, false
		}
		if fits {
			v, ok = here, true
		}
	}
	return v, ok
}

// explains reports whether a decision fits the producer's newest marker in its place.
func (h history) explains(pid int64, newest seenMarker) bool {
	before := h.trail.last[pid]
	if !newest.made && len(before) > 0 {
		before = before[:len(before)-1]
	}

	for i, next := range h.upTo(before, newest.offset)[:len(h.list)] {
		if d := &h.list[i]; next && d.fits(newest) && (!d.unknown || !newest.made) {
			return true
		}
	}
	return false
}
