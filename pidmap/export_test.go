package pidmap

// SnapshotFile joins the pieces that Copy.Append made into the bytes of a snapshot file.
func SnapshotFile(entries, trailer []byte) []byte {
	head, middle := SnapshotHead(entries, trailer)
	file := make([]byte, 0, len(head)+len(entries)+len(middle)+len(trailer))
	file = append(append(file, head[:]...), entries...)
	return append(append(file, middle[:]...), trailer...)
}

// Running returns the offset of the snapshot that runs; ok is false if there is none.
func (m *Map) Running() (at int64, ok bool) { return m.snap.at, m.copying }

// Locate tells the position of the offset that Unstable returned without one.
func (m *Map) Locate(offset, pos int64) {
	if no := m.txns.head[all]; no != 0 && m.txns.at(no).first == offset {
		m.txns.at(no).pos = pos
	}
}
