// Package space divides the last free space of a disk. Records stop first, so that etcd, consumer groups and deletions
// can go on. A spare file holds blocks for the day that another program fills the disk.
package space

import (
	"math"
	"math/bits"
	"sync"
	"sync/atomic"

	"sekali/internal/vfs"
)

// Use is what a write is for. As a disk fills, the uses stop in this order. A follower stops after its leader, so that
// what a leader has taken can be committed.
type Use int

// The uses. What is not listed, such as a transaction's marker or an offset file, is never held back.
const (
	Records       Use = iota // appends of clients
	CopiedRecords            // the same on a follower
	Compaction
	Journal       // the coordinators' topics, and empty replicas
	CopiedJournal // the same on a follower
	uses
)

const (
	// EtcdBytes is what etcd takes at once: its next log file, and the small files beside it.
	EtcdBytes = 17 << 20

	// With plentyBytes to spare, writes are not counted: no disk takes as much between two calls of Tend.
	plentyBytes = 8 << 30
	// Otherwise the disk is measured again when writes have taken this part of what was left, at a block or more each.
	creditShare = 4
	blockBytes  = 4 << 10
)

// plan is the sizes for one disk. Floors are compared with the free space plus the spare file.
type plan struct {
	unit   int64 // 1 MiB; less on a disk below 256 MiB
	step   int64 // grows with the disk, as the writes in flight do
	spare  int64 // the spare file when it is whole
	floors [uses]int64
	// grace is what a use may write below its floor until the disk has space again. It serves a disk that something
	// else has filled past all floors at once.
	grace [uses]int64
}

func planFor(total, etcd int64) plan {
	unit := min(1<<20, total/256)
	step := min(max(total/512, 2*unit), 32*unit)
	spare := etcd + 12*unit
	return plan{
		unit: unit, step: step, spare: spare,
		floors: [uses]int64{
			Records: spare + etcd + 6*step, CopiedRecords: spare + etcd + 2*step, Compaction: spare + step,
			Journal: etcd + 4*unit, CopiedJournal: etcd + 2*unit,
		},
		grace: [uses]int64{CopiedRecords: 2 * unit, Journal: unit, CopiedJournal: 2 * unit},
	}
}

// Usage is the last measurement of a disk, in bytes.
type Usage struct {
	Dir         string
	Total, Free int64
	Needed      int64 // the free space below which Records stop; if Full, that at which they resume
	Full        bool  // Records have stopped
}

// Guard watches the disk of one directory. Any goroutine may use it. A nil Guard admits everything.
type Guard struct {
	fs   vfs.FS
	dir  string
	etcd int64

	plenty atomic.Bool
	usage  atomic.Pointer[Usage]
	credit atomic.Int64 // bytes that are admitted without a measurement

	mu      sync.Mutex
	plan    plan
	held    int64 // by the spare file
	restsAt int64 // the free space plus held, as it was rested calls of Tend ago
	rested  int
	stopped [uses]bool
	graced  [uses]int64
}

// New measures the disk of dir and changes nothing. withEtcd says that etcd's files are on it.
func New(fs vfs.FS, dir string, withEtcd bool) *Guard {
	g := &Guard{fs: fs, dir: dir}
	if withEtcd {
		g.etcd = EtcdBytes
	}

	g.usage.Store(&Usage{Dir: dir})
	g.measure()
	return g
}

// Admit reports whether n bytes may be written. Near a floor it asks the file system.
func (g *Guard) Admit(use Use, n int) bool {
	return g == nil || g.plenty.Load() || g.admit(use, int64(n))
}

