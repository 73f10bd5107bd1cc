package segment

// Synced returns how many bytes from the start of the file are known to be flushed. Any goroutine.
func (s *Segment) Synced() int64 { return s.synced.Load() }

// ExpectFlush says whether a flush of this file will soon follow the next appends. If so, small ones get zeros ahead
// even where many wait for it; if not, none do. Owner.
func (s *Segment) ExpectFlush(soon bool) { s.w.flushSoon, s.w.noZeros = soon, !soon }
