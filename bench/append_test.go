//go:build linux

package bench

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/base/buf"
	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"

	"golang.org/x/sys/unix"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Places in a batch header that a client fills.
const (
	atEpoch = 12
	atCRC   = 17
	atPID   = 43
	atSeq   = 53
)

// payload is a set of batches as a client sends them, made anew for each block outside the timed part.
type payload struct {
	views   []batch.View
	records int
}

// newPayload makes n batches of records of size bytes that do not compress.
func newPayload(n, records, size int) *payload {
	p := &payload{records: records}
	r := rand.New(rand.NewPCG(1, 2))
	for range n {
		b := batch.Builder{BaseTime: time.Now().UnixMilli()} // retention would take old ones
		for i := range records {
			v := make([]byte, size)
			for k := 0; k+8 <= size; k += 8 {
				binary.LittleEndian.PutUint64(v[k:], r.Uint64())
			}
			b.Add(batch.Record{TimeDelta: int64(i), Value: v})
		}
		p.views = append(p.views, b.Done(0, 1, 0, 0))
	}
	return p
}

// address gives batch i to a producer, as it came from the wire.
func (p *payload) address(i int, pid int64, seq int32) {
	v := p.views[i]
	binary.BigEndian.PutUint64(v, 0)
	binary.BigEndian.PutUint32(v[atEpoch:], 1<<32-1)
	binary.BigEndian.PutUint64(v[atPID:], uint64(pid))
	binary.BigEndian.PutUint32(v[atSeq:], uint32(seq))
	binary.BigEndian.PutUint32(v[atCRC:], crc32.Checksum(v[21:], castagnoli))
}

// engine is one log on a real disk, with what its clients remember.
type engine struct {
	log     *plog.Log
	dir     string
	seq     []int32
	waiters []plog.Waiter
	load    plog.Load
}

func newEngine(b *testing.B, shared *plog.Shared, producers int) *engine {
	b.Helper()
	dir, err := os.MkdirTemp("", "sekali-bench-")
	if err != nil {
		b.Fatal(err)
	}
	e := &engine{dir: filepath.Join(dir, "topic-0"), seq: make([]int32, producers)}
	if err := os.Mkdir(e.dir, 0o755); err != nil {
		b.Fatal(err)
	}
	e.log, _, err = plog.Open(plog.Options{
		Dir: e.dir, Epoch: 1, FS: vfs.OS(), Clock: clock.Real(), Shared: shared, Clean: true, Load: &e.load,
		Config: plog.Config{SegmentBytes: 1 << 30, RetainMs: -1, RetainBytes: -1, Delete: true},
	})
	if err != nil {
		b.Fatal(err)
	}
	return e
}

func (e *engine) remove(b *testing.B) {
	if err := errors.Join(e.log.Close(), os.RemoveAll(filepath.Dir(e.dir))); err != nil {
		b.Fatal(err)
	}
}

// appendTo is what one batch costs between socket and page cache: validation with its walk over the records, then
// check, stamp, write, commit and publication in the log, and the waiter for its flush.
func appendTo(l *plog.Log, v batch.View, w *plog.Waiter) error {
	checked, err := v.Validate(batch.Limits{BytesMax: 2 << 20, AllowZstd: true, Deep: true})
	if err != nil {
		return err
	}
	out, err := l.Append(plog.AppendIn{Batch: v, Checked: checked, Version: 9})
	if err != nil {
		return err
	}
	l.AfterDurable(out.Until, w)
	return nil
}

// settle publishes without a flush, so that the waiters of a block are free again; outside the timed part.
func (e *engine) settle() {
	var r plog.Round
	e.log.BeginSync(&r)
	e.log.EndSync(&r, nil)
}

// run appends the whole payload, each batch by a producer that pick chooses, and returns the time of the appends alone.
func (e *engine) run(b *testing.B, p *payload, pick func() int) time.Duration {
	for i := range p.views {
		pid := pick()
		p.address(i, int64(pid), e.seq[pid])
		e.seq[pid] = batch.SeqAdd(e.seq[pid], int32(p.records))
	}
	if e.waiters == nil {
		e.waiters = make([]plog.Waiter, len(p.views))
		for i := range e.waiters {
			e.waiters[i].Fn = func(error) {}
		}
	}
	began := time.Now()
	for i, v := range p.views {
		if err := appendTo(e.log, v, &e.waiters[i]); err != nil {
			b.Fatal(err)
		}
	}
	took := time.Since(began)
	e.settle()
	return took
}

