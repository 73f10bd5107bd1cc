package segment

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path"
	"sync"
	"syscall"
	"testing"

	"sekali/internal/base/chunks"
	"sekali/internal/vfs"
)

// writing is a segment on its way to direct writes: they begin at 1 KiB, and the memory has the file's last block.
type writing struct {
	*Segment
	t      *testing.T
	mem    *vfs.Mem
	fs     *vfs.Injector
	g      *maker
	direct *vfs.Active
	unread bool // no reader follows the appends
}

func newWriting(t *testing.T, kind string) *writing {
	w := &writing{t: t, mem: newMem(t)}
	w.mem.SetKind(kind)
	w.fs = vfs.Inject(w.mem)
	w.direct = w.fs.Add(vfs.Rule{Op: "writedirect"})
	w.Segment, w.g = buffering(t, w.fs, NewBuffers(1<<20))
	w.add(2 * blockLen)
	ok(t, w.WriteBehind())
	return w
}

func (w *writing) add(size int) {
	w.g.add(w.t, w.Segment, w.g.batch(1, size))
	if !w.unread {
		_, err := w.ReadAt([]byte{0}, w.Size()-1)
		ok(w.t, err)
	}
}

// filed checks that the file has all batches, and nothing but zeros behind them.
func (w *writing) filed() {
	w.t.Helper()
	rest, found := bytes.CutPrefix(logFile(w.t, w.mem, 0), w.g.bytes())
	if !found || len(bytes.Trim(rest, "\x00")) > 0 {
		w.t.Fatal("the file differs from the batches")
	}
}

// lent reads as a fetch does: from the mapping, and then from memory.
func lent(s *Segment, from, to int64) ([]byte, error) {
	var loan chunks.Loan
	defer loan.Return()
	filed, err := s.Bytes(from, s.Lend(&loan, from, to))
	return bytes.Join(append([][]byte{filed}, loan.Pieces...), nil), err
}

func TestWhichWritesAreDirect(t *testing.T) {
	for name, c := range map[string]struct {
		kind   string
		size   int
		write  func(*Segment) error
		direct int
	}{
		"a large one behind":       {"mem", 5000, (*Segment).WriteBehind, 1},
		"a large one for a flush":  {"mem", 5000, (*Segment).Sync, 1},
		"a small one":              {"mem", 100, (*Segment).Sync, 0},
		"one that the owner makes": {"mem", 5000, (*Segment).WriteBuffered, 0},
		"the file system refuses":  {"tmpfs", 5000, (*Segment).Sync, 0},
	} {
		w := newWriting(t, c.kind)
		w.add(c.size)
		ok(t, c.write(w.Segment))
		if got := int(w.direct.Hits()); got != c.direct {
			t.Errorf("%s: %d direct writes", name, got)
		}
		w.filed()

		ok(t, w.Seal())
		if !bytes.Equal(logFile(t, w.mem, 0), w.g.bytes()) {
			t.Errorf("%s: the sealed file is not exactly its batches", name)
		}
		w.Retire(false)
	}
}

func TestRefusedDirectWriteGoesThroughTheCache(t *testing.T) {
	w := newWriting(t, "mem")
	defer w.Retire(false)
	w.fs.Add(vfs.Rule{Op: "writedirect", Err: errors.ErrUnsupported})
	w.add(5000)
	ok(t, w.Sync())
	w.filed()
}

func TestFailedDirectWriteIsFinal(t *testing.T) {
	w := newWriting(t, "mem")
	defer w.Retire(false)
	w.fs.Add(vfs.Rule{Op: "writedirect", Nth: 1, Err: syscall.EIO, Short: 100})
	w.add(5000)

	for _, err := range []error{w.WriteBehind(), w.Sync(), w.WriteBuffered(), w.Seal()} {
		if !errors.Is(err, syscall.EIO) || w.Synced() != 0 {
			t.Fatalf("%v, and %d bytes count as flushed", err, w.Synced())
		}
	}
}

// A file that is longer than SizeMax counts as damaged, and no size has to be a whole number of blocks.
func TestDirectWriteStaysWithinTheSegmentSize(t *testing.T) {
	mem, g := newMem(t), newMaker(1, 0)
	o := options(mem)
	o.Size, o.Buffers = 32*blockLen-1, NewBuffers(1<<20)
	s := created(t, testDir, 0, o)
	defer s.Retire(false)
	s.Buffer(true)

	for s.Size() < o.Size-blockLen/2 {
		g.add(t, s, g.batch(1, blockLen/3))
		s.noteRead(s.Size() - 1)
		ok(t, s.Sync())
	}
	if s.tail.bypassed.Load() == 0 {
		t.Fatal("no write was direct")
	}
	if size := int64(len(logFile(t, mem, 0))); size > o.Size {
		t.Errorf("the file has %d bytes, and the segment may have %d", size, o.Size)
	}
}

func TestReadBeyondBufferedEndIsEOF(t *testing.T) {
	w := newWriting(t, "mem")
	defer w.Retire(false)
	w.add(100)

	for beyond, want := range map[int64]int{-1: 1, 0: 0, 1: 0, chunks.Len: 0} {
		n, err := w.ReadAt(make([]byte, 2), w.Size()+beyond)
		if n != want || !errors.Is(err, io.EOF) {
			t.Errorf("%d bytes beyond the end: read %d: %v", beyond, n, err)
		}
	}
}

