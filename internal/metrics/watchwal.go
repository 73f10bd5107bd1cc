package metrics

import "sekali/internal/storage/store"

// wal sends the series of the write-ahead log.
func (s samples) wal(st *store.Store) {
	w, active := st.WAL(), int64(0)
	if w.Active {
		active = 1
	}
	s.gauge("sekali_wal_active",
		"1 while partitions share their fsyncs through the write-ahead log. If it is 0 although `sekali.wal=true`, "+
			"the node's log says why.", active)
	s.gauge("sekali_wal_size_bytes", "Size of the write-ahead log.", w.Size)
	s.gauge("sekali_wal_used_bytes",
		"Bytes of the write-ahead log that are in use until the segment files have been fsynced.", w.Used)
	s.gauge("sekali_wal_replayed_bytes", "Bytes of batches that the last start replayed from the write-ahead log.",
		st.Recovery().ReplayedBytes)

	var torn, faults int64
	for _, d := range st.WALDiscards() {
		if d.Reason == store.WALTorn {
			torn++
		} else {
			faults++
		}
	}
	s.gauge("sekali_wal_torn_rounds",
		"1 if the last start skipped an incomplete last write in the write-ahead log. Look into it if there was no "+
			"power loss.", torn)
	s.gauge("sekali_wal_faults",
		"Damaged, missing or stale parts of the write-ahead log that the last start skipped.", faults)

	s.counter("sekali_wal_flushes_total",
		"Group commits, each of which took one fsync of the write-ahead log.", w.Rounds)
	s.counter("sekali_wal_written_bytes_total",
		"Bytes of batches that were written to the write-ahead log.", w.Bytes)
	s.counter("sekali_wal_full_total",
		"Group commits that found the write-ahead log full, and fsynced each partition instead. If this rises, "+
			"raise `sekali.wal.bytes`.", w.Full)
	s.counter("sekali_wal_checkpoints_total",
		"Times that segment files were fsynced to free space in the write-ahead log.", w.Checkpoints)
}
