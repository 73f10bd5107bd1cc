package segment

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestPeekLeavesBulkAppendsInMemory(t *testing.T) {
	t.Parallel()
	fs, pool, r := newMem(t), NewBuffers(1<<20), rand.New(rand.NewPCG(1, 2))
	s, g := buffering(t, fs, pool)
	defer s.Retire(false)
	most := int64(0)
	for range 30 {
		if s.Buffer(true); r.IntN(4) > 0 {
			s.BufferBulk()
		}
		g.add(t, s, g.batch(1, r.IntN(2*bufferedBatchMax)))
		pool.Trim()
		want, unwritten := g.bytes(), unwrittenBytes(t, fs, s)
		for range 10 {
			pos := r.IntN(len(want))
			got := make([]byte, 1+r.IntN(len(want)-pos))
			if err := s.Peek(got, int64(pos)); err != nil || !bytes.HasPrefix(want[pos:], got) {
				t.Fatalf("wrong %d bytes at %d: %v", len(got), pos, err)
			}
		}
		if most = max(most, unwritten); unwrittenBytes(t, fs, s) != unwritten {
			t.Fatal("Peek has written the buffer")
		}
	}
	if most <= bufferedMax || most > bulkFactor*bufferedMax {
		t.Errorf("up to %d bytes were buffered", most)
	}
}

func TestBulkMemoryEndsWithItsUse(t *testing.T) {
	t.Parallel()
	fs, pool := newMem(t), NewBuffers(1<<20)
	s, g := buffering(t, fs, pool)
	defer s.Retire(false)
	for range 2 {
		s.BufferBulk()
		if g.add(t, s, g.batch(1, bufferedBatchMax)); !pool.bulk.made {
			t.Fatal("the memory is not used")
		}
		if err := s.WriteBuffered(); err != nil {
			t.Fatal(err)
		}
		if pool.Trim(); pool.bulk.made {
			t.Fatal("the memory is kept")
		}
	}
	if !bytes.Equal(content(t, s), g.bytes()) {
		t.Fatal("wrong content")
	}
	s.Buffer(true)
	s.BufferBulk()
	if g.add(t, s, g.batch(1, bufferedBatchMax)); pool.bulk.made {
		t.Error("a segment that a reader follows uses the memory")
	}
}
