//go:build linux

package bench

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

// BenchmarkTxnFsync is one client of a daemon with durability=fsync that commits transactions of one 1 KiB record,
// against the flush of the same disk: 200 bytes behind the end of a file with blocks reserved, and fdatasync.
// The two run in turn, in blocks. "end/fsync" is from EndTxn sent to its answer, "txn/fsync" from the first request of
// the transaction sent to the commit answered, both in flushes: the medians of a block divided. A block is one ratio;
// least and most are those of the blocks. "of-3-flushes" is the rate against three flushes of a file that has zeros
// written ahead, as the logs have.
func BenchmarkTxnFsync(b *testing.B) {
	const block = 25
	for _, p := range protocols {
		b.Run(p.name, func(b *testing.B) {
			d := startDaemon(b, "durability=fsync")
			d.topic("bench", 1)
			x, f := d.committer(p, "bench", "bench", 1024), newFloor(b)
			v := make([]byte, 200)
			shaped := newFloor(b)
			defer shaped.remove(b)
			var end, whole, three, fsync, trip []float64
			for i := range b.N + 1 {
				var flush, ends, txns, trips []time.Duration
				for range block {
					began := time.Now()
					f.write(b, v)
					if err := f.f.Datasync(); err != nil {
						b.Fatal(err)
					}
					flush = append(flush, time.Since(began))
				}
				for range block {
					began := time.Now()
					x.begin(0)
					decided := time.Now()
					x.end(true)
					done := time.Now()
					ends, txns = append(ends, done.Sub(decided)), append(txns, done.Sub(began))
				}
				for range block {
					began := time.Now()
					x.c.roundTrip()
					trips = append(trips, time.Since(began))
				}
				if i == 0 {
					continue // files are new, nothing is warm
				}
				one := float64(median(flush))
				three = append(three, 3*float64(p50(block, func() { shaped.flushAhead(b, v) }))/float64(median(txns)))
				fsync, trip = append(fsync, one/1e3), append(trip, float64(median(trips))/1e3)
				end, whole = append(end, float64(median(ends))/one), append(whole, float64(median(txns))/one)
			}
			spread(b, end, "end/fsync")
			spread(b, whole, "txn/fsync")
			b.ReportMetric(median(three), "of-3-flushes")
			b.ReportMetric(median(fsync), "fsync-us")
			b.ReportMetric(median(trip), "round-trip-us")
			b.ReportMetric(0, "ns/op")
			if !p.implicit {
				b.ReportMetric(100*float64(x.busy)/float64(x.asked), "51-percent")
			}
			f.remove(b)
		})
	}
}

// BenchmarkTxnCrowd is 64 clients that commit transactions of one record, durability=fsync, against the group curve: 64
// batches of 16 KiB and one flush, for each of the four batches that a transaction writes.
func BenchmarkTxnCrowd(b *testing.B) {
	const clients, each, batches = 64, 10, 4
	d := startDaemon(b, "durability=fsync")
	d.topic("bench", 1)
	f, p := newFloor(b), newPayload(clients, 16, 1024)
	defer f.remove(b)
	var all []*committer
	for i := range clients {
		all = append(all, d.committer(protocols[1], fmt.Sprint("bench-", i), "bench", 1024))
	}
	var times pairs
	for b.Loop() {
		times.add(repeated(each*batches, func() { f.flushAll(b, p) }), timed(func() {
			var wg sync.WaitGroup
			for _, x := range all {
				wg.Go(func() { repeated(each, func() { x.begin(0); x.end(true) }) })
			}
			wg.Wait()
		}), clients*each)
	}
	times.report(b, "floor-ns/txn", "daemon-ns/txn", "of-floor")
}
