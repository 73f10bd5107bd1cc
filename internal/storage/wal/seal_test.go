package wal

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"sekali/internal/vfs"
)

func TestNoBitOfTheLastRoundIsLostInSilence(t *testing.T) {
	for _, sealed := range []bool{false, true} {
		m := vfs.NewMem()
		r := newRing(t, m, 8)
		put(t, r, entry(0, 0, 10))
		put(t, r, entry(0, 1, 10))
		if sealed {
			ok(t, r.Seal())
		}
		for pos := int64(BlockBytes); pos < BlockBytes+headerLen+entryLen+10; pos++ {
			flip(t, m, ringPath, pos)
			if _, rep := scan(t, m); rep.Rounds != 1 || (len(rep.Damage) == 1) != sealed || (rep.Torn == nil) != sealed {
				t.Fatalf("sealed %v, byte %d: %+v", sealed, pos, rep)
			}
			flip(t, m, ringPath, pos)
		}
	}
}

func TestSealTakesNoRoom(t *testing.T) {
	m := vfs.NewMem()
	r := newRing(t, m, 4)
	for n := range 4 {
		put(t, r, entry(0, n, 10))
		ok(t, r.Seal())
	}
	if rep := expect(t, m, "0/1", "0/2", "0/3", "0/4"); rep.Torn != nil || rep.Damage != nil {
		t.Fatalf("%+v", rep)
	}
}

func TestShortenedRing(t *testing.T) {
	m := vfs.NewMem()
	r := newRing(t, m, 8)
	put(t, r, entry(0, 0, 10))
	put(t, r, entry(0, 1, 10))
	f, err := m.OpenFile(ringPath, os.O_RDWR, 0)
	ok(t, err)
	ok(t, errors.Join(f.Truncate(BlockBytes), f.Close()))
	if rep := expect(t, m, "0/1"); rep.Lacks != 8*BlockBytes {
		t.Fatalf("%+v", rep)
	}
	c := r.control()
	c.Labelled = false // such a ring grows during its first lap
	ok(t, c.write(m, dir))
	if rep := expect(t, m, "0/1"); rep.Lacks != 0 {
		t.Fatalf("without a label: %+v", rep)
	}
}

func TestRingOfAnotherStart(t *testing.T) {
	m := vfs.NewMem()
	r := newRing(t, m, 8)
	flip(t, m, ringPath, 8*BlockBytes)
	expect(t, m) // one bit does not cost the label
	c := r.control()
	c.Salt = Salt(bytes.Repeat([]byte{9}, len(salt)))
	ok(t, c.write(m, dir))
	reader, err := Open(m, dir)
	ok(t, err)
	if _, err := reader.Scan(func(Entry) error { return nil }); !errors.Is(err, ErrDamaged) {
		t.Fatal(err)
	}
}
