package pidmap

import "math"

// SealPID is the producer id of a seal, and is never given out. A seal is an abort marker with this id and the highest
// producer and coordinator epochs. It ends what a mirror has copied from another cluster, whose producer ids this one
// may give out again, and so it empties the map.
const SealPID = math.MaxInt64 - 0x5ea1

// IsSeal reports whether the marker is a seal.
func (k *Marker) IsSeal() bool {
	return k.PID == SealPID && k.Epoch == math.MaxInt16 && k.CoordEpoch == math.MaxInt32 && !k.Commit
}

// seal forgets every producer. A transaction that is still open gets no outcome: its records are below the log start.
func (m *Map) seal(offset int64) {
	for no := range m.used {
		e := m.at(no)
		if e.pid < 0 {
			continue
		}

		m.keep(no >> chunkBits)
		if e.txn != 0 {
			m.txns.end(e.txn, offset)
			e.txn = 0
		}
		m.remove(no)
	}

	m.guards, m.doubts = guardSet{}, nil
}