// floor is a file of the same shape, written by the same call with blocks reserved in the same steps.
type floor struct {
	f             vfs.File
	dir           string
	end, reserved int64
	step          int64
	filled        int64 // zeros are written up to here
	sum           uint32
}

func newFloor(b *testing.B) *floor {
	dir, err := os.MkdirTemp("", "sekali-floor-")
	if err != nil {
		b.Fatal(err)
	}
	f, err := vfs.OS().OpenFile(filepath.Join(dir, "floor.log"), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		b.Fatal(err)
	}
	return &floor{f: f, dir: dir, step: 1 << 20}
}

func (f *floor) remove(b *testing.B) {
	if err := errors.Join(f.f.Close(), os.RemoveAll(f.dir)); err != nil {
		b.Fatal(err)
	}
}

func (f *floor) reserve(b *testing.B, n int64) {
	if f.end+n <= f.reserved {
		return
	}
	f.reserved = f.end + max(f.step, n)
	f.step = min(2*f.step, 64<<20)
	if err := f.f.Allocate(f.reserved); err != nil {
		b.Fatal(err)
	}
}

func (f *floor) write(b *testing.B, v []byte) {
	f.reserve(b, int64(len(v)))
	if _, err := f.f.WriteAt(v, f.end); err != nil {
		b.Fatal(err)
	}
	f.end += int64(len(v))
}

func (f *floor) run(b *testing.B, p *payload) time.Duration {
	began := time.Now()
	for _, v := range p.views {
		f.sum ^= crc32.Checksum(v[21:], castagnoli)
		f.write(b, v)
	}
	return time.Since(began)
}

func newBenchShared(b *testing.B) *plog.Shared {
	shared, err := plog.NewShared(1<<20, 64, buf.New(64<<20))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(shared.Close)
	return shared
}

// pairs collects the times of two things run in turn, per unit.
type pairs struct{ a, b []float64 }

func (p *pairs) add(a, b time.Duration, units int) {
	p.a = append(p.a, float64(a.Nanoseconds())/float64(units))
	p.b = append(p.b, float64(b.Nanoseconds())/float64(units))
}

// report gives the medians of both, and the median of the ratios of neighbours.
func (p *pairs) report(b *testing.B, nameA, nameB, ratio string) {
	ratios := make([]float64, len(p.a))
	for i := range p.a {
		ratios[i] = p.a[i] / p.b[i]
	}
	slices.Sort(ratios)
	slices.Sort(p.a)
	slices.Sort(p.b)
	n := len(ratios) / 2
	b.ReportMetric(p.a[n], nameA)
	b.ReportMetric(p.b[n], nameB)
	b.ReportMetric(ratios[n], ratio)
	b.ReportMetric(0, "ns/op")
}

// BenchmarkAppend is the append path of one partition against a loop that computes CRC-32C and makes the same write
// call on the same bytes, in turn, blocks of 64 batches, a fresh file for each iteration. "of-floor" is the rate of
// the engine in parts of the floor's: the median over the blocks.
func BenchmarkAppend(b *testing.B) {
	for _, c := range []struct {
		name          string
		records, size int
	}{{"16x1KiB", 16, 1024}, {"1x1KiB", 1, 1024}, {"160x100B", 160, 100}, {"16x64KiB", 16, 64 << 10}} {
		b.Run(c.name, func(b *testing.B) {
			shared := newBenchShared(b)
			p := newPayload(64, c.records, c.size)
			blocks := max(1, min(64, 64<<20/(64*c.records*c.size)))
			var times pairs
			for range b.N {
				e, f := newEngine(b, shared, 1), newFloor(b)
				e.run(b, p, func() int { return 0 })
				f.run(b, p)
				for k := range blocks {
					var te, tf time.Duration
					if k%2 == 0 {
						te = e.run(b, p, func() int { return 0 })
						tf = f.run(b, p)
					} else {
						tf = f.run(b, p)
						te = e.run(b, p, func() int { return 0 })
					}
					times.add(tf, te, len(p.views))
				}
				e.remove(b)
				f.remove(b)
			}
			times.report(b, "floor-ns/batch", "engine-ns/batch", "of-floor")
		})
	}
}

