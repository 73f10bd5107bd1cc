package store

// Written reports whether the store runs with durability=written, and so acknowledges what is not flushed yet.
func (s *Store) Written() bool { return s.c.Written }
