package segment

import (
	"fmt"
	"io"
	"math"

	"sekali/batch"
	"sekali/internal/check"
	"sekali/internal/vfs"
)

// Fits reports whether v may be appended, or the log must roll first (spec/on-disk.md 5): the size limit, the time
// since the first batch by record time, offsets that fit 31 bits, a full index. It assumes that v gets the next
// offset, so v need not be stamped. A batch larger than the limit never fits, not even into an empty segment. Owner.
func (s *Segment) Fits(v batch.View) bool { return s.fits(&plan{}, v) }

// FitsAll returns how many of vs fit, from the front, one behind the other. Owner.
func (s *Segment) FitsAll(vs []batch.View) (n int) {
	var p plan
	for n < len(vs) && s.fits(&p, vs[n]) {
		n++
	}
	return n
}

// aheadMaxMs is how far a timestamp may lie in the future and still roll a segment.
const aheadMaxMs = 60 * 60 * 1000

// rollsAt reports whether a timestamp lies more than segment.ms after the segment's first one. A timestamp far in the
// future does not count: a producer that sends nanoseconds would otherwise begin a file every second.
func (s *Segment) rollsAt(first, ms int64) bool {
	late := s.w.rollMs > 0 && first >= 0 && ms > first && ms-first > s.w.rollMs
	return late && (s.o.Wall == nil || ms <= s.o.Wall()+aheadMaxMs)
}

// plan is what the batches before would have added.
type plan struct {
	begun          bool
	end, next, gap int64
	entries, first int64
}

func (s *Segment) fits(p *plan, v batch.View) bool {
	x := s.active.Load()
	if !p.begun {
		*p = plan{begun: true, end: s.w.end, next: s.next.Load(), gap: s.w.gap, first: s.firstTime.Load()}
	}
	entries := int64(x.Len()) + p.entries
	times := int64(x.Times()) + p.entries // at most one each
	last := p.next + int64(v.LastOffsetDelta())
	switch {
	case p.end > s.w.limit-int64(len(v)):
		return false
	case p.end > 0 && s.rollsAt(p.first, v.MaxTime()):
		return false
	case last-s.id.Base > math.MaxInt32:
		return false
	case entries >= int64(s.o.IndexBytes/8) || times >= int64(s.o.IndexBytes/12)-1:
		return false
	}
	if p.end == 0 {
		p.first = v.MaxTime()
	}
	if p.gap > int64(s.o.IndexEvery) {
		p.entries, p.gap = p.entries+1, 0
	}
	p.gap += int64(len(v))
	p.end += int64(len(v))
	p.next = last + 1
	return true
}

// Append writes v, stamped, behind the last batch and publishes it. It returns the position. Owner; nothing is
// allocated. After Buffer(true) the write may come later. It panics if the segment is sealed, or if v's base offset
// lies below the segment's end, as when v.Stamp was not called.
//
// An error wraps that of the file system; a short write is io.ErrShortWrite, a full disk is told by vfs.IsNoSpace.
// Nothing was published then, and bytes behind the published size are cut off by Unwrite or by the next Append.
func (s *Segment) Append(v batch.View) (pos int64, err error) {
	pos = s.w.end
	if err := s.admit(v, s.next.Load(), pos+int64(len(v))); err != nil {
		return 0, err
	}
	kept, err := s.keepInMemory(pos+int64(len(v)), v)
	if err == nil && !kept {
		err = s.write(v, pos)
	}
	if err != nil {
		return 0, err
	}
	s.track(pos, v, int64(len(v)))
	s.publish(pos + int64(len(v)))
	if !kept {
		s.fill(pos)
	}
	return pos, nil
}

// write puts b at pos, the end of the segment.
func (s *Segment) write(b []byte, pos int64) error {
	if err := s.ready(pos + int64(len(b))); err != nil {
		return err
	}
	if n, err := s.w.f.WriteAt(b, pos); err != nil || n != len(b) {
		return s.unwritten(pos, err)
	}
	return nil
}