// BenchmarkAppendRolling is 256 MiB appended to segments of 32 MiB against the same into one file, a MiB of each in
// turn. The times are summed up, so that every roll counts.
func BenchmarkAppendRolling(b *testing.B) {
	shared, p := newBenchShared(b), newPayload(64, 16, 1024)
	var times pairs
	for b.Loop() {
		e, f := newEngine(b, shared, 64), newFloor(b)
		e.log.Configure(plog.Config{SegmentBytes: 32 << 20, RetainMs: -1, RetainBytes: -1, Delete: true})
		next := 0
		pick := func() int { next++; return next % 64 }
		var te, tf time.Duration
		for range 128 {
			te += e.run(b, p, pick)
			tf += f.run(b, p) + f.run(b, p)
			te += e.run(b, p, pick)
		}
		times.add(tf, te, 256*len(p.views))
		f.remove(b)
		e.remove(b)
	}
	times.report(b, "floor-ns/batch", "engine-ns/batch", "of-floor")
}

// BenchmarkMapped keeps the other side of D1 measured: CRC-32C and a copy into a shared mapping, whose pages are there
// and dirty already (warm) or not (fresh), against the append of 16 KiB. "of-engine" is the rate of the copy.
func BenchmarkMapped(b *testing.B) {
	const blocks, size = 32, 40 << 20
	for _, pages := range []string{"warm", "fresh"} {
		b.Run(pages, func(b *testing.B) {
			shared, p := newBenchShared(b), newPayload(64, 16, 1024)
			var times pairs
			for b.Loop() {
				e := newEngine(b, shared, 1)
				f, err := os.Create(e.dir + ".mapped")
				must(b, err)
				must(b, unix.Fallocate(int(f.Fd()), 0, 0, size))
				m, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
				must(b, err)
				if pages == "warm" {
					clear(m)
				}
				var te, tm time.Duration
				for k, at := 0, 0; k < blocks; k++ {
					te += e.run(b, p, func() int { return 0 })
					tm += timed(func() {
						for _, v := range p.views {
							crc32.Checksum(v[21:], castagnoli)
							at += copy(m[at:], v)
						}
					})
				}
				times.add(te, tm, blocks*len(p.views))
				must(b, errors.Join(unix.Munmap(m), f.Close()))
				e.remove(b)
			}
			times.report(b, "engine-ns/batch", "mapped-ns/batch", "of-engine")
		})
	}
}

// BenchmarkDuplicate is the retry of a stored batch of 16 KiB: what the log takes to answer it ("log-us"), and what
// that and the validation before it take beyond the checksum ("beyond-us").
func BenchmarkDuplicate(b *testing.B) {
	e, p := newEngine(b, newBenchShared(b), 1), newPayload(1, 16, 1024)
	defer e.remove(b)
	e.run(b, p, func() int { return 0 })
	p.address(0, 0, 0)
	v := p.views[0]
	whole := func() { must(b, appendTo(e.log, v, &e.waiters[0])) }
	micros := func(fn func()) float64 { return float64(repeated(1000, fn)) / 1e6 }
	var beyond, log []float64
	for b.Loop() {
		beyond = append(beyond, micros(whole)-micros(func() { crc32.Checksum(v[21:], castagnoli) }))
		log = append(log, micros(func() {
			if out, err := e.log.Append(plog.AppendIn{Batch: v, Version: 9}); !out.Duplicate {
				b.Fatal("no duplicate: ", err)
			}
		}))
	}
	b.ReportMetric(median(beyond), "beyond-us")
	b.ReportMetric(median(log), "log-us")
	b.ReportMetric(testing.AllocsPerRun(100, whole), "allocations")
	b.ReportMetric(0, "ns/op")
}
