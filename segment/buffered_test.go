package segment

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"syscall"
	"testing"

	"sekali/internal/base/chunks"
	"sekali/internal/vfs"
)

const smallPool = 4 * chunks.Len

// buffering returns a segment whose blocks are reserved, so that its next appends stay in memory.
func buffering(t *testing.T, fs vfs.FS, pool *Buffers) (*Segment, *maker) {
	o, g := options(fs), newMaker(1, 0)
	o.Buffers = pool
	s := created(t, testDir, 0, o)
	s.Buffer(true)
	g.add(t, s, g.batch(1, reserveFrom))
	return s, g
}

func unwrittenBytes(t *testing.T, fs vfs.FS, s *Segment) int64 {
	return s.Size() - int64(len(logFile(t, fs, 0)))
}

func TestBufferedAppendsShareWrites(t *testing.T) {
	for _, c := range []struct{ pool, writes int }{{1 << 20, 0}, {2 * chunks.Len, 12}, {0, 200}} {
		fs := vfs.Inject(newMem(t))
		s, g := buffering(t, fs, NewBuffers(c.pool))
		single, gathered := fs.Add(vfs.Rule{Op: "writeat"}), fs.Add(vfs.Rule{Op: "writevat"})
		for range 200 {
			g.add(t, s, g.batch(1, 1000))
			if n := unwrittenBytes(t, fs, s); n > int64(c.pool) {
				t.Fatalf("%+v: %d bytes are in memory", c, n)
			}
		}
		if got := single.Hits() + gathered.Hits(); int(got) != c.writes {
			t.Errorf("%+v: %d writes", c, got)
		}
		if !bytes.Equal(content(t, s), g.bytes()) {
			t.Errorf("%+v: wrong content", c)
		}
		s.Retire(false)
	}
}

func TestWhatWritesBufferedAppends(t *testing.T) {
	appendOf := func(size int) func(*Segment, *maker) error {
		return func(s *Segment, g *maker) error { _, err := s.Append(g.batch(1, size)); return err }
	}
	for name, use := range map[string]func(*Segment, *maker) error{
		"Bytes":       func(s *Segment, _ *maker) error { _, err := s.Bytes(0, s.Size()); return err },
		"StartWrite":  func(s *Segment, _ *maker) error { return s.StartWrite(0, s.Size()) },
		"WriteBehind": func(s *Segment, _ *maker) error { return s.WriteBehind() },
		"Sync":        func(s *Segment, _ *maker) error { return s.Sync() },
		"Seal":        func(s *Segment, _ *maker) error { return s.Seal() },
		"TruncateTo": func(s *Segment, g *maker) error {
			g.list = g.list[:len(g.list)-1]
			return s.TruncateTo(g.list[len(g.list)-1].last() + 1)
		},
		"one beyond the memory": appendOf(smallPool),
		"an unbuffered one":     func(s *Segment, g *maker) error { s.Buffer(false); return appendOf(1)(s, g) },
		"one on a full disk":    func(s *Segment, g *maker) error { s.Exact(true); return appendOf(1)(s, g) },
	} {
		fs := newMem(t)
		s, g := buffering(t, fs, NewBuffers(smallPool))
		s.o.Buffers.due = dueMax // no write is large
		g.fill(t, s, 5)
		if unwrittenBytes(t, fs, s) == 0 {
			t.Fatal("nothing is buffered")
		}
		if err := use(s, g); err != nil || !bytes.Equal(logFile(t, fs, 0), g.bytes()) {
			t.Errorf("%s: %v; the file lacks %d bytes", name, err, unwrittenBytes(t, fs, s))
		}
		s.Retire(false)
	}
}

