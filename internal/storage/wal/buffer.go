package wal

import (
	"sync"

	"sekali/internal/vfs"
)

// smallRoundMax is the largest round that is encoded on the heap.
const smallRoundMax = 256 << 10

// roundBuffer is the memory in which rounds are encoded. That of large rounds is held only while the ring has one.
type roundBuffer struct {
	small []byte

	mu       sync.Mutex // held while large is in use
	large    []byte
	free     func() // of large
	largeSeq uint64 // the last round that used it
}

// use calls fn with n bytes that suit a direct write, for the round with this number. One call at a time.
func (m *roundBuffer) use(seq uint64, n int64, fn func(b []byte) error) error {
	if n <= smallRoundMax {
		if int64(len(m.small)) < n {
			m.small = vfs.Aligned(int(n + growMin))
		}
		return fn(m.small[:n])
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if m.large == nil {
		m.large, m.free = vfs.Contiguous(RoundBytesMax)
	}
	m.largeSeq = seq
	return fn(m.large[:n])
}

// shrink frees the memory of large rounds if there was none from this number on. It does not wait for a write: the
// next checkpoint comes back for that round.
func (m *roundBuffer) shrink(tail uint64) {
	if !m.mu.TryLock() {
		return
	}
	defer m.mu.Unlock()
	if m.large != nil && m.largeSeq < tail {
		m.free()
		m.large, m.free = nil, nil
	}
}
