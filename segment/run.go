package segment

import "sekali/batch"

// AppendRun writes the batches vs, which lie one behind the other at the beginning of raw, with one write, all or
// nothing, and returns how many bytes they are. Owner. Errors as those of Append.
func (s *Segment) AppendRun(raw []byte, vs []batch.View) (size int, err error) {
	pos, next := s.w.end, s.next.Load()
	for _, v := range vs {
		size += len(v)
		if err := s.admit(v, next, pos+int64(size)); err != nil {
			return 0, err
		}
		next = v.LastOffset() + 1
	}

	kept, err := s.keepInMemory(pos+int64(size), raw[:size])
	if err == nil && !kept {
		err = s.write(raw[:size], pos)
	}
	if err != nil {
		return 0, err
	}

	for _, v := range vs {
		s.track(pos, v, int64(len(v)))
		pos += int64(len(v))
	}
	s.publish(pos)
	if !kept {
		s.fill(pos - int64(size))
	}
	return size, nil
}
