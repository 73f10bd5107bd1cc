package segment

import (
	"errors"
	"math"
	"syscall"

	"sekali/batch"
)

// Verify makes sure that the batches in [from, to), both borders, are what was written: each part of a segment that was
// there when it was opened is read once, with pread, before anything of it may leave. It returns the end of what is
// sound from from on: to, or the position of the first damage. If from itself is damaged the error is a *DamageError.
// Any other error means that nothing could be read, and the next call tries again. Only while pinned, without a lock
// that Options.Fault needs; where everything is verified it costs one atomic load.
func (s *Segment) Verify(from, to int64) (end int64, err error) {
	d := s.doubts.Load()
	if d == nil || from >= d.end {
		return to, nil
	}
	for region := from / regionLen; region*regionLen < min(to, d.end); region++ {
		if !d.verified(region) {
			if err := s.verify(d, region, false); err != nil {
				return from, err
			}
		}
	}
	switch e := d.from(from); {
	case e == nil:
		return to, nil
	case e.Pos <= from:
		return from, e
	default:
		return min(to, e.Pos), nil
	}
}

// VerifyNext verifies one more piece of what Verify would have to read, the first there is, and returns about how many
// bytes it read; 0: nothing is left. Damage is no error, it is told to Options.Fault. It reads from the disk, but for
// pages that are dirty or mapped. Only while pinned.
func (s *Segment) VerifyNext() (n int64, err error) {
	d := s.doubts.Load()
	if d == nil || d.left.Load() == 0 {
		return 0, nil
	}
	for region := int64(0); region*regionLen < d.end; region++ {
		if !d.verified(region) {
			return min(regionLen, d.end-region*regionLen), s.verify(d, region, true)
		}
	}
	return 0, nil
}

// verify reads one region and notes what is damaged in it. What Options.Fault may be told of happens without a lock.
func (s *Segment) verify(d *doubts, region int64, uncached bool) error {
	found, err := s.inspect(d, region, uncached)
	if d.left.Load() == 0 && d.bad.Load() == nil {
		s.doubts.CompareAndSwap(d, nil)
	}
	if found != nil {
		s.fault("checksum", found)
	}
	return err
}

// inspect is verify without a report: it returns the first damage that was not known.
func (s *Segment) inspect(d *doubts, region int64, uncached bool) (*DamageError, error) {
	x, err := s.finder()
	if err != nil {
		return nil, err
	}
	h, err := s.openBelow(d.end, false)
	if err != nil {
		return nil, err
	}
	if from := region * regionLen; uncached && from < s.synced.Load() {
		_ = h.f.Uncache(from, 2*regionLen) // twice the region holds the largest folio; what stays is verified as it is
	}
	buf := s.buffer(min(scanLen, max(int(d.end), batch.HeaderLen)))
	v := verifier{d: d, x: x, path: s.pathNow(), base: s.id.Base, r: readerWith(buf, h.f, s.id.Base, d.end)}
	v.r.Holes = d.known.Holes
	found := v.region(region)
	if s.o.Pool != nil {
		s.o.Pool.Put(buf)
	}
	return found, v.failed
}

func (s *Segment) buffer(n int) []byte {
	if s.o.Pool == nil {
		return make([]byte, n)
	}
	return s.o.Pool.Get(n)
}

// verifier reads one region of a segment under doubts.mu.
type verifier struct {
	d    *doubts
	x    finder
	path string
	base int64
	r    *Reader

	failed error // that of a read which says nothing about the bytes: no descriptor was left, say
	first  int64 // base offset of the batch read last
	before batch.View
	head   [batch.HeaderLen]byte // of before
}

// region verifies the batches that begin in a region, and returns the first damage found if it was not known. It begins
// at an indexed batch, for only there the offset is told by something else than the batch; it ends behind the region.
func (v *verifier) region(region int64) (found *DamageError) {
	v.d.mu.Lock()
	defer v.d.mu.Unlock()
	if v.d.verified(region) {
		return nil
	}
	v.begin(region * regionLen)
	for end := min((region+1)*regionLen, v.d.end); v.r.Pos < end; {
		at, next := v.r.Pos, v.r.Next
		if e := v.d.at(at); e != nil {
			v.jump(e)
			continue
		}
		err := v.batch()
		if err == nil && v.first > next && v.following() < v.r.Next {
			err = ErrBase // no hole: the next batch knows better
		}
		if err != nil {
			e := &DamageError{Path: v.path, Pos: at, First: next, Err: err}
			v.resume(e)
			if v.failed != nil {
				return found
			}
			v.d.add(e)
			if found == nil {
				found = e
			}
		}
	}
	if v.failed == nil {
		v.d.settle(region)
	}
	return found
}

// begin moves to the last indexed batch at or below pos that is sound, or to the start of the file.
func (v *verifier) begin(pos int64) {
	for i := v.x.SearchPos(pos); i >= 0; i-- {
		if _, at := v.x.Ref(i); v.d.at(at) != nil {
			v.jump(v.d.at(at))
			return
		}
		if v.indexed(i) {
			return
		}
	}
	v.move(0, v.base)
}

