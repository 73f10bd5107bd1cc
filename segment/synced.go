package segment

// Synced returns how many bytes from the start of the file are known to be flushed. Any goroutine.
func (s *Segment) Synced() int64 { return s.synced.Load() }

// SkipZeros says whether the next appends go without zeros ahead, since no flush of this file will follow them. Owner.
func (s *Segment) SkipZeros(on bool) { s.w.noZeros = on }
