package segment

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"sekali/batch"
	"sekali/internal/base/buf"
)

// sealedFiles makes a sealed segment of dense batches and returns its directory and what lies in it.
func sealedFiles(t *testing.T, g *maker, o Options, fill func(s *Segment)) {
	t.Helper()
	s := created(t, testDir, g.next, o)
	fill(s)
	ok(t, s.Seal())
	ok(t, s.Sync())
	s.Retire(false)
}

// known is what a log would say of the batches of g.
func (g *maker) known(holes bool) Known {
	below := int64(0)
	if holes {
		below = g.next
	}
	return Known{Holes: below, Epoch: func(offset int64) int32 {
		for i := range g.list {
			if m := &g.list[i]; offset >= m.first && offset <= m.last() {
				return m.v.LeaderEpoch()
			}
		}
		return -1
	}}
}

// doubted opens the sealed segment at base as a start does; nil: the damage was found while it was opened.
func doubted(t *testing.T, g *maker, base int64, o Options, holes bool) *Segment {
	t.Helper()
	s, err := OpenSealed(testDir, ID{base}, o)
	if err != nil {
		if _, index := errors.AsType[*IndexError](err); !index && !isCorrupt(err) {
			t.Fatal(err)
		}
		return nil
	}
	s.Doubt(g.known(holes))
	return s
}

// serve reads every batch by its first and by its last offset, as a reader does, and returns how many were refused.
// What is served must be what was written.
func serve(t *testing.T, g *maker, s *Segment, what string) (refused int) {
	t.Helper()
	if !s.TryPin() {
		t.Fatal("retired")
	}
	defer s.Unpin()
	for i := range g.list {
		m := &g.list[i]
		for _, offset := range []int64{m.first, m.last()} {
			pos, err := s.Find(offset)
			to := m.pos + int64(len(m.v))
			if err == nil {
				if pos != m.pos {
					t.Fatalf("%s: offset %d found at %d, it lies at %d", what, offset, pos, m.pos)
				}
				var end int64
				if end, err = s.Verify(pos, to); err == nil && end != to {
					t.Fatalf("%s: half of the batch at %d is sound", what, pos)
				}
			}
			if err == nil {
				b, err := s.Bytes(pos, to)
				ok(t, err)
				if !bytes.Equal(b, m.v) {
					t.Fatalf("%s: the batch at %d is served with other bytes", what, pos)
				}
				continue
			}
			if damage(err) == nil {
				t.Fatalf("%s: offset %d: %v", what, offset, err)
			}
			refused++
		}
	}
	return refused
}

// TestFlippedBitsAreNotServed: wherever a bit of a sealed log is flipped between two starts, no batch leaves that is
// not byte for byte the one that was written, the batch that holds the bit is refused, at most one beside it is, and it
// is told once.
func TestFlippedBitsAreNotServed(t *testing.T) {
	var told []error
	mem := newMem(t)
	o := options(mem)
	o.Pool, o.Cache, o.IndexEvery = buf.New(1<<20), newCache(t), 600
	o.Fault = func(_ string, err error) { told = append(told, err) }
	g := newMaker(7, 100)
	sealedFiles(t, g, o, func(s *Segment) { g.fill(t, s, 8) })
	name := testDir + "/" + Name(100, LogSuffix)
	whole := readFile(t, mem, name)
	var places []int // every byte of a header, and some of the records
	for _, m := range g.list {
		for at := 0; at < len(m.v); at++ {
			if at < batch.HeaderLen || at%89 == 0 {
				places = append(places, int(m.pos)+at)
			}
		}
	}
	opened := 0
	for i, at := range places {
		raw := bytes.Clone(whole)
		raw[at] ^= 1 << (i % 8)
		writeFile(t, mem, testDir, Name(100, LogSuffix), raw)
		for _, holes := range []bool{false, true} {
			s := doubted(t, g, 100, o, holes)
			if s == nil {
				continue
			}
			opened++
			told = nil
			refused := serve(t, g, s, fmt.Sprintf("bit %d of byte %d flipped", i%8, at))
			told = slices.DeleteFunc(told, func(err error) bool { return damage(err) == nil })
			if refused == 0 || refused > 4 || len(told) != 1 {
				t.Fatalf("bit %d of byte %d: %d reads refused, told %v", i%8, at, refused, told)
			}
			s.Retire(false)
		}
	}
	if opened < len(places)*3/2 {
		t.Fatalf("only %d damaged segments could be opened", opened)
	}
}

