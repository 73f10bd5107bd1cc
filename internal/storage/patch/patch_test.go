package patch

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"sekali/batch"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
	"sekali/segment"
)

var logName = segment.Name(0, segment.LogSuffix)

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func record(offset int64, epoch int32, attrs batch.Attrs, value string) []byte {
	b := batch.Builder{BaseTime: 1}
	b.Add(batch.Record{Value: []byte(value)})
	v := b.Done(attrs, 7, 0, int32(offset))
	v.Stamp(offset, epoch)
	return v
}

// run is one batch for each epoch, from offset 0.
func run(word string, epochs ...int32) (all []byte) {
	for i, epoch := range epochs {
		all = append(all, record(int64(i), epoch, 0, fmt.Sprint(word, i))...)
	}
	return all
}

func copyOf(t testing.TB, log []byte, high int64) *Files {
	c := &Files{FS: vfs.NewMem(), Dir: "/", High: high}
	ok(t, vfs.WriteFileAtomic(c.FS, c.Dir, logName, log))
	return c
}

func survey(t testing.TB, c *Files) []*Gap {
	gaps, err := c.Survey(&segment.CorruptError{Path: logName})
	ok(t, err)
	return gaps
}

// healed takes what fits from another copy, a batch at a time, and returns the file.
func healed(t testing.TB, c, from *Files, forked bool) []byte {
	for _, g := range survey(t, c) {
		for !g.Closed() {
			p, err := from.Read(g.First, g.Next, 1)
			ok(t, err)
			data, _, err := c.Fit(g, p, forked)
			if ok(t, err); data == nil {
				break
			}
			ok(t, c.Write(g, data))
		}
	}
	b, err := vfs.ReadFile(c.FS, "/"+logName)
	ok(t, err)
	return b
}

func TestEveryFlippedBitIsHealedAndNeverServed(t *testing.T) {
	good := run("a", 4, 4, 4, 4)
	size, source := len(good)/4, copyOf(t, good, 4)
	for bit := 8 * size; bit < 8*3*size; bit++ {
		bad := slices.Clone(good)
		bad[bit/8] ^= 1 << (bit % 8)
		c := copyOf(t, bad, 4)
		for offset := range 4 {
			p, err := c.Read(int64(offset), 4, 1)
			if ok(t, err); !bytes.HasPrefix(good[offset*size:], p.Data) {
				t.Fatalf("bit %d: wrong bytes are served for offset %d", bit, offset)
			}
		}
		if !bytes.Equal(healed(t, c, source, false), good) {
			t.Fatalf("bit %d is not healed", bit)
		}
	}
}

func TestDamageThatEndsInABaseOffsetMovesNoBatch(t *testing.T) {
	good := run("a", 1, 1, 2, 2, 2, 3)
	size := len(good) / 6
	for _, damaged := range []int{3, size, 2 * size} { // bytes before the base offset
		for n := max(damaged/size, 1); n < 6; n++ {
			for base := range uint64(9) {
				bad := slices.Clone(good)
				clear(bad[n*size-damaged : n*size])
				binary.BigEndian.PutUint64(bad[n*size:], base)
				c := copyOf(t, bad, 6)
				for offset := range 6 {
					p, err := c.Read(int64(offset), 6, 1)
					if ok(t, err); !bytes.HasPrefix(good[offset*size:], p.Data) {
						t.Fatalf("%d bytes, batch %d as %d: wrong bytes are served for offset %d", damaged, n, base, offset)
					}
				}
				want := good
				if damaged >= size && n == 5 && base == 6 {
					// It looks like an uncommitted batch. The gap before it is too short to be filled, so it stays.
					want = slices.Concat(good[:4*size], bad[4*size:])
				}
				if !bytes.Equal(healed(t, c, copyOf(t, good, 6), false), want) {
					t.Errorf("%d bytes, batch %d as %d: not healed", damaged, n, base)
				}
			}
		}
	}
}

func TestBatchAtAnUnprovenOffsetFillsNoGap(t *testing.T) {
	own := run("a", 1, 1, 1, 1, 1)
	size := len(own) / 5
	other := slices.Clone(own[:3*size])
	clear(other[size : 2*size])
	binary.BigEndian.PutUint64(other[2*size:], 3)
	clear(own[3*size : 4*size])
	if !bytes.Equal(healed(t, copyOf(t, own, 5), copyOf(t, other, 3), false), own) {
		t.Error("the batch of offset 2 was stored at offset 3")
	}
}

// The batch is wiped, so only the rules say whether the other copy's is the same. All have the right size and offset.
func TestOnlyProvenBatchesFillAGap(t *testing.T) {
	for name, c := range map[string]struct {
		epoch                          int32
		high                           int64
		forked, mine, theirs, accepted bool // mine, theirs: compacted
	}{
		"committed":                     {epoch: 3, high: 2, accepted: true},
		"of the next batch's leader":    {epoch: 5, forked: true, accepted: true},
		"not committed":                 {epoch: 2, high: 1},
		"after an unclean election":     {epoch: 3, high: 2, forked: true},
		"of a later epoch":              {epoch: 6, high: 2},
		"compacted by the other":        {epoch: 5, high: 2, theirs: true},
		"where this copy has compacted": {epoch: 5, high: 2, mine: true},
	} {
		own := run("a", 2, 3, 5)
		clear(own[len(own)/3 : 2*len(own)/3])
		to, from := copyOf(t, own, 3), copyOf(t, run("a", 2, c.epoch), c.high)
		to.Compacted, from.Compacted = c.mine, c.theirs
		if accepted := !bytes.Equal(healed(t, to, from, c.forked), own); accepted != c.accepted {
			t.Errorf("%s: accepted is %v", name, accepted)
		}
	}
}

