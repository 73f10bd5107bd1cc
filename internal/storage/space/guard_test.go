package space

import (
	"errors"
	"fmt"
	"math"
	"os"
	"syscall"
	"testing"

	"sekali/internal/vfs"
)

const mib = 1 << 20

// disk is a file system of which others have taken some bytes.
type disk struct {
	vfs.FS
	total, taken, spare int64
	measured            int
}

func (d *disk) free() int64 { return d.total - d.taken - d.spare }

func (d *disk) Free(string) (total, usable int64, err error) {
	d.measured++
	return d.total, d.free(), nil
}

func (d *disk) Stat(string) (vfs.Info, error)                       { return vfs.Info{}, nil }
func (d *disk) OpenFile(string, int, os.FileMode) (vfs.File, error) { return spareFile{d: d}, nil }

type spareFile struct {
	vfs.File
	d *disk
}

func (spareFile) Close() error { return nil }

func (f spareFile) Truncate(int64) error {
	f.d.spare = 0
	return nil
}

func (f spareFile) Allocate(size int64) error {
	if size > f.d.free() {
		return syscall.ENOSPC
	}
	f.d.spare = size
	return nil
}

func tend(t *testing.T, g *Guard) {
	t.Helper()
	for range restTends + 1 {
		if err := g.Tend(); err != nil {
			t.Fatal(err)
		}
	}
}

func guarded(t *testing.T, total int64) (*disk, *Guard) {
	d := &disk{total: total}
	g := New(d, "/", true)
	tend(t, g)
	return d, g
}

// fill writes until the use stops.
func (d *disk) fill(g *Guard, use Use) (written int64) {
	const piece = 50_000
	for ; d.free() > 0 && g.Admit(use, piece); written += piece {
		d.taken += piece
	}
	return written
}

func TestUsesStopInOrderAndLeaveSpaceForEtcd(t *testing.T) {
	for _, total := range []int64{128 * mib, 400 * mib, 8000 * mib} {
		d, g := guarded(t, total)
		for use := range uses {
			var written int64
			for range 10 {
				written += d.fill(g, use)
				tend(t, g)
			}
			if written == 0 || !g.Full() || d.free() < EtcdBytes/2 || use < Journal && d.free() < EtcdBytes {
				t.Fatalf("disk of %d: use %d wrote %d bytes and left %+v", total, use, written, g.Usage())
			}
		}
	}
}

func TestRecordsResumeWithAMargin(t *testing.T) {
	d, g := guarded(t, 400*mib)
	d.fill(g, Records)
	if d.taken -= mib; g.Admit(Records, 1) {
		t.Error("records resume at the floor")
	}
	if u := g.Usage(); u.Free >= u.Needed {
		t.Errorf("full with %+v", u)
	}
	if d.taken -= 2 * mib; !g.Admit(Records, 1) || g.Full() {
		t.Errorf("records do not resume with %+v", g.Usage())
	}
}

func TestForeignFileFreesTheSpareBlocks(t *testing.T) {
	d, g := guarded(t, 400*mib)
	whole := d.spare
	for d.free() > 0 {
		d.taken += min(d.free(), mib)
		if err := g.Tend(); err != nil || d.spare != whole {
			t.Fatalf("the growing file has left %d spare bytes: %v", d.spare, err)
		}
	}
	tend(t, g)
	if d.free() < EtcdBytes || g.Admit(Records, 1) || !g.Admit(Journal, 100) || !g.Admit(CopiedRecords, 100) {
		t.Fatalf("after a foreign file: %+v", g.Usage())
	}
	for range 20 {
		d.taken += d.free()
		tend(t, g)
	}
	if err := Release(d, "/"); err != nil || d.free() != 4*mib {
		t.Fatalf("a start gets %d bytes: %v", d.free(), err)
	}
	d.taken, g = 0, New(d, "/", true)
	tend(t, g)
	if err := Release(d, "/"); err != nil || d.spare != whole || g.Full() {
		t.Fatalf("an empty disk has %d spare bytes, want %d: %v", d.spare, whole, err)
	}
}

func TestWritesFarFromTheFloorDoNotMeasure(t *testing.T) {
	for _, total := range []int64{4 << 30, 100 << 30} {
		d, g := guarded(t, total)
		d.measured = 0
		if allocs := testing.AllocsPerRun(10_000, func() { g.Admit(Records, 16<<10) }); allocs > 0 || d.measured > 0 {
			t.Errorf("disk of %d: %v allocations, %d measurements", total, allocs, d.measured)
		}
	}
}

func TestReservationsStayAboveTheFloor(t *testing.T) {
	d, g := guarded(t, 100<<30)
	_, usable, err := g.ForRecords(d).Free("/")
	if d.taken += usable; err != nil || d.free() != g.Usage().Needed {
		t.Errorf("%d bytes are left of %+v: %v", d.free(), g.Usage(), err)
	}
}

func TestShortage(t *testing.T) {
	for err, want := range map[error]bool{
		nil: false, syscall.EIO: false, fmt.Errorf("open: %w", syscall.EMFILE): true,
		errors.New("failed to commit tx: " + syscall.ENOSPC.Error()): true,
	} {
		if Shortage(err) != want {
			t.Errorf("%v: want %v", err, want)
		}
	}
}

func TestSegmentMax(t *testing.T) {
	for total, want := range map[int64]int64{
		0: math.MaxInt64, 16 * mib: mib, 1 << 30: 8 * mib, 100 << 30: 512 * mib, 128 << 30: 1 << 30,
	} {
		if got := New(&disk{total: total}, "/", false).SegmentMax(); got != want {
			t.Errorf("a disk of %d bytes has segments of %d, want %d", total, got, want)
		}
	}
}

func TestADiskIsNearlyFullFourStepsAboveItsFloor(t *testing.T) {
	d := &disk{total: 64 << 30}
	g := New(d, "/", false)
	for above, want := range map[int64]bool{129 * mib: false, 127 * mib: true} {
		d.taken += d.free() - g.Usage().Needed - above
		if !g.Fits(Records) || g.NearlyFull() != want {
			t.Errorf("%d MiB above the floor: %+v is nearly full: %v", above/mib, g.Usage(), !want)
		}
	}
}
