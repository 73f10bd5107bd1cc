package segment

import (
	"math"
	"sync"
	"sync/atomic"

	"sekali/internal/base/chunks"
	"sekali/internal/vfs"
)

// A write call costs several times as much as copying a small batch, and a new page of the page cache more than copying
// a large one. So an active segment may keep its end in memory, and write it later in one piece (writeout.go). Those
// bytes count as published. Readers get them from memory, and whatever flushes or cuts the file writes them first.
//
// The file has every byte below the start of the memory, and the memory every byte from there to the segment's end.
// Only bytes whose blocks are reserved are kept so: a full disk must not reject a batch that was acknowledged.

const (
	// A write is due when so many bytes wait for it, or 1/dueShare of small Buffers.
	dueMax   = 256 << 10
	dueShare = 256

	// closeMax is the most that a segment keeps for its readers.
	closeMax = 4 << 20

	// A reader is remembered until the segment has grown by so many due writes.
	readerWrites = 16
)

// Buffers is the memory in which active segments keep their ends.
type Buffers struct {
	pool *chunks.Pool
	due  int64
}

// NewBuffers returns Buffers that hold at most size bytes. They take that memory as it is needed.
func NewBuffers(size int) *Buffers {
	return &Buffers{pool: chunks.NewPool(size), due: int64(min(size/dueShare, dueMax))}
}

// Trim frees the memory that no segment has used since the last call.
func (p *Buffers) Trim() { p.pool.Trim() }

// Bytes returns how much memory is taken from the system.
func (p *Buffers) Bytes() int {
	_, taken := p.pool.Usage()
	return taken
}

// share is how much one segment may keep for its readers. A quarter of the memory is left to new appends.
func (p *Buffers) share() int64 {
	return int64(min(p.pool.Size()/4*3/max(p.pool.Spans(), 1), closeMax))
}

// buffered is the end of a segment in memory.
type buffered struct {
	span     chunks.Span
	filed    atomic.Int64 // the end of the last write from the span
	keepFrom atomic.Int64 // by KeepFrom
	busy     atomic.Bool  // WriteBehind or Sync has written since the last WriteIdle
	direct   atomic.Bool  // the file takes direct writes
	spare    atomic.Bool  // by Spare
	bypassed atomic.Int64 // the end of the last direct write: pages below it may have to come from the disk
	padded   atomic.Int64 // the end of that write's zeros, until the owner has noted it

	// A read moves one of these beyond the segment's end, and counts until the end gets there.
	closeUntil atomic.Int64 // a reader is within the share that the memory keeps
	farUntil   atomic.Int64 // a reader is further behind

	writing sync.Mutex  // held over a write, during which appends and reads go on
	loan    chunks.Loan // of that write
	failed  error       // under writing: no more is written
}

// unwritten returns the bytes that only the memory has.
func (t *buffered) unwritten() (from, to int64) {
	start, end := t.span.Range()
	return min(max(start, t.filed.Load()), end), end
}

// lacks reports whether the file lacks some bytes below end.
func (t *buffered) lacks(end int64) bool {
	from, to := t.unwritten()
	return from < min(to, end)
}

// rewind forgets the positions of an empty span, before the segment is cut.
func (t *buffered) rewind() {
	t.writing.Lock()
	defer t.writing.Unlock()
	for _, pos := range []*atomic.Int64{&t.filed, &t.keepFrom, &t.bypassed, &t.closeUntil, &t.farUntil} {
		pos.Store(0)
	}
}

// Buffer says whether the next appends may stay in memory. Owner.
func (s *Segment) Buffer(on bool) {
	s.w.buffer = on && s.o.Buffers != nil
	if s.w.buffer {
		s.probeDirect()
	}
}

// Spare says whether consumers read the next appends from another replica, as a rule. Owner.
func (s *Segment) Spare(on bool) { s.tail.spare.Store(on) }

// probeDirect finds out, once, whether the file takes direct writes. Owner.
func (s *Segment) probeDirect() {
	if !s.w.probed && s.w.f != nil {
		s.w.probed = true
		s.tail.direct.Store(vfs.TakesDirect(plain(s.w.f)))
	}
}

// keepInMemory adds an append that ends at end to the memory, if it may stay there. Owner.
func (s *Segment) keepInMemory(end int64, b []byte) (kept bool, err error) {
	w := &s.w
	if !w.buffer || w.torn || w.exact {
		return false, nil
	}
	if w.firm { // otherwise a write comes first, and finds out whether blocks can be reserved
		if err := s.reserveFor(end); err != nil {
			return false, err
		}
	}
	if !w.firm || end > w.reserved {
		return false, nil
	}

	pool := s.o.Buffers.pool
	if s.tail.span.Append(pool, w.end, b) {
		return true, nil
	}

	// The pool is used up. Writing this segment's bytes frees their memory for a second try.
	if err := s.WriteBuffered(); err != nil {
		return false, err
	}
	return s.tail.span.Append(pool, w.end, b), nil
}

// KeepFrom says that the bytes from pos on are yet to be committed, and so may soon be read. They stay in memory when
// they are written. Owner.
func (s *Segment) KeepFrom(pos int64) {
	s.tail.keepFrom.Store(pos)
	s.shed()
}

// shed frees the memory of written bytes that nobody is expected to read. It keeps the block in which the file ends,
// since the next direct write repeats it.
func (s *Segment) shed() {
	t := &s.tail
	from, end := t.unwritten()
	if end == 0 {
		return
	}

	keep := min(from, t.keepFrom.Load(), end-1)
	if end < t.closeUntil.Load() {
		keep = min(keep, end-s.o.Buffers.share())
	}
	t.span.DropBelow(keep)
}

// noteRead records that a reader asks for the bytes from pos on.
func (s *Segment) noteRead(pos int64) {
	if s.o.Buffers == nil || s.sealed.Load() {
		return
	}

	end := s.size.Load()
	until := end + readerWrites*s.o.Buffers.due
	if pos >= s.Buffered() || end-pos <= s.o.Buffers.share() {
		s.tail.closeUntil.Store(until)
	} else {
		s.tail.farUntil.Store(until)
	}
}

// Buffered returns the position from which on the published bytes are in memory, or math.MaxInt64 if none are. A byte
// that has left the memory never returns to it. Any goroutine.
func (s *Segment) Buffered() int64 {
	if start, end := s.tail.span.Range(); end > 0 {
		return start
	}
	return math.MaxInt64
}
