package plog

import (
	"sekali/batch"
	"sekali/index"
)

// skipsAborted reports whether a read leaves out the batches of aborted transactions.
func (in *ReadIn) skipsAborted() bool { return in.SkipMarkers && in.Committed }

// Hider tells which batches a read with SkipMarkers leaves out. It must see them in the order of their offsets.
type Hider struct {
	aborted []index.AbortedTxn // sorted by First
}

// NewHider returns the Hider of a read whose batches the given transactions may touch, sorted by First.
func NewHider(in *ReadIn, aborted []index.AbortedTxn) Hider {
	if !in.skipsAborted() {
		return Hider{}
	}
	return Hider{aborted}
}

// Hides reports, by the header alone, whether a batch is a marker or belongs to an aborted transaction.
func (x *Hider) Hides(h batch.View) bool {
	if h.Attrs().Control() {
		return true
	}
	if !h.Attrs().Transactional() {
		return false
	}

	base := h.BaseOffset()
	for len(x.aborted) > 0 && x.aborted[0].Last < base {
		x.aborted = x.aborted[1:]
	}

	pid, _ := h.Producer()
	for _, t := range x.aborted {
		if t.First > h.LastOffset() {
			break
		}
		if t.PID == pid && base < t.Last {
			return true
		}
	}
	return false
}

// abortedIn puts into out the aborted transactions that touch segment i from an offset on, in place of those it has.
func (v *view) abortedIn(i int, from int64, limit spot, out *Fetch) error {
	out.Aborted = out.Aborted[:0]
	return v.aborted(from, min(v.next(i, limit.offset), limit.offset), out)
}
