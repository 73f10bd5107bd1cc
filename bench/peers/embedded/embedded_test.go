// Package embedded_test compares sekali.Open with other stores that a Go program can embed, each used as one log.
//
//	go test -C bench/peers -run '^$' -bench . ./embedded
//	go test -C bench/peers -run '^$' -bench Write/512x ./embedded -sides sekali -benchtime 10s -cpuprofile cpu.out
//
// A row's name is goroutines x records a call x bytes a record. Its metrics are each side's median in thousand records
// a second, and ratio, which is sekali's median over that of the best peer. The data lies in TMPDIR, which must be on a
// disk for the flushes to mean anything.
//
// The build tag sekali_nopeers leaves the peers out, and with them the minutes that they take to compile.
package embedded_test

import (
	"errors"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

var (
	bulk = load{goroutines: 1, perCall: 1000, size: 100}

	rows = []struct {
		load
		readBack int64 // how many records BenchmarkRead stores
	}{
		{load{goroutines: 1, perCall: 1, size: 100}, 8_000},
		{load{goroutines: 64, perCall: 1, size: 100}, 30_000},
		{load{goroutines: 512, perCall: 1, size: 100}, 30_000},
		{bulk, bulkRecords},
		{load{goroutines: 4, perCall: 500, size: 1024}, 100_000},
	}
)

const bulkRecords = 100_000

// BenchmarkWrite makes calls that return when their records are flushed.
func BenchmarkWrite(b *testing.B) {
	for _, row := range rows {
		b.Run(row.String(), func(b *testing.B) { writeInTurns(b, chosen(b), row.load) })
	}
}

// BenchmarkNoDeadline is BenchmarkWrite for a lone writer whose context cannot end.
func BenchmarkNoDeadline(b *testing.B) {
	sides := chosen(b)
	for i := range sides {
		if sides[i].name == ours {
			sides[i].open = openPatient
		}
	}

	for _, row := range []load{{goroutines: 1, perCall: 1, size: 100}, bulk} {
		b.Run(row.String(), func(b *testing.B) { writeInTurns(b, sides, row) })
	}
}

func writeInTurns(b *testing.B, sides []side, row load) {
	logs := openLogs(b, sides, flushEach, row.size)
	inTurns(b, logs, func(l *log) (figures, error) {
		return timed(func() (int64, error) { return l.write(row, l.oneTurn()) })
	})
	verify(b, logs)
}

// BenchmarkUnwaited hands over one record at a time, and waits only at the end of a turn until all are flushed.
func BenchmarkUnwaited(b *testing.B) {
	row := load{goroutines: 1, perCall: 1, size: 100}
	b.Run(row.String(), func(b *testing.B) {
		logs := openLogs(b, chosen(b), flushLast, row.size)
		inTurns(b, logs, func(l *log) (figures, error) {
			return timed(func() (int64, error) { return l.writeUnwaited(l.oneTurn()) })
		})
		verify(b, logs)
	})
}

// BenchmarkBeside has two readers scan the log's first records again and again while a writer appends.
func BenchmarkBeside(b *testing.B) {
	const readers, backlog = 2, 30_000
	row := load{goroutines: 1, perCall: 100, size: 100}
	b.Run(row.String(), func(b *testing.B) {
		logs := openLogs(b, chosen(b), flushEach, row.size)
		fill(b, logs, bulk, backlog)
		want := expected(backlog, row.size)
		inTurns(b, logs, func(l *log) (figures, error) {
			var (
				written, read atomic.Int64
				over          atomic.Bool
				wrote         time.Duration
			)
			began := time.Now()
			err := together(1+readers, func(i int) (err error) {
				if i > 0 {
					return l.reread(want, &over, &read)
				}
				defer over.Store(true)
				n, err := l.write(row, l.oneTurn())
				written.Store(n)
				wrote = time.Since(began)
				return err
			})
			return figures{
				"write-" + rate: thousands(written.Load(), wrote),
				"read-" + rate:  thousands(read.Load(), time.Since(began)),
			}, err
		})
		verify(b, logs)
	})
}

// reread scans the first records until over is set, and adds their number to read. It completes and checks each pass.
func (l *log) reread(want tally, over *atomic.Bool, read *atomic.Int64) error {
	for !over.Load() {
		var got tally
		err := l.scan(false, func(value []byte) bool {
			// Without this the row would measure how long the writer waits for Go to preempt a reader.
			if got.add(value); got.records%1024 == 0 {
				runtime.Gosched()
			}
			return got.records < want.records
		})
		if err := errors.Join(err, got.check(want)); err != nil {
			return err
		}
		read.Add(got.records)
	}
	return nil
}

// BenchmarkRead reads back what the loads of BenchmarkWrite store, from memory. A lent value is valid until the next
// one, and an owned one is the reader's.
func BenchmarkRead(b *testing.B) { readRows(b, 1) }

// BenchmarkTenfold is BenchmarkRead with ten times the records. Those of the last two rows exceed the cache that
// tidwall/wal keeps on its heap.
func BenchmarkTenfold(b *testing.B) { readRows(b, 10) }

func readRows(b *testing.B, times int64) {
	for _, row := range rows {
		b.Run(row.String(), func(b *testing.B) {
			logs := openLogs(b, chosen(b), forReading, row.size)
			fill(b, logs, row.load, times*row.readBack)
			if lending := slices.DeleteFunc(slices.Clone(logs), (*log).onlyOwns); len(lending) > 0 {
				b.Run("lent", func(b *testing.B) { readBack(b, lending, false) })
			}
			b.Run("owned", func(b *testing.B) { readBack(b, logs, true) })
		})
	}
}

// onlyOwns reports whether the side has no read that lends.
func (s side) onlyOwns() bool { return s.name == "nats" }

// readBack measures whole passes over each log. The allocations are those of the Go heap, in the whole process.
func readBack(b *testing.B, logs []*log, owned bool) {
	want := expected(logs[0].records.Load(), logs[0].size)
	inTurns(b, logs, func(l *log) (figures, error) {
		var passes int64
		before := allocated()
		f, err := timed(func() (int64, error) {
			for end := time.Now().Add(*turn / 4); passes == 0 || time.Now().Before(end); passes++ {
				if err := l.readAll(owned, want); err != nil {
					return 0, err
				}
			}
			return passes * want.records, nil
		})
		perScan := float64(allocated()-before) / float64(passes)
		f["B/rec"] = perScan / float64(want.records)
		if l.name == ours && !owned {
			f["B/scan"] = perScan
		}
		return f, err
	})
}

func allocated() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.TotalAlloc
}
