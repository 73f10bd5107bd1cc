package recycle

import (
	"errors"
	"io"
	"os"
	"runtime"
	"slices"
	"sync"

	"sekali/internal/vfs"
)

const (
	directMin    = 64 << 10 // fewer bytes go through the page cache
	directLen    = 1 << 20  // of one write
	directWrites = 8        // at a time
)

// AppendDirect is WritevAt past the page cache, and reports whether it has written. Under a heavy load, most of the
// time of an ordinary write goes into new pages. If it returns false the caller uses WritevAt, which reports any fault.
//
// A direct write covers whole blocks. It repeats the bytes of the block that the file ends in, as the write-back of a
// page does. The kernel drops those blocks from the cache, and no other write overlaps this one, so a mapping shows no
// stale page. Where the file system refuses direct writes, the same bytes go through the cache.
func (f *File) AppendDirect(bufs [][]byte, off int64) bool {
	if length(bufs) < directMin {
		return false
	}
	memory := f.memory.take()
	if memory == nil {
		return false
	}
	defer f.memory.put(memory)
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.append(bufs, off, func() error {
		direct, err := f.fs.OpenFile(f.name, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		vfs.BypassCache(direct)
		return errors.Join(f.writeBlocks(direct, memory, bufs, off), direct.Close())
	}) == nil
}

// writeBlocks writes an append through aligned memory; under mu.
func (f *File) writeBlocks(to io.WriterAt, memory []byte, bufs [][]byte, off int64) error {
	pos := off &^ (blockLen - 1)
	n := int(off - pos)
	if f.lastEnd == off {
		copy(memory, f.last)
	} else if _, err := f.ReadAt(memory[:n], pos); err != nil {
		return err
	}
	room := len(memory) - blockLen // the rest is for zeros
	for _, b := range bufs {
		for len(b) > 0 {
			if n == room {
				if err := write(to, memory[:n], pos); err != nil {
					return err
				}
				pos, n = pos+int64(n), 0
			}
			copied := copy(memory[n:room], b)
			n, b = n+copied, b[copied:]
		}
	}
	end := int(padded(int64(n)))
	clear(memory[n:end])
	if err := write(to, memory[:end], pos); err != nil {
		return err
	}
	f.lastEnd, f.last = pos+int64(n), append(f.last[:0], memory[n&^(blockLen-1):n]...)
	return nil
}

// directMemory is contiguous, since a device takes a direct write as a list of pieces and a short list is faster.
type directMemory struct {
	mu   sync.Mutex
	idle [][]byte
	used bool   // since the last Trim
	free func() // nil while there is none
}

// take returns nil if all of it is in use.
func (m *directMemory) take() (b []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.used = true; m.free == nil {
		all, free := vfs.Contiguous(directWrites * directLen)
		cleanup := runtime.AddCleanup(m, func(free func()) { free() }, free)
		m.idle, m.free = slices.Collect(slices.Chunk(all, directLen)), func() { cleanup.Stop(); free() }
	}
	if len(m.idle) == 0 {
		return nil
	}
	b, m.idle = m.idle[len(m.idle)-1], m.idle[:len(m.idle)-1]
	return b
}

func (m *directMemory) put(b []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.idle = append(m.idle, b)
}

// Trim frees the memory for direct writes if there was none since the last call.
func (p *Pool) Trim() {
	if p == nil {
		return
	}
	m := &p.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.used && len(m.idle) == directWrites {
		m.free()
		m.idle, m.free = nil, nil
	}
	m.used = false
}
