package segment

import "sekali/batch"

// SoundHeader verifies the batch that holds an offset without the rest of its region, and returns its header. It notes
// nothing, so it is for a caller that serves no bytes. It returns nil where Find and Verify have to decide: if anything
// is wrong, and if they would read no more. Only while pinned.
func (s *Segment) SoundHeader(offset int64) batch.View {
	d := s.doubts.Load()
	if d == nil || offset >= d.next || len(d.all()) > 0 {
		return nil
	}
	x, err := s.finder()
	if err != nil {
		return nil
	}

	// An index entry names the last offset of its batch. So the offset is in the batch of the first entry that reaches
	// it, or in one of the small batches without an entry that precede it.
	before := x.Search(offset - 1)
	if h := s.soundHeaderFrom(d, x, before+1, offset); h != nil {
		return h
	}
	return s.soundHeaderFrom(d, x, before, offset)
}

// soundHeaderFrom looks for an offset in the batches from index entry i to the next, with one read. The entry vouches
// for their base offsets, which no checksum covers. Entry -1 is the start of the file.
func (s *Segment) soundHeaderFrom(d *doubts, x finder, i int, offset int64) batch.View {
	from, to := entryPos(x, i, d.end), entryPos(x, i+1, d.end)
	if to-from < batch.HeaderLen || to-from > scanLen || d.verified(from/regionLen) {
		return nil
	}
	h, err := s.openBelow(d.end, false)
	if err != nil {
		return nil
	}

	buf := s.buffer(int(to - from))
	if s.o.Pool != nil {
		defer s.o.Pool.Put(buf)
	}
	v := verifier{d: d, x: x, base: s.id.Base, r: readerWith(buf, h.f, s.id.Base, to)}

	sound := i < 0 || v.indexed(i)
	for sound && v.r.Next <= offset {
		sound = v.batch() == nil
	}
	if !sound || v.first > offset {
		return nil
	}
	return v.before
}

// entryPos returns the position of index entry i, within [0, end].
func entryPos(x finder, i int, end int64) int64 {
	if i < 0 {
		return 0
	}
	if i >= x.Len() {
		return end
	}

	_, pos := x.Ref(i)
	return min(max(pos, 0), end)
}