func TestReadersLeaveAppendsInMemory(t *testing.T) {
	fs := newMem(t)
	s, g := buffering(t, fs, NewBuffers(1<<20))
	defer s.Retire(false)
	g.fill(t, s, 40)
	want, unwritten := g.bytes(), unwrittenBytes(t, fs, s)

	for _, m := range g.list {
		from := g.r.Int64N(s.Size())
		to := from + g.r.Int64N(s.Size()-from+1)
		read, peeked := make([]byte, to-from), make([]byte, to-from)
		_, readErr := s.ReadAt(read, from)
		joined, lendErr := lent(s, from, to)
		pos, findErr := s.Find(m.first)
		ok(t, errors.Join(readErr, lendErr, findErr, s.Peek(peeked, from)))

		for _, got := range [][]byte{read, peeked, joined} {
			if !bytes.Equal(got, want[from:to]) || pos != m.pos {
				t.Fatalf("bytes %d to %d are wrong, or the batch at %d is found at %d", from, to, m.pos, pos)
			}
		}
	}
	if unwritten == 0 || unwrittenBytes(t, fs, s) != unwritten {
		t.Errorf("%d bytes were buffered, and %d are", unwritten, unwrittenBytes(t, fs, s))
	}
}

func TestOnlyReservedBytesAreBuffered(t *testing.T) {
	copying, full := newMem(t), vfs.Inject(newMem(t), vfs.Rule{Op: "allocate", Err: syscall.ENOSPC})
	copying.SetKind("btrfs")
	for name, fs := range map[string]vfs.FS{"copy on write": copying, "no room": full} {
		s, g := buffering(t, fs, NewBuffers(1<<20))
		if g.fill(t, s, 5); unwrittenBytes(t, fs, s) != 0 {
			t.Errorf("%s: appends are buffered", name)
		}
		s.Retire(false)
	}
}

// The batches before the failed one may have been acknowledged: they stay, and the next write has them.
func TestFailedWriteOfBufferedAppends(t *testing.T) {
	for _, cause := range []error{syscall.ENOSPC, io.ErrShortWrite} {
		fs := vfs.Inject(newMem(t))
		s, g := buffering(t, fs, NewBuffers(smallPool))
		g.fill(t, s, 5)
		size, large := s.Size(), g.batch(1, smallPool)
		fault := fs.Add(vfs.Rule{Op: "writevat", Err: cause, Short: 100})
		if _, err := s.Append(large); !errors.Is(err, cause) || s.Size() != size {
			t.Fatalf("%v: the append returned %v, and the size went from %d to %d", cause, err, size, s.Size())
		}
		ok(t, s.Unwrite())
		if err := s.Sync(); !errors.Is(err, cause) || s.Synced() != 0 {
			t.Fatalf("%v: the flush returned %v for %d bytes", cause, err, s.Synced())
		}
		fault.Remove()
		if g.add(t, s, large); !bytes.Equal(logFile(t, fs, 0), g.bytes()) {
			t.Errorf("%v: wrong content", cause)
		}
		s.Retire(false)
	}
}

func TestRetiredSegmentReturnsItsBuffers(t *testing.T) {
	pool := NewBuffers(chunks.Len)
	for range 2 {
		fs := newMem(t)
		s, g := buffering(t, fs, pool)
		if g.add(t, s, g.batch(1, 10)); unwrittenBytes(t, fs, s) == 0 {
			t.Error("nothing is buffered")
		}
		s.Retire(false)
	}
}

func TestReadersBesideBufferedAppends(t *testing.T) {
	o, g := options(vfs.OS()), newMaker(1, 0)
	o.Size, o.Buffers = 16<<20, NewBuffers(smallPool)
	s := created(t, t.TempDir(), 0, o)
	defer s.Retire(false)
	s.Buffer(true)
	for range 3000 {
		g.any()
	}
	want := g.bytes()
	var readers sync.WaitGroup
	defer readers.Wait()
	for range 2 {
		readers.Go(func() {
			for from := int64(0); from < int64(len(want)) && !t.Failed(); {
				to := s.Size()
				if got, err := s.Bytes(from, to); err != nil || !bytes.Equal(got, want[from:to]) {
					t.Errorf("bytes %d to %d are wrong: %v", from, to, err)
				}
				from = to
			}
		})
	}
	for _, m := range g.list {
		_, err := s.Append(m.v)
		ok(t, err)
	}
}