// admit spends the credit, and measures the disk only when that is used up.
func (g *Guard) admit(use Use, n int64) bool {
	if g.credit.Add(-n-blockBytes) >= 0 {
		return true
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	free, known := g.measure()
	g.credit.Add(-n)
	fits := !g.stopped[use] && n <= free-g.etcd
	if !known || fits {
		return true
	}

	// The write does not fit. It may still use what is left of its use's grace, as long as a unit stays free.
	if g.graced[use]+n >= g.plan.grace[use] || free-n < g.plan.unit {
		return false
	}
	g.graced[use] += n
	return true
}

// Fits measures the disk, and reports whether the use goes on. It is for writes whose size is not known.
func (g *Guard) Fits(use Use) bool {
	if g == nil {
		return true
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	_, known := g.measure()
	return !known || !g.stopped[use]
}

// Full reports whether Records have stopped. It does no I/O.
func (g *Guard) Full() bool { return g != nil && g.usage.Load().Full }

// nearlySteps is the space above the floor of Records that NearlyFull asks for. A follower goes on for as many steps
// below that floor, so the equal disks of a cluster differ by that much.
const nearlySteps = 4

// NearlyFull reports whether Records have stopped, or have only a few steps left. It does no I/O.
func (g *Guard) NearlyFull() bool {
	if g == nil {
		return false
	}

	u := g.usage.Load()
	return u.Free-u.Needed < nearlySteps*planFor(u.Total, g.etcd).step
}

// Low reports whether Records have stopped or are about to. It does no I/O.
func (g *Guard) Low() bool {
	if g == nil {
		return false
	}
	u := g.usage.Load()
	return u.Free-u.Needed < min(lowBytes, u.Total/32)
}

// lowBytes is below the space that segments need to reserve blocks, so reserving and releasing do not alternate.
const lowBytes = 8 << 20

// A segment takes at most 1/segmentShare of its disk, unless that is less than segmentMin. That adds no more than twice
// so many files to the disk. Up to a disk of 16 GiB, the copy that compaction makes of one fits above its floor.
const segmentShare, segmentMin = 128, 1 << 20

// SegmentMax is the largest size for a segment. Space returns only by whole segments, so with one that fills a good
// part of the disk, a trim or a shorter retention would free nothing. It is a power of two, since some file systems
// report a size that varies. It does no I/O.
func (g *Guard) SegmentMax() int64 {
	if g == nil {
		return math.MaxInt64
	}

	total := g.usage.Load().Total
	if total == 0 {
		return math.MaxInt64
	}
	share := max(total/segmentShare, segmentMin)
	return 1 << (bits.Len64(uint64(share)) - 1)
}

// Usage does no I/O. g must not be nil.
func (g *Guard) Usage() Usage { return *g.usage.Load() }

// measure asks the file system, and renews the plan, the stopped uses and the credit; under mu. Where the file system
// gives no figures, everything is admitted, and the writes themselves find out.
func (g *Guard) measure() (free int64, known bool) {
	total, free, err := g.fs.Free(g.dir)
	if err != nil || total <= 0 {
		g.plenty.Store(true)
		g.usage.Store(&Usage{Dir: g.dir})
		return 0, false
	}

	g.plan = planFor(total, g.etcd)
	for use := range uses {
		g.stopped[use] = free < g.needed(use)
	}

	u := Usage{Dir: g.dir, Total: total, Free: free, Needed: g.needed(Records), Full: g.stopped[Records]}
	if !u.Full {
		clear(g.graced[:])
	}

	g.usage.Store(&u)
	g.credit.Store((free - u.Needed) / creditShare)
	g.plenty.Store(free-u.Needed > plentyBytes)
	return free, true
}

// needed is the free space for a use. One that has stopped needs more, so that it does not start and stop by turns.
func (g *Guard) needed(use Use) int64 {
	n := g.plan.floors[use] - g.held
	switch {
	case !g.stopped[use]:
		return n
	case use < Journal:
		return n + g.plan.step
	}
	return n + g.plan.unit
}

// ForRecords returns fs with a Free that leaves out what Records may not take, for those who reserve blocks ahead.
func (g *Guard) ForRecords(fs vfs.FS) vfs.FS {
	if g == nil {
		return fs
	}
	return recordsFS{fs, g}
}

type recordsFS struct {
	vfs.FS
	g *Guard
}

func (r recordsFS) Free(dir string) (total, usable int64, err error) {
	total, usable, err = r.FS.Free(dir)
	usable -= r.g.Usage().Needed
	if usable <= plentyBytes { // the caller is about to take a part of it
		r.g.credit.Store(0)
		r.g.plenty.Store(false)
	}
	return total, max(usable, 0), err
}
