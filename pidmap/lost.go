package pidmap

import "math"

// A map that may lack producers says so in an entry of a producer id that is never given out. Its time is the first id
// that is newer than the loss. As an entry it is part of every snapshot, and it expires or is evicted no sooner than
// the missing producers would have been.
const (
	lossPID        = math.MaxInt64 - 0x5e4a11
	lossCoordEpoch = math.MaxInt32
)

// MarkLost records that batches of any producer with an id below next may be missing from the map.
func (m *Map) MarkLost(next, touch int64) {
	m.observe(touch)
	no, e, _ := m.obtain(lossPID)
	e.epoch, e.coordEpoch = math.MaxInt16, lossCoordEpoch
	e.lastTime = next
	e.touch = m.now
	m.lower(no, e)
	m.lostBelow = next
}

// LostBelow returns the id given to MarkLost, or 0 if there is no loss or it has expired.
func (m *Map) LostBelow() int64 { return m.lostBelow }

// Undecidable reports whether a batch may be the retry of one that the map has lost, so that the verdict of Check must
// not be used. Each such batch restarts the expiry of the loss, since a client may retry for ever.
//
// Transactional batches are exempt. The coordinator rejects the retry once its transaction has ended, and a batch that
// was deleted before that was never visible as committed.
func (m *Map) Undecidable(b *Batch) bool {
	if b.PID >= m.lostBelow || b.Txn || b.FirstSeq == noSequence {
		return false
	}

	if e := m.find(b.PID); e != nil && e.stored() {
		if b.Epoch != e.epoch || e.n == 0 || m.Check(b).Verdict != OutOfOrder {
			return false
		}
		if behind := uint32(e.lastSeq[e.head]-b.FirstSeq) & uint32(m.seq); behind > uint32(m.seq)/2 {
			return false // a gap
		}
	}

	m.MarkLost(m.lostBelow, b.Touch)
	return true
}

func (e *entry) marksLoss() bool { return e.pid == lossPID && e.coordEpoch == lossCoordEpoch }