func TestRetiredSegmentWritesNothing(t *testing.T) {
	w := newWriting(t, "mem")
	w.add(5000)
	w.TryPin()
	defer w.Unpin()
	w.Retire(false)

	if err := w.WriteBehind(); !errors.Is(err, os.ErrClosed) || unwrittenBytes(t, w.mem, w.Segment) == 0 {
		t.Errorf("the write returned %v", err)
	}
}

func TestMemoryStaysForCloseReadersAlone(t *testing.T) {
	w := newWriting(t, "mem")
	defer w.Retire(false)
	reads := w.fs.Add(vfs.Rule{Op: "readat"})
	commit := func() (from int64) {
		from = w.Size()
		w.add(3 * chunks.Len)
		ok(t, w.Sync())
		w.KeepFrom(w.Size())
		return from
	}
	w.unread = true
	commit() // the reader is forgotten after these two
	commit()
	before := w.direct.Hits()
	if from := commit(); w.Buffered() <= from || w.direct.Hits() != before {
		t.Fatal("without a reader, written bytes stay in memory or pass the page cache")
	}

	_, err := w.ReadAt([]byte{0}, w.Size()-1)
	ok(t, err)
	from := commit()
	got := make([]byte, w.Size()-from)
	_, err = w.ReadAt(got, from)
	if err != nil || !bytes.HasSuffix(w.g.bytes(), got) || reads.Hits() != 0 || w.direct.Hits() != before+1 {
		t.Fatalf("%v after %d reads of the file and %d direct writes", err, reads.Hits(), w.direct.Hits())
	}

	w.unread = false
	for w.Size() <= w.o.Buffers.share() {
		commit()
	}
	_, err = w.ReadAt([]byte{0}, 0)
	ok(t, err)
	before = w.direct.Hits()
	commit()
	if w.direct.Hits() != before {
		t.Error("a reader far behind will have to read from the disk")
	}
}

func TestIdleSegmentFreesItsMemory(t *testing.T) {
	w := newWriting(t, "mem")
	defer w.Retire(false)
	w.add(100)

	for _, idle := range []bool{false, true} {
		ok(t, w.WriteIdle())
		if used, _ := w.o.Buffers.pool.Usage(); (used == 0) != idle {
			t.Fatalf("idle %v: %d bytes are in use", idle, used)
		}
	}
	w.filed()
}

func TestTruncationLeavesLentBytesAlone(t *testing.T) {
	w := newWriting(t, "mem")
	defer w.Retire(false)
	from, offset := w.Size(), w.g.next
	w.add(5000)
	ok(t, w.WriteBehind())
	var loan chunks.Loan
	defer loan.Return()
	w.Lend(&loan, from, w.Size())
	want := w.g.bytes()[from:]

	ok(t, w.TruncateTo(offset))
	w.g.list, w.g.next = w.g.list[:len(w.g.list)-1], offset
	for range 3 {
		w.add(1000)
	}
	ok(t, w.Sync())
	w.filed()
	if !bytes.Equal(bytes.Join(loan.Pieces, nil), want) {
		t.Error("lent bytes have changed")
	}
}

// On the machine's file system, one reader maps each shared block as soon as it is written, and one follows as a fetch
// does, while a writer and the appends go on.
func TestReadersBesideDirectWrites(t *testing.T) {
	o, g, dir := options(vfs.OS()), newMaker(1, 0), t.TempDir()
	o.Size, o.Buffers = 16<<20, NewBuffers(1<<20)
	s := created(t, dir, 0, o)
	defer s.Retire(false)
	for range 600 {
		g.any()
	}
	want := g.bytes()

	var readers sync.WaitGroup
	steps := [2]chan int64{make(chan int64), make(chan int64)}
	for i, read := range []func(from, to int64) ([]byte, error){
		func(from, to int64) ([]byte, error) { return lent(s, from, to) },
		func(from, to int64) ([]byte, error) {
			if err := s.WriteBehind(); err != nil {
				return nil, err
			}
			return s.Bytes(from, to)
		},
	} {
		readers.Go(func() {
			from := int64(0)
			for to := range steps[i] {
				if got, err := read(from, to); err != nil || !bytes.Equal(got, want[from:to]) {
					t.Errorf("reader %d: bytes %d to %d are wrong: %v", i, from, to, err)
				}
				from = to
			}
		})
	}

	s.Buffer(true)
	for i, m := range g.list {
		if _, err := s.Append(m.v); err != nil {
			t.Error(err)
			break
		}
		if i%4 == 0 {
			s.KeepFrom(s.Size())
			steps[0] <- s.Size()
			steps[1] <- s.Size()
		}
	}
	close(steps[0])
	close(steps[1])
	readers.Wait()

	direct := s.tail.direct.Load() && s.w.firm
	ok(t, s.Seal())
	if !bytes.Equal(readFile(t, o.FS, path.Join(dir, Name(0, LogSuffix))), want) {
		t.Error("the file differs from the batches")
	}
	if direct && s.tail.bypassed.Load() == 0 {
		t.Error("no write was direct")
	}
}
