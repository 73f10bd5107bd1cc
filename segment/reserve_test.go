package segment

import (
	"bytes"
	"errors"
	"os"
	"path"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/vfs"
)

func TestReservationLeavesSpaceToOthers(t *testing.T) {
	const disk, written = 24 << 20, 17 << 20
	m := newMem(t)
	m.SetCapacity(disk)
	o := options(m)
	o.Size = 32 << 20
	s := created(t, testDir, 0, o)
	defer s.Retire(false)
	v := newMaker(1, 0).batch(1, 200_000)
	for s.Size() < written {
		v.Stamp(s.NextOffset(), 0)
		_, err := s.Append(v)
		ok(t, err)
		if ahead := m.Used() - s.Size(); ahead > (disk-s.Size())/8 {
			t.Fatalf("%d bytes reserved ahead of %d on a disk of %d", ahead, s.Size(), disk)
		}
	}
}

// A reservation that fails may have taken blocks, as on ext4. They are released, and the next append does not retry.
func TestFailedReservationIsReleased(t *testing.T) {
	m := newMem(t)
	fs := vfs.Inject(m)
	s := created(t, testDir, 0, options(fs))
	defer s.Retire(false)
	failed := fs.Add(vfs.Rule{Op: "allocate", Err: syscall.ENOSPC, Do: func() {
		f, err := m.OpenFile(path.Join(testDir, Name(0, LogSuffix)), os.O_RDWR, 0)
		ok(t, err)
		ok(t, errors.Join(f.Allocate(900<<10), f.Close()))
	}})
	g := newMaker(1, 0)
	for range 4 {
		g.add(t, s, g.batch(1, 40_000))
	}
	if ahead := m.Used() - s.Size(); failed.Hits() != 1 || ahead >= 4096 {
		t.Errorf("%d failed reservations hold %d bytes, want 1 and less than a block", failed.Hits(), ahead)
	}
	if !bytes.Equal(content(t, s), g.bytes()) {
		t.Error("the batches have changed")
	}
}

func TestFailedMappingNamesTheSetting(t *testing.T) {
	_, err := Create(testDir, ID{}, options(vfs.Inject(newMem(t), vfs.Rule{Op: "map", Err: syscall.ENOMEM})))
	if !errors.Is(err, syscall.ENOMEM) || !strings.Contains(err.Error(), "log.segment.bytes") {
		t.Fatal(err)
	}
}