func (v *verifier) move(pos, next int64) { v.r.Pos, v.r.Next, v.before = pos, next, nil }

func (v *verifier) jump(e *DamageError) { v.move(e.To, e.Next) }

// whole moves to pos and tells whether a sound batch lies there, of any offset. If so the next one is read behind it.
func (v *verifier) whole(pos int64) bool {
	if pos >= v.d.end {
		return false
	}
	v.move(pos, v.base)
	holes := v.r.Holes
	v.r.Holes = math.MaxInt64
	err := v.batch()
	v.r.Holes = holes
	return err == nil
}

// indexed is whole for the batch that index entry i names, and tells whether both agree on the offset.
func (v *verifier) indexed(i int) bool {
	offset, pos := v.x.Ref(i)
	return v.whole(pos) && v.r.Next == offset+1
}

// batch verifies the batch at the reader's position and moves behind it.
func (v *verifier) batch() error {
	v.r.Epoch = math.MinInt32
	h, err := v.r.Skip()
	if err != nil {
		if !isReason(err) && !errors.Is(err, syscall.EIO) {
			v.failed = err
		}
		return err
	}
	if !v.epochFits(h) {
		return ErrEpoch
	}
	v.first = h.BaseOffset()
	v.before = v.head[:]
	copy(v.before, h)
	return nil
}

// epochFits holds the leader epoch of a batch against what the log knows. That may come from a file without a
// checksum, so the batch is right after all if a neighbour differs in the same way, and none agrees with the log.
func (v *verifier) epochFits(h batch.View) bool {
	if v.d.known.Epoch == nil {
		return true
	}
	want := v.d.known.Epoch(h.BaseOffset())
	if want < 0 || h.LeaderEpoch() == want {
		return true
	}
	own, seconded := h.LeaderEpoch(), false
	for _, other := range []batch.View{v.before, v.peek()} {
		if other == nil || v.d.known.Epoch(other.BaseOffset()) != want {
			continue
		}
		if other.LeaderEpoch() == want {
			return false
		}
		seconded = seconded || other.LeaderEpoch() == own
	}
	return seconded
}

// peek is the header behind the batch read last, as it stands there; nil: there is none.
func (v *verifier) peek() batch.View {
	if v.r.size-v.r.Pos < batch.HeaderLen {
		return nil
	}
	b, err := v.r.bytes(v.r.Pos, batch.HeaderLen)
	if err != nil {
		return nil
	}
	return b
}

// following is the offset behind the batch read last, as the next one tells it.
func (v *verifier) following() int64 {
	if h := v.peek(); h != nil {
		return h.BaseOffset()
	}
	return v.d.next
}

// resume ends the damage e at the next batch that is sound and whose offset something else vouches for, and goes on
// behind it: right behind the damaged one if that can be, else an indexed one.
func (v *verifier) resume(e *DamageError) {
	if v.follows(e) {
		e.Next = v.first
		return
	}
	i := v.x.SearchPos(e.Pos) + 1
	if len(v.d.all()) >= damagesMax {
		i = v.x.Len()
	}
	for ; i < v.x.Len(); i++ {
		if _, at := v.x.Ref(i); at > e.Pos && v.indexed(i) && v.first >= e.First {
			e.To, e.Next = at, v.first
			return
		}
	}
	e.To, e.Next = v.d.end, v.d.next
	v.jump(e)
}

// follows tells whether a sound batch lies where the header of the damaged one says, with the offset that must follow.
func (v *verifier) follows(e *DamageError) bool {
	if v.d.end-e.Pos < batch.HeaderLen {
		return false
	}
	b, err := v.r.bytes(e.Pos, batch.HeaderLen)
	if err != nil {
		return false
	}
	h := batch.View(b)
	n, records, base := length(h), int64(h.LastOffsetDelta())+1, h.BaseOffset()
	if n < batch.HeaderLen || records < 1 || !v.whole(e.Pos+n) {
		return false
	}
	e.To = e.Pos + n
	return v.first == e.First+records || base <= v.d.known.Holes && v.first == base+records
}

// damage returns err as a *DamageError, nil if it is none.
func damage(err error) *DamageError {
	if err == nil {
		return nil
	}
	e, _ := errors.AsType[*DamageError](err)
	return e
}

// Sound reports whether the batches that begin in [from, to) pass their checks now, as far as they are not known to be
// damaged. from is a border. It notes nothing. Only while pinned.
func (s *Segment) Sound(from, to int64) bool {
	to, err := s.Verify(from, to)
	if err != nil {
		return true
	}
	buf := s.buffer(int(min(scanLen, max(to-from, windowLen))))
	r := readerWith(buf, s, s.id.Base, s.size.Load())
	r.Pos, r.Holes, r.Epoch = from, math.MaxInt64, math.MinInt32
	for err == nil && r.Pos < to {
		_, err = r.Skip()
	}
	if s.o.Pool != nil {
		s.o.Pool.Put(buf)
	}
	return err == nil
}
