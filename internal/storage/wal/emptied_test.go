package wal

import (
	"errors"
	"os"
	"testing"

	"sekali/internal/vfs"
)

func TestUnusedRingIsWhole(t *testing.T) {
	m := vfs.NewMem()
	newRing(t, m, 8)
	expect(t, m.Crash(vfs.CrashPlan{}))
}

func TestEmptiedRingIsDamaged(t *testing.T) {
	for _, size := range []int64{0, 1, BlockBytes - 1} {
		m := vfs.NewMem()
		r := newRing(t, m, 8)
		put(t, r, entry(0, 0, 100))
		f, err := m.OpenFile(ringPath, os.O_RDWR, 0)
		ok(t, err)
		ok(t, errors.Join(f.Truncate(size), f.Close()))
		reader, err := Open(m, dir)
		ok(t, err)
		if _, err := reader.Scan(func(Entry) error { return nil }); !errors.Is(err, ErrDamaged) {
			t.Errorf("cut to %d bytes: %v", size, err)
		}
	}
}