// TestVerifyTogether: readers and a scrub verify several regions at once; when all is verified nothing is left to look
// at.
func TestVerifyTogether(t *testing.T) {
	mem := newMem(t)
	o := Options{Size: 8 << 20, FS: mem, Cache: newCache(t), Pool: buf.New(8 << 20)}
	g := newMaker(3, 0)
	sealedFiles(t, g, o, func(s *Segment) {
		for range 60 {
			g.add(t, s, g.batch(3, 20<<10))
		}
	})
	s := doubted(t, g, 0, o, false)
	if left, _ := s.Unverified(); left != s.Size() {
		t.Fatalf("%d bytes of %d are unverified", left, s.Size())
	}
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() { serve(t, g, s, "whole") })
	}
	wg.Go(func() {
		for n := int64(1); n > 0 && s.TryPin(); s.Unpin() {
			var err error
			if n, err = s.VerifyNext(); err != nil {
				t.Error(err)
			}
		}
	})
	wg.Wait()
	if left, damaged := s.Unverified(); left != 0 || damaged != 0 || s.doubts.Load() != nil {
		t.Fatalf("%d bytes are unverified, %d damaged", left, damaged)
	}
	s.Retire(false)
}

// TestZeroedBatch: where a batch does not even tell its length, reading goes on at the next indexed one.
func TestZeroedBatch(t *testing.T) {
	mem := newMem(t)
	o := options(mem)
	o.IndexEvery = 600
	g := newMaker(5, 0)
	sealedFiles(t, g, o, func(s *Segment) { g.fill(t, s, 20) })
	raw := readFile(t, mem, testDir+"/"+Name(0, LogSuffix))
	bad := g.list[9]
	clear(raw[bad.pos : bad.pos+int64(len(bad.v))])
	writeFile(t, mem, testDir, Name(0, LogSuffix), raw)
	s := doubted(t, g, 0, o, false)
	refused := serve(t, g, s, "zeros")
	if _, damaged := s.Unverified(); refused < 2 || refused > 12 || damaged < int64(len(bad.v)) {
		t.Fatalf("%d reads refused, %d bytes damaged", refused, damaged)
	}
	s.Retire(false)
}

// TestDamageInAnyOrder: what is refused does not depend on the order in which the regions were read, also where damage
// reaches from one into the next.
func TestDamageInAnyOrder(t *testing.T) {
	mem := newMem(t)
	o := Options{Size: 8 << 20, FS: mem, IndexEvery: 100_000}
	g := newMaker(9, 0)
	sealedFiles(t, g, o, func(s *Segment) {
		for range 70 {
			g.add(t, s, g.batch(1, 50_000))
		}
	})
	raw := readFile(t, mem, testDir+"/"+Name(0, LogSuffix))
	for i := range g.list {
		if at := g.list[i].pos; at/regionLen != (at+200_000)/regionLen || at/regionLen != max(0, at-200_000)/regionLen {
			clear(raw[at : at+40]) // around every border
		}
	}
	writeFile(t, mem, testDir, Name(0, LogSuffix), raw)
	want := -1
	for _, order := range [][]int64{{0, 1, 2, 3}, {3, 2, 1, 0}, {2, 0, 3, 1}} {
		s := doubted(t, g, 0, o, false)
		s.TryPin()
		for _, region := range order {
			_, err := s.Verify(region*regionLen, region*regionLen+1)
			if err != nil && damage(err) == nil {
				t.Fatal(err)
			}
		}
		s.Unpin()
		refused := serve(t, g, s, fmt.Sprint(order))
		if _, damaged := s.Unverified(); refused < 12 || refused > 100 || damaged > int64(len(raw)) ||
			want >= 0 && refused != want {
			t.Fatalf("order %v: %d reads refused, %d bytes damaged; before %d", order, refused, damaged, want)
		}
		want = refused
		s.Retire(false)
	}
}

// TestTruncatedIsNotDoubted: what is written in place of what was cut was never on the disk before.
func TestTruncatedIsNotDoubted(t *testing.T) {
	o, g := options(newMem(t)), newMaker(3, 0)
	s := created(t, testDir, 0, o)
	g.fill(t, s, 10)
	ok(t, s.Sync())
	ok(t, s.FlushIndex())
	s.Retire(false)
	s, _ = recovered(t, testDir, 0, o, Scan{From: g.next, Mark: g.next, Last: true})
	defer s.Retire(false)
	g.next, g.list = g.list[5].first, g.list[:5]
	ok(t, s.TruncateTo(g.next))
	g.fill(t, s, 10)
	s.Doubt(g.known(false))
	if n := serve(t, g, s, "written after a cut"); n > 0 {
		t.Errorf("%d refused", n)
	}
}

func TestTruncationKeepsTheDamageBeforeIt(t *testing.T) {
	o, g := options(newMem(t)), newMaker(3, 0)
	s := created(t, testDir, 0, o)
	defer s.Retire(false)
	g.fill(t, s, 10)
	s.DoubtAll(Known{Keep: true})
	first := DamageError{To: int64(len(g.list[0].v)), Next: g.list[1].first}
	size := s.size.Load()
	s.doubts.Load().add(&first)
	s.doubts.Load().add(&DamageError{Pos: size - int64(len(g.list[9].v)), To: size, First: g.list[9].first, Next: g.next})
	ok(t, s.TruncateTo(g.list[5].first))
	if left := s.Damage(); len(left) != 1 || *left[0] != first {
		t.Fatalf("%d stretches are listed, want the first alone", len(left))
	}
}
