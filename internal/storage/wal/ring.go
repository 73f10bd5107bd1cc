package wal

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path"
	"slices"
	"sync"

	"sekali/internal/vfs"
)

// ErrFull says that the ring takes no round now.
var ErrFull = errors.New("wal: the ring is full")

// Zeros go ahead in steps between these, so that few flushes of the first lap change its metadata. Behind a
// round above growRoundMax the zeros would cost more than that saves. A round waits for its step, so steps are short.
const (
	growRoundMax = 128 << 10

	growMin = 64 << 10
	growMax = 1 << 20
)

// Ring is the writer of a ring. Append and Close are for one goroutine at a time; the other methods for any.
type Ring struct {
	fs  vfs.FS
	dir string

	f      vfs.File // nil: it takes no rounds
	buf    roundBuffer
	zeros  []byte
	filled int64  // the blocks before it are written
	sealed uint64 // the number in the last seal

	writing sync.Mutex // held over a write of the control file; before mu

	mu         sync.Mutex
	c          Control        // as it is on disk; replaced, never changed
	next       uint64         // rounds below this number have ended
	head, tail int64          // in bytes since the ring was made
	last       map[Key]uint64 // the latest round of each partition that has entries that count
	failed     bool
	wiping     wiping
}

// Mark is a point between two rounds.
type Mark struct {
	seq uint64
	pos int64
}

// Create makes a ring of size bytes with its blocks reserved. The directory must hold no ring that counts (Discard).
func Create(fs vfs.FS, dir string, size int64, salt Salt) (*Ring, error) {
	size &^= BlockBytes - 1
	if size < SizeMin || size > SizeMax {
		return nil, fmt.Errorf("wal: a ring of %d bytes; it must have from %d to %d", size, SizeMin, int64(SizeMax))
	}

	name := path.Join(dir, RingFile)
	f, err := fs.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return nil, fmt.Errorf("wal: %w", err)
	}

	c := Control{Size: size, Salt: salt, Tail: 1, Labelled: true}
	r := &Ring{fs: fs, dir: dir, f: f, c: c, next: 1, last: map[Key]uint64{}}
	if err = f.Allocate(size); err == nil {
		err = c.writeLabel(f)
	}
	if err == nil {
		err = f.Datasync()
	}
	if err == nil {
		err = fs.SyncDir(dir) // or a crash could leave the control file without its ring
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("wal: %w", err), f.Close(), fs.Remove(name))
	}

	if err := r.c.write(fs, dir); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	vfs.BypassCache(f)
	return r, nil
}

// Append writes the first n entries as one round and flushes it; n is as many as a round holds. The error is ErrFull
// if nothing was written. After any other error the entries may or may not be replayed, and the ring stays full for
// good: a flush that failed is never repeated (I15).
func (r *Ring) Append(entries []Entry) (n int, err error) {
	length, most := int64(headerLen), r.roundMax()
	for ; n < len(entries) && length+entryLen+int64(len(entries[n].Data)) <= most; n++ {
		length += entryLen + int64(len(entries[n].Data))
	}
	length = padded(length)

	c, at, ok := r.reserve(entries[:n], length)
	if !ok {
		return 0, ErrFull
	}
	err = r.write(&c, at, length, entries[:n])

	r.mu.Lock()
	defer r.mu.Unlock()
	r.next, r.head = at.seq+1, at.pos+length
	r.failed = err != nil
	if err != nil {
		return 0, fmt.Errorf("wal: %w", err)
	}
	return n, nil
}

// Fitting returns how many of count entries, from the first on, one round holds.
func (r *Ring) Fitting(count int, dataLen func(i int) int64) (n int) {
	for rest := r.roundMax() - headerLen; n < count; n++ {
		rest -= entryLen + dataLen(n)
		if rest < 0 {
			break
		}
	}
	return n
}

func (r *Ring) roundMax() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return min(RoundBytesMax, r.c.Size/2&^(BlockBytes-1))
}

// reserve finds the place of a round, and counts its entries before any byte of them can reach the disk.
func (r *Ring) reserve(entries []Entry, length int64) (c Control, at Mark, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.f == nil || r.failed || len(entries) == 0 {
		return c, at, false
	}

	at = Mark{r.next, r.head}

	// A round is written in one piece. If it does not fit before the end of the file, it begins the next lap.
	if rest := r.c.Size - at.pos%r.c.Size; rest < length {
		at.pos += rest
	}
	if at.pos+length-r.tail > r.c.Size {
		return c, at, false
	}

	for i := range entries {
		r.last[entries[i].Key] = at.seq
	}
	return r.c, at, true
}

