//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"

	"github.com/twmb/franz-go/pkg/kgo"
)

// idOf is the text of an id, as long as a UUID's.
func idOf(n int) []byte {
	return strconv.AppendInt(append(make([]byte, 0, 36), "00000000-0000-0000"...), int64(1e17+n), 10)
}

// idWriter is a stock producer that numbers its records.
type idWriter struct {
	d     *daemon
	cl    *kgo.Client
	topic string
	ids   bool
	next  int
}

func (d *daemon) idWriter(topic string, partitions int32, set map[string]string) *idWriter {
	_, err := d.dial().CreateTopic(topic, partitions, set)
	must(d.b, err)
	cl, err := kgo.NewClient(kgo.SeedBrokers(d.Addr), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(50_000))
	must(d.b, err)
	d.b.Cleanup(cl.Close)
	return &idWriter{d: d, cl: cl, topic: topic, ids: set != nil}
}

// write returns how long n durable records took, and the daemon's processor time.
func (w *idWriter) write(n int, value []byte) (took, cpu time.Duration) {
	b, ctx := w.d.b, context.Background()
	before, err := w.d.CPU()
	must(b, err)
	done := func(_ *kgo.Record, err error) {
		if err != nil {
			b.Error(err)
		}
	}
	took = timed(func() {
		for range n {
			r := &kgo.Record{Topic: w.topic, Value: value}
			if w.next++; w.ids {
				r.Headers = []kgo.RecordHeader{{Key: "message-id", Value: idOf(w.next)}}
			}
			w.cl.Produce(ctx, r, done)
		}
		must(b, w.cl.Flush(ctx))
	})
	after, err := w.d.CPU()
	must(b, err)
	return took, after - before
}

// BenchmarkIDsProduce is the rate of a stock producer with an id on every record, over its rate without ids to a topic
// without a window, in turns against one daemon. The tables are full, so that each new id also costs an old one's exit.
func BenchmarkIDsProduce(b *testing.B) {
	for _, c := range []struct {
		name       string
		size, n    int
		partitions int32
	}{{"100B", 100, 300_000, 1}, {"1KiB", 1 << 10, 100_000, 1}, {"100Bx8", 100, 300_000, 8}} {
		b.Run(c.name, func(b *testing.B) {
			d, value := startDaemon(b), make([]byte, c.size)
			plain := d.idWriter("plain", c.partitions, nil)
			ids := d.idWriter("ids", c.partitions, map[string]string{"sekali.dedup.window.ms": "1h",
				"sekali.dedup.when.full": "forget", "sekali.dedup.max.ids": fmt.Sprint(500_000 / c.partitions)})
			plain.write(c.n, value)
			ids.write(500_000, value[:100])
			var rates, ratios, added []float64
			for range 5 {
				without, cpuWithout := plain.write(c.n, value)
				with, cpuWith := ids.write(c.n, value)
				rates, ratios = append(rates, float64(c.n)/with.Seconds()), append(ratios, without.Seconds()/with.Seconds())
				added = append(added, float64(cpuWith-cpuWithout)/float64(c.n))
			}
			b.ReportMetric(median(ratios), "of-plain")
			b.ReportMetric(median(rates), "records/s")
			b.ReportMetric(median(added), "added-cpu-ns/record")
		})
	}
}

const idsPerBatch = 1000

// idAppend is a batch of records with these ids, as the broker hands it to the log.
func idAppend(b *testing.B, value []byte, id func(i int) int) plog.AppendIn {
	builder := batch.Builder{BaseTime: time.Now().UnixMilli()}
	headers := []batch.Header{{Key: "message-id"}}
	for i := range idsPerBatch {
		headers[0].Value = idOf(id(i))
		builder.Add(batch.Record{Value: value, Headers: headers})
	}
	in := plog.AppendIn{Batch: builder.Done(0, -1, -1, -1)}
	var err error
	in.IDs, in.Checked, err = idmap.Validate(in.Batch, batch.Limits{Deep: true}, "message-id")
	must(b, err)
	return in
}

func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // pools take two
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// lookUp is the time of one lookup among n stored ids, half of which miss. The batches conflict, so that nothing is
// written, and their digests are taken beforehand.
func lookUp(b *testing.B, l *plog.Log, n int) float64 {
	var times []float64
	for range 5 {
		ins := make([]plog.AppendIn, 200)
		for i := range ins {
			ins[i] = idAppend(b, []byte("other"), func(i int) int { return rand.IntN(n) + i%2*n })
		}
		took := timed(func() {
			for _, in := range ins {
				if _, err := l.Append(in); !errors.As(err, new(*batch.RecordError)) {
					b.Fatalf("a batch that conflicts: %v", err)
				}
			}
		})
		times = append(times, float64(took)/float64(len(ins)*idsPerBatch))
	}
	return median(times)
}

// BenchmarkIDsTable is memory and lookup time of one partition's log with a million ids, and with ten million.
func BenchmarkIDsTable(b *testing.B) {
	l, _, err := plog.Open(plog.Options{
		Dir: b.TempDir(), Epoch: 1, FS: vfs.OS(), Clock: clock.Real(), Shared: newBenchShared(b),
		Config: plog.Config{SegmentBytes: 1 << 30, IndexInterval: 4096, IndexBytesMax: 10 << 20,
			IDs: idmap.Config{WindowMs: time.Hour.Milliseconds(), Header: "message-id", MaxIDs: 10_000_000}},
	})
	must(b, err)
	defer func() { must(b, l.Close()) }()
	empty, stored := liveHeap(), 0
	fill := func(n int) (megabytes, lookupNs float64) {
		for ; stored < n; stored += idsPerBatch {
			in := idAppend(b, nil, func(i int) int { return stored + i })
			_, err := l.Append(in)
			must(b, err)
			in.IDs.Release()
		}
		return (liveHeap() - empty) / 1e6, lookUp(b, l, n)
	}
	memory1, lookup1 := fill(1_000_000)
	memory10, lookup10 := fill(10_000_000)
	b.ReportMetric(memory1, "MB-a-million")
	b.ReportMetric(memory10/memory1, "memory-x10")
	b.ReportMetric(lookup1, "lookup-ns")
	b.ReportMetric(lookup10/lookup1, "lookup-x10")
}
