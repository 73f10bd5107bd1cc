package store

// VoidEntries makes the write-ahead log forget a partition, as a log does before it changes its files.
func (s *Store) VoidEntries(topic string, partition int32) error {
	p := s.Catalog().ByName[topic].parts[partition]
	return s.wal.void(p, p.log.Load())
}