func (r *Ring) write(c *Control, at Mark, length int64, entries []Entry) error {
	if err := r.wipeSkipped(at, c.Size); err != nil {
		return err
	}

	pos, zeros := at.pos%c.Size, int64(0)

	// A round that reaches unwritten blocks also writes zeros ahead, which spares the next flushes a change of metadata.
	if end := pos + length; end > r.filled {
		if length <= growRoundMax {
			zeros = min(max(end, growMin), growMax, c.Size-end)
		}
		r.filled = end + zeros
	}

	err := r.buf.use(at.seq, length, func(b []byte) error {
		encodeRound(b, c.Salt, at.seq, entries)
		_, err := r.f.WriteAt(b, pos)
		return err
	})
	if err != nil {
		return err
	}

	if zeros > 0 {
		if err := r.writeZeros(pos+length, zeros); err != nil {
			return err
		}
	}
	return r.f.Datasync()
}

func (r *Ring) writeZeros(pos, n int64) error {
	if r.zeros == nil {
		r.zeros = vfs.Aligned(growMin)
	}
	var pieces [][]byte
	for ; n > 0; n -= growMin {
		pieces = append(pieces, r.zeros[:min(n, growMin)])
	}
	_, err := r.f.WritevAt(pieces, pos)
	return err
}

// Usage is the state of a ring.
type Usage struct {
	Size, Used int64 // bytes
	Partitions int   // that have entries that count
	Open       bool  // it takes rounds, room permitting
}

// Usage returns the state of the ring.
func (r *Ring) Usage() Usage {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Usage{r.c.Size, r.head - r.tail, len(r.last), r.f != nil && !r.failed}
}

// Head returns the point behind the rounds that have ended, and the partitions that have entries, sorted.
func (r *Ring) Head() (Mark, []Key) {
	r.mu.Lock()
	m, keys := Mark{r.next, r.head}, slices.Collect(maps.Keys(r.last))
	r.mu.Unlock()
	slices.SortFunc(keys, compareKeys)
	return m, keys
}

// Holds returns the point behind the rounds that have ended, and whether a partition has entries.
func (r *Ring) Holds(k Key) (Mark, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Mark{r.next, r.head}, r.last[k] > 0
}

// Advance durably moves the tail to m and frees the room before it. The caller has flushed the segment files of all
// entries before m.
func (r *Ring) Advance(m Mark) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	c := r.control()
	if m.seq <= c.Tail {
		return nil
	}

	r.buf.shrink(m.seq)
	c.Tail = m.seq
	maps.DeleteFunc(c.Voids, func(_ Key, below uint64) bool { return below <= m.seq })
	if err := c.write(r.fs, r.dir); err != nil {
		return err
	}

	// Rounds get the room only now. Until the new tail is durable, a replay would still look for the old rounds there.
	r.mu.Lock()
	defer r.mu.Unlock()
	r.c, r.tail = c, m.pos
	maps.DeleteFunc(r.last, func(_ Key, seq uint64) bool { return seq < m.seq })
	return nil
}

// Void durably withdraws the entries before m of some partitions, so that no replay writes them. The caller has
// flushed their segment files, or durably removed them. After an error either state may be on disk.
func (r *Ring) Void(m Mark, keys ...Key) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	c, changed := r.control(), false
	for _, k := range keys {
		if _, holds := r.Holds(k); holds && m.seq > max(c.Tail, c.Voids[k]) {
			c.Voids[k], changed = m.seq, true
		}
	}
	if !changed {
		return nil
	}

	if err := c.write(r.fs, r.dir); err != nil {
		return err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.c = c
	for _, k := range keys {
		if r.last[k] < m.seq {
			delete(r.last, k)
		}
	}
	return nil
}

// control returns a copy that the caller may change.
func (r *Ring) control() Control {
	r.mu.Lock()
	c := r.c
	r.mu.Unlock()
	voids := make(map[Key]uint64, len(c.Voids))
	maps.Copy(voids, c.Voids)
	c.Voids = voids
	return c
}

// Reader reads the rounds before m. Advance and Void must not run while it is used.
func (r *Ring) Reader(m Mark) *Reader {
	return &Reader{fs: r.fs, dir: r.dir, Control: r.control(), until: m.seq}
}

// Close ends the rounds and leaves the files as they are. Advance and Void still work.
func (r *Ring) Close() error {
	r.mu.Lock()
	f := r.f
	r.f = nil
	r.mu.Unlock()

	r.buf.shrink(math.MaxUint64)
	if f == nil {
		return nil
	}
	return f.Close()
}
