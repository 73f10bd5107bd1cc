package recycle

import (
	"cmp"
	"errors"
	"io"
	"os"
	"sync"

	"github.com/cespare/xxhash/v2"

	"sekali/internal/vfs"
)

// zerosMin is how many zeros follow an append at the least: a batch's base offset and length. If the trailer is lost, a
// scan ends there.
const zerosMin = 12

var (
	zeros        [blockLen + zerosMin]byte // never written to
	errNotAppend = errors.New("a recycled file takes only appends")
)

// File is a recycled file that is open for appends. It keeps the contract of vfs.File, except that it takes writes only
// at its end. Readers stay below that end.
type File struct {
	vfs.File
	fs      vfs.FS
	name    string
	trailer int64  // its position
	release func() // is called when the file holds no old bytes any more, or is closed

	flushing sync.Mutex // held over a flush or a cut; before mu
	failed   error      // of a flush, which is final (I15); under flushing

	mu     sync.Mutex
	stage  stage
	open   entry // of the appends since the last flush began; its to is the file's length
	slot   int64 // of open
	sum    xxhash.Digest
	zeroed int64 // zeros lie between the length and here
	pieces [][]byte
	sector [slotLen]byte
}

type stage uint8

const (
	recycled stage = iota
	cutting        // a cut has begun: the trailer may be gone, and the length is final
	ordinary
	fenced // its log has failed, and Settle has the file
)

// WriteAt implements vfs.File.
func (f *File) WriteAt(p []byte, off int64) (int, error) { return f.WritevAt([][]byte{p}, off) }

// WritevAt implements vfs.File. It writes zeros up to the end of a block, or the system would first read the block's
// old bytes from the disk.
func (f *File) WritevAt(bufs [][]byte, off int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pieces = append(f.pieces[:0], bufs...)
	defer func() { clear(f.pieces) }()
	if f.stage == ordinary {
		return f.File.WritevAt(f.pieces, off)
	}

	if end := off + int64(length(bufs)); end+zerosMin > f.zeroed {
		f.pieces = append(f.pieces, zeros[:padded(end)-end])
	}
	err := f.append(bufs, off, func() error {
		if n, err := f.File.WritevAt(f.pieces, off); n < length(f.pieces) || err != nil {
			return cmp.Or(err, io.ErrShortWrite)
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return length(bufs), nil
}

func length(bufs [][]byte) (n int) {
	for _, b := range bufs {
		n += len(b)
	}
	return n
}

// padded is where the zeros end that follow an append up to end.
func padded(end int64) int64 { return (end + zerosMin + blockLen - 1) &^ (blockLen - 1) }

// append runs write, which puts bufs at off, and then extends the trailer's open entry by them; under mu.
func (f *File) append(bufs [][]byte, off int64, write func() error) error {
	// Copies are changed, so that a failed append leaves the entry and its sum as they were.
	next, sum := f.open, f.sum
	for _, b := range bufs {
		n, _ := sum.Write(b) // it never fails
		next.to += int64(n)
	}
	next.sum = sum.Sum64()
	if f.stage != recycled || off != f.open.to || padded(next.to) > f.trailer {
		return &os.PathError{Op: "write", Path: f.name, Err: errNotAppend}
	}

	err := write()
	if err == nil {
		if err = f.record(&next); err != nil {
			_ = f.record(&f.open) // what is left of the entry may not vouch for the earlier appends
		}
	}
	if err != nil {
		f.zeroed = 0
		return err
	}

	f.open, f.sum = next, sum
	f.zeroed = padded(next.to)
	return nil
}

// record writes the open entry; under mu.
func (f *File) record(e *entry) error {
	e.encode(&f.sector)
	return write(f.File, f.sector[:sectorLen+entryLen], f.trailer+f.slot*slotLen)
}

func write(f io.WriterAt, b []byte, off int64) error {
	if n, err := f.WriteAt(b, off); n < len(b) || err != nil {
		return cmp.Or(err, io.ErrShortWrite)
	}
	return nil
}

// Datasync implements vfs.File. Appends go on meanwhile, under the next entry.
func (f *File) Datasync() error {
	f.flushing.Lock()
	defer f.flushing.Unlock()

	// Close the entry of the appends that this flush covers. Later ones go to the next slot, and so cannot tear it.
	f.mu.Lock()
	size := f.open.to
	if f.stage == recycled && f.failed == nil && f.open.from < size {
		f.open.from, f.slot = size, (f.slot+1)%slots
		f.sum.ResetWithSeed(f.open.key)
		f.open.sum = f.sum.Sum64()
	}
	f.mu.Unlock()

	if err := f.flush(); err != nil {
		return err
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stage == recycled && f.open.flushed < size {
		// From now on, damage to these bytes cannot pass for a torn write.
		f.open.flushed = size
		f.failed = f.record(&f.open)
	}
	return f.failed
}

// flush remembers a failure, of which the system tells only the first caller; under flushing.
func (f *File) flush() error {
	if f.failed == nil {
		f.failed = f.File.Datasync()
	}
	return f.failed
}

// Size implements vfs.File.
func (f *File) Size() (int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stage == ordinary {
		return f.File.Size()
	}
	return f.open.to, nil
}

// Allocate implements vfs.File. A recycled file has all its blocks.
func (f *File) Allocate(size int64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stage == ordinary {
		return f.File.Allocate(size)
	}
	return nil
}

// Truncate implements vfs.File. Any length but the present one makes the file an ordinary one.
func (f *File) Truncate(size int64) error {
	f.mu.Lock()
	plain, end := f.stage == ordinary, f.open.to
	f.mu.Unlock()
	if !plain && size == end {
		return nil // what a failed write has left behind the length is as invisible as the old bytes
	}

	if err := f.Finish(); err != nil {
		return err
	}
	return f.File.Truncate(size)
}

// Finish flushes the file and cuts off the old bytes and the trailer, durably. It is an ordinary file afterwards. After
// an error it takes no more appends, and the call may be repeated.
func (f *File) Finish() error {
	f.flushing.Lock()
	defer f.flushing.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stage == ordinary {
		return nil
	}
	if f.stage == fenced {
		return &os.PathError{Op: "truncate", Path: f.name, Err: os.ErrClosed}
	}

	f.stage = cutting
	if err := cut(f.fs, f.name, f.open.to, f.flush, f.File.Truncate); f.failed != nil {
		// Without its cause, or a flush that met a full disk would pass for an error that goes away.
		return errors.New("the flush of a recycled file has failed: " + f.failed.Error())
	} else if err != nil {
		return err
	}

	f.stage = ordinary
	f.release()
	return nil
}

// fence returns when no call changes the file any more, unless it is an ordinary one.
func (f *File) fence() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stage != ordinary {
		f.stage = fenced
	}
}

// Close implements vfs.File. It writes nothing: a file that is not finished is left to Settle.
func (f *File) Close() error {
	f.release()
	return f.File.Close()
}
