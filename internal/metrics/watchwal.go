package metrics

import "sekali/store"

// wal sends the series of the write-ahead log.
func (s samples) wal(st *store.Store) {
	w, active := st.WAL(), int64(0)
	if w.Active {
		active = 1
	}
	s.gauge("sekali_wal_active", "1 while partitions share their flushes through the write-ahead log.", active)
	s.gauge("sekali_wal_size_bytes", "Size of the write-ahead log's ring.", w.Size)
	s.gauge("sekali_wal_used_bytes", "Bytes of the ring that wait for the flush of segment files.", w.Used)
	s.gauge("sekali_wal_replayed_bytes", "Bytes of batches replayed from the write-ahead log when the process began.",
		st.Recovery().ReplayedBytes)

	var torn, faults int64
	for _, d := range st.WALDiscards() {
		if d.Reason == store.WALTorn {
			torn++
		} else {
			faults++
		}
	}
	s.gauge("sekali_wal_torn_rounds", "1 if the start skipped a torn last round of the write-ahead log.", torn)
	s.gauge("sekali_wal_faults", "Damaged, missing or stale parts of the write-ahead log that the start skipped.", faults)

	s.counter("sekali_wal_flushes_total", "Commit rounds made durable by one flush of the write-ahead log.", w.Rounds)
	s.counter("sekali_wal_written_bytes_total", "Bytes of batches in those rounds.", w.Bytes)
	s.counter("sekali_wal_full_total", "Commit rounds that found the ring full and flushed each partition.", w.Full)
	s.counter("sekali_wal_checkpoints_total", "Times that segment files were flushed to free the ring.", w.Checkpoints)
}