// admit refuses what no caller may write: a batch that would break the order of offsets or the limits of the formats.
func (s *Segment) admit(v batch.View, next, end int64) error {
	check.That(!s.sealed.Load(), "segment: append to a sealed segment")
	check.AtMost(batch.HeaderLen, int64(len(v)), "segment: batch length")
	check.AtMost(next, v.BaseOffset(), "I4: base offset below the next one")
	check.AtMost(0, int64(v.LastOffsetDelta()), "segment: last offset delta")
	if v.LastOffset()-s.id.Base > math.MaxInt32 || end > max(s.o.Size, s.w.limit) {
		return fmt.Errorf("%w: last offset %d, end %d", errLimit, v.LastOffset(), end)
	}
	return nil
}

func (s *Segment) publish(end int64) {
	s.w.end = end
	s.size.Store(end)
}

// Exact says whether the next writes leave blocks they do not need to others. Owner.
func (s *Segment) Exact(on bool) { s.w.exact = on }

// ready writes what is buffered, cuts off what a failed write left and reserves blocks up to end at least.
func (s *Segment) ready(end int64) error {
	if err := s.empty(); err != nil {
		return err
	}
	if s.w.torn {
		if err := s.Unwrite(); err != nil {
			return err
		}
	}
	return s.reserveFor(end)
}

// reserveFor reserves blocks up to end at least, if the segment is large enough for that.
func (s *Segment) reserveFor(end int64) error {
	from := int64(reserveFrom)
	if s.w.buffer { // which takes reserved blocks, also in a small segment
		from = min(from, s.w.limit/reserveShare)
	}
	if end <= max(s.w.reserved, s.w.unreserved) || end < from || s.w.exact {
		return nil
	}
	return s.reserve(end)
}

// reserve takes the next step of blocks, but only a share of the free space: the rest belongs to other partitions.
// Where there is no room for a step the writes decide, which may need less.
func (s *Segment) reserve(end int64) error {
	step := s.w.step
	if _, free, err := s.o.FS.Free(s.dir); err == nil { // otherwise Allocate finds out
		step = min(step, free/reserveShare)
	}
	if step < reserveMin {
		s.w.unreserved = end + reserveMin
		return nil
	}
	to := min(max(s.w.end+step, end), max(s.o.Size, end))
	s.tail.writing.Lock() // a file takes one change at a time
	err := s.w.f.Allocate(to)
	s.tail.writing.Unlock()
	if err == nil {
		s.w.reserved, s.w.step = to, min(2*step, reserveMax)
		s.w.firm = s.o.Buffers != nil && vfs.Reserved(s.o.FS, s.dir, s.w.f)
		return nil
	}
	if vfs.IsNoSpace(err) {
		if err := s.empty(); err != nil { // buffered bytes are about to lose their blocks
			return err
		}
		// ext4 keeps the blocks it found before it failed. Setting the length releases those past it.
		length := max(s.w.end, s.w.filled)
		s.w.reserved, s.w.step, s.w.unreserved = length, reserveMin, end+reserveMin
		err = s.w.f.Truncate(length)
	}
	if err != nil {
		return fmt.Errorf("segment: reserve %s to %d: %w", s.path(LogSuffix), to, err)
	}
	return nil
}

func (s *Segment) unwritten(pos int64, err error) error {
	s.w.torn = true
	if err == nil {
		err = io.ErrShortWrite
	}
	return fmt.Errorf("segment: write %s at %d: %w", s.path(LogSuffix), pos, err)
}

// Unwrite cuts the file back to the published size after a failed write. Owner. Reserved blocks go with the tail.
func (s *Segment) Unwrite() error {
	if s.tail.lacks(s.w.end) {
		return nil // nothing was written behind buffered bytes, and they keep their blocks
	}
	if err := s.w.f.Truncate(s.w.end); err != nil {
		return fmt.Errorf("segment: cut %s to %d: %w", s.path(LogSuffix), s.w.end, err)
	}
	s.tail.padded.Store(0)
	s.w.torn, s.w.filled, s.w.reserved, s.w.step = false, s.w.end, s.w.end, reserveMin
	return nil
}