func TestCompactedCopyTakesBackOnlyWhatItHad(t *testing.T) {
	all := run("a", 1, 1, 1, 1)
	size := len(all) / 4
	good := slices.Concat(all[:size], all[2*size:])
	bad := slices.Clone(good)
	bad[2*size-2] ^= 1
	c := copyOf(t, bad, 4)
	ok(t, vfs.WriteFileAtomic(c.FS, c.Dir, plog.HolesFile, plog.Holes{Below: 4}.Encode()))
	data, _, err := c.Fit(survey(t, c)[0], Piece{Data: all[size:], High: 4}, false)
	if ok(t, err); !bytes.Equal(data, good[size:2*size]) {
		t.Fatalf("%d bytes fit, want the batch at offset 2 alone", len(data))
	}
}

func TestBatchesInsideARecordEndNoGap(t *testing.T) {
	log := slices.Concat(record(0, 1, 0, string(run("inner", 1, 1, 1))), run("a", 1, 1, 1, 1, 1)[len(run("a", 1)):])
	log[posLength] ^= 1
	p, err := copyOf(t, log, 5).Read(1, 2, 1)
	if ok(t, err); !bytes.Equal(p.Data, record(1, 1, 0, "a1")) {
		t.Fatalf("offset 1 is %q", p.Data)
	}
}

func TestLostMarkerIsToldFromLostRecords(t *testing.T) {
	data := func(offset int64) []byte { return record(offset, 1, batch.AttrTransactional, "a") }
	good := slices.Concat(data(0), data(1), batch.AppendMarker(nil, 2, 1, batch.Marker{PID: 7}), data(3))
	size := len(data(0))
	for _, want := range []struct {
		pos         int
		bits        byte
		marker, own bool
	}{
		{2*size - 2, 3, false, false}, {2*size + 70, 3, true, false}, {2*size + 70, 1, true, true},
		{size + 7, 8, false, true},
	} {
		bad := slices.Clone(good)
		bad[want.pos] ^= want.bits
		c := copyOf(t, bad, 4)
		g := survey(t, c)[0]
		_, marker, err := c.Assess(g, 1)
		ok(t, err)
		own, err := c.Own(g, 1)
		if ok(t, err); marker != want.marker || (own != nil) != want.own || !bytes.HasPrefix(good[g.pos:], own) {
			t.Errorf("%+v: marker %v, own batch %x", want, marker, own)
		}
	}
}

// Whatever overwrites a part of a file, healing writes no byte but the original one, and Fit takes any response.
func FuzzHeal(f *testing.F) {
	good := run("a", 1, 1, 2, 2, 2, 3)
	f.Add(uint16(80), []byte{1})
	f.Add(uint16(60), make([]byte, 150))
	f.Add(uint16(140), good[:100])
	f.Add(uint16(67), []byte("000\x00\x00\x00\x00\x00\x00\x00\x02"))
	f.Fuzz(func(t *testing.T, at uint16, junk []byte) {
		bad := slices.Clone(good)
		copy(bad[int(at)%len(bad):], junk)
		c := copyOf(t, bad, 6)
		for _, g := range survey(t, c) {
			_, _, err := c.Fit(g, Piece{Data: junk, High: 6}, false)
			ok(t, err)
			_, err = c.Own(g, 3)
			ok(t, err)
			_, _, err = c.Assess(g, 3)
			ok(t, err)
		}
		for i, b := range healed(t, c, copyOf(t, good, 6), false)[:len(good)] {
			if b != bad[i] && b != good[i] {
				t.Fatalf("byte %d is neither the damaged nor the original one", i)
			}
		}
	})
}

func TestWrongEpochAtASegmentBorderChangesNoOtherBatch(t *testing.T) {
	good, second := run("a", 2, 2, 3, 3, 3, 3), segment.Name(3, segment.LogSuffix)
	for _, bad := range [][]byte{run("a", 2, 2, 67, 3, 3, 3), run("a", 2, 2, 3, 2, 3, 3)} {
		c := copyOf(t, bad[:len(bad)/2], 6)
		ok(t, vfs.WriteFileAtomic(c.FS, c.Dir, second, bad[len(bad)/2:]))
		gaps, err := c.Survey(&segment.CorruptError{Path: second})
		if ok(t, err); len(gaps) != 1 || gaps[0].Next != gaps[0].First+1 {
			t.Fatalf("%d gaps, want one of one batch", len(gaps))
		}
		own, err := c.Own(gaps[0], 3)
		ok(t, err)
		if copy(bad[int(gaps[0].First)*len(own):], own); !bytes.Equal(bad, good) {
			t.Errorf("offset %d becomes %x", gaps[0].First, own)
		}
	}
}

func TestIndexConfirmsBatchesBetweenDestroyedHeaders(t *testing.T) {
	log := run("a", make([]int32, 9)...)
	size := len(log) / 9
	clear(log[size:][:batch.HeaderLen])
	clear(log[6*size:][:batch.HeaderLen])
	for offset, want := range map[uint64][]int64{4: {1, 2, 6, 7}, 5: {1, 7}} { // the second entry is wrong
		c := copyOf(t, log, 9)
		entry := binary.BigEndian.AppendUint64(nil, offset<<32|uint64(4*size))
		ok(t, vfs.WriteFileAtomic(c.FS, c.Dir, segment.Name(0, segment.IndexSuffix), entry))
		var got []int64
		for _, g := range survey(t, c) {
			got = append(got, g.First, g.Next)
		}
		if !slices.Equal(got, want) {
			t.Errorf("the gaps are %v, want %v", got, want)
		}
	}
}
