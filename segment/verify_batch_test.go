package segment

import (
	"bytes"
	"testing"

	"sekali/batch"
)

// smallAndLarge seals a segment in which only some batches have an index entry.
func smallAndLarge(t *testing.T, o Options) *maker {
	g := newMaker(7, 100)
	sealedFiles(t, g, o, func(s *Segment) {
		for _, size := range []int{10, 10, 400, 400, 10, 10, 400, 10} {
			g.add(t, s, g.batch(3, size))
		}
	})
	return g
}

func TestSoundHeaderFindsEveryOffsetAndVerifiesNoRegion(t *testing.T) {
	o := options(newMem(t))
	o.Cache, o.IndexEvery = newCache(t), 600
	g := smallAndLarge(t, o)
	s := doubted(t, g, 100, o, false)
	defer s.Retire(false)

	for _, m := range g.list {
		for offset := m.first; offset <= m.last(); offset++ {
			if h := s.SoundHeader(offset); !bytes.Equal(h, m.v[:batch.HeaderLen]) {
				t.Errorf("offset %d has the header %x", offset, h)
			}
		}
	}
	if unverified, _ := s.Unverified(); unverified != s.Size() {
		t.Errorf("%d of %d bytes are unverified", unverified, s.Size())
	}
}

func TestSoundHeaderVouchesForNoDamagedBatch(t *testing.T) {
	mem := newMem(t)
	o := options(mem)
	o.Cache, o.IndexEvery, o.Fault = newCache(t), 600, func(string, error) {}
	g := smallAndLarge(t, o)
	whole := readFile(t, mem, testDir+"/"+Name(100, LogSuffix))

	for _, m := range g.list {
		for at := range batch.HeaderLen + 10 {
			raw := bytes.Clone(whole)
			raw[int(m.pos)+at] ^= 1
			writeFile(t, mem, testDir, Name(100, LogSuffix), raw)

			s := doubted(t, g, 100, o, false)
			if s == nil {
				continue
			}
			if s.SoundHeader(m.first+1) != nil {
				t.Errorf("the batch at %d passes with a bit flipped in byte %d", m.pos, at)
			}
			s.Retire(false)
		}
	}
}
