package chunks

import (
	"slices"
	"sync"
	"sync/atomic"

	"sekali/internal/check"
)

// Span is consecutive bytes of a file, named by their positions in it. It grows at its end and shrinks at its start,
// and a byte in it never changes. One goroutine at a time appends; any may do the rest. The zero Span is empty.
type Span struct {
	holds atomic.Bool // it is not empty; spares the readers of an empty one the lock

	mu         sync.RWMutex
	start, end int64
	chunks     []*chunk // the first has start
}

// Range returns the positions that the span holds: [start, end), or 0 and 0.
func (s *Span) Range() (start, end int64) {
	if !s.holds.Load() {
		return 0, 0
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.start, s.end
}

// Append copies pieces that belong at pos, which is the span's end unless that is empty. If the pool lacks room for
// all of them, it changes nothing and returns false.
func (s *Span) Append(p *Pool, pos int64, pieces ...[]byte) (ok bool) {
	end := pos
	for _, b := range pieces {
		end += int64(len(b))
	}
	if end == pos {
		return true
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	start, empty := s.start, len(s.chunks) == 0
	if empty {
		start = pos
	}
	check.That(empty || pos == s.end, "chunks: an append leaves a gap")

	// Take the chunks that the span needs for [start, end) and does not have yet.
	if more := int((end-1)/Len-start/Len) + 1 - len(s.chunks); more > 0 {
		s.chunks, ok = p.take(s.chunks, more)
		if !ok {
			return false
		}
	}
	s.start, s.end = start, end
	if empty {
		p.spans.Add(1)
		s.holds.Store(true)
	}

	for _, b := range pieces {
		for len(b) > 0 {
			n := copy(s.chunkAt(pos).b[pos%Len:], b)
			b, pos = b[n:], pos+int64(n)
		}
	}
	return true
}

func (s *Span) chunkAt(pos int64) *chunk { return s.chunks[pos/Len-s.start/Len] }

// split returns where the span's part of [from, to) begins, or to if it has none; under mu.
func (s *Span) split(from, to int64) int64 {
	if len(s.chunks) == 0 || to <= s.start {
		return to
	}
	check.AtMost(to, s.end, "chunks: a read passes the end")
	return max(from, s.start)
}

// Copy fills what the span has of p, which stands for the bytes from pos on. It returns the part of p before that.
func (s *Span) Copy(p []byte, pos int64) (earlier []byte) {
	if !s.holds.Load() {
		return p
	}
	s.mu.RLock()
	defer s.mu.RUnlock()

	end := pos + int64(len(p))
	split := s.split(pos, end)
	for at := split; at < end; {
		at += int64(copy(p[at-pos:], s.chunkAt(at).b[at%Len:]))
	}
	return p[:split-pos]
}

// Lend adds what the span has of [from, to) to a loan. It returns where that begins, or to if it has nothing.
func (s *Span) Lend(l *Loan, from, to int64) (split int64) {
	if !s.holds.Load() {
		return to
	}
	s.mu.RLock()
	defer s.mu.RUnlock()

	split = s.split(from, to)
	for at := split; at < to; {
		c := s.chunkAt(at)
		c.users.Add(1)
		n := min(Len-at%Len, to-at)
		l.chunks = append(l.chunks, c)
		l.Pieces = append(l.Pieces, c.b[at%Len:][:n:n])
		at += n
	}
	return split
}

// DropBelow gives up the chunks that have no byte at or above pos.
func (s *Span) DropBelow(pos int64) {
	if !s.holds.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	switch passed := int(pos/Len - s.start/Len); {
	case len(s.chunks) == 0: // another goroutine has emptied it since holds was read
	case pos >= s.end:
		s.chunks[0].pool.spans.Add(-1)
		release(s.chunks)
		s.chunks = s.chunks[:0]
		s.start, s.end = 0, 0
		s.holds.Store(false)
	case passed > 0:
		release(s.chunks[:passed])
		s.chunks = slices.Delete(s.chunks, 0, passed)
		s.start = pos / Len * Len
	}
}

// Loan keeps bytes in place, whatever their spans drop. It belongs to one goroutine. The zero Loan is empty.
type Loan struct {
	// Pieces are the bytes in the order in which they were lent. They are valid until Return, and must not be changed.
	Pieces [][]byte
	chunks []*chunk
}

// Return ends the loan, which can then be used again.
func (l *Loan) Return() {
	release(l.chunks)
	clear(l.Pieces)
	l.Pieces, l.chunks = l.Pieces[:0], l.chunks[:0]
}
