//go:build linux

package bench

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

// openLogs are the partitions of a topic in a new data directory, flushed by its own commit rounds.
func openLogs(b *testing.B, partitions int, syncFS bool) []*plog.Log {
	c := store.Config{Dir: b.TempDir(), FS: vfs.OS(), Clock: clock.Real(), Shared: newBenchShared(b), SyncFS: syncFS}
	c.WAL = true // as in the daemon
	opened, err := storetest.Open(c)
	must(b, err)
	b.Cleanup(func() { must(b, opened.Close()) })
	s := opened.Store
	settings, err := store.ParseTopic(nil, s.Defaults())
	must(b, err)
	topics, err := s.CreateTopics(store.NewTopic{Name: "bench", Partitions: int32(partitions), Config: settings})
	must(b, err)
	return topics[0].Partitions
}

// writer is a producer that sends each batch when the one before is durable.
type writer struct {
	log     *plog.Log
	p       *payload
	pid     int64
	seq     int32
	at      int
	waiter  plog.Waiter
	durable chan error
}

func newWriter(l *plog.Log, pid int, p *payload) *writer {
	w := &writer{log: l, p: p, pid: int64(pid), durable: make(chan error, 1)}
	w.waiter.Fn = func(err error) { w.durable <- err }
	return w
}

// prepare numbers the payload anew, outside the timed part.
func (w *writer) prepare() {
	for i := range w.p.views {
		w.p.address(i, w.pid, w.seq)
		w.seq = batch.SeqAdd(w.seq, int32(w.p.records))
	}
	w.at = 0
}

func (w *writer) next(b *testing.B) {
	must(b, appendTo(w.log, w.p.views[w.at], &w.waiter))
	must(b, <-w.durable)
	w.at++
}

var zeros [256 << 10]byte

// fill writes zeros up to n bytes behind the end.
func (f *floor) fill(b *testing.B, n int) {
	for f.filled = f.end; f.filled < f.end+int64(n); f.filled += int64(len(zeros)) {
		_, err := f.f.WriteAt(zeros[:], f.filled)
		must(b, err)
	}
}

// flushAhead makes v durable in a file of the shape of a log with a lone writer: zeros go ahead when they are used up.
func (f *floor) flushAhead(b *testing.B, v []byte) {
	if f.write(b, v); f.end > f.filled {
		f.fill(b, len(zeros))
	}
	must(b, f.f.Datasync())
}

// flushAll makes a payload durable by one flush.
func (f *floor) flushAll(b *testing.B, p *payload) {
	f.run(b, p)
	must(b, f.f.Datasync())
}

// deviceBytes is what was written to the device of the temporary folder while fn ran, by whomever.
func deviceBytes(b *testing.B, fn func()) float64 {
	var st unix.Stat_t
	must(b, unix.Stat(os.TempDir(), &st))
	written := func() float64 {
		text, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(st.Dev), unix.Minor(st.Dev)))
		if err != nil {
			b.Fatalf("%v: set TMPDIR to a folder on a block device", err)
		}
		sectors, err := strconv.ParseFloat(strings.Fields(string(text))[6], 64)
		must(b, err)
		return 512 * sectors
	}
	before := written()
	fn()
	return written() - before
}

// BenchmarkDurableAlone is one producer of 16 KiB: its p50 in multiples of that of pwrite and fdatasync, in a file of
// the same shape and in one whose blocks were all written before.
func BenchmarkDurableAlone(b *testing.B) {
	const block = 64
	w := newWriter(openLogs(b, 1, false)[0], 0, newPayload(block, 16, 1024))
	v, same, written := w.p.views[0], newFloor(b), newFloor(b)
	defer same.remove(b)
	defer written.remove(b)
	var ofSame, ofWritten, device, micros []float64
	for b.Loop() {
		written.fill(b, block*len(v))
		must(b, written.f.Datasync())
		w.prepare()
		var ours float64
		bytes := deviceBytes(b, func() { ours = float64(p50(block, func() { w.next(b) })) })
		device, micros = append(device, bytes/float64(block*len(v))), append(micros, ours/1e3)
		ofSame = append(ofSame, ours/float64(p50(block, func() { same.flushAhead(b, v) })))
		ofWritten = append(ofWritten, ours/float64(p50(block, func() { written.flushAhead(b, v) })))
	}
	b.ReportMetric(median(ofSame), "same-shape")
	b.ReportMetric(median(ofWritten), "written-blocks")
	b.ReportMetric(median(device), "device-B/B")
	b.ReportMetric(median(micros), "p50-us")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkDurableCrowd is 64 producers that each wait until their batch is durable, in one partition or each in its
// own, against the same 64 batches in one file and one flush. "of-floor" is the rate in parts of the floor's.
func BenchmarkDurableCrowd(b *testing.B) {
	const writers, rounds = 64, 16
	for _, c := range []struct {
		name                string
		partitions, records int
	}{{"one", 1, 16}, {"fdatasync", 64, 16}, {"fdatasync", 64, 64}, {"syncfs", 64, 16}, {"syncfs", 64, 64}} {
		b.Run(fmt.Sprintf("%s/%dKiB", c.name, c.records), func(b *testing.B) {
			logs, f, p := openLogs(b, c.partitions, c.name == "syncfs"), newFloor(b), newPayload(writers, c.records, 1024)
			defer f.remove(b)
			var all []*writer
			for i := range writers {
				all = append(all, newWriter(logs[i%len(logs)], i, newPayload(rounds, c.records, 1024)))
			}
			write := func() {
				var wg sync.WaitGroup
				for _, w := range all {
					wg.Go(func() { repeated(rounds, func() { w.next(b) }) })
				}
				wg.Wait()
			}
			var times pairs
			var device []float64
			for b.Loop() {
				for _, w := range all {
					w.prepare()
				}
				floor := repeated(rounds, func() { f.flushAll(b, p) })
				bytes := deviceBytes(b, func() { times.add(floor, timed(write), writers*rounds) })
				device = append(device, bytes/float64(writers*rounds*len(p.views[0])))
			}
			times.report(b, "floor-ns/batch", "engine-ns/batch", "of-floor")
			b.ReportMetric(median(device), "device-B/B")
		})
	}
}
