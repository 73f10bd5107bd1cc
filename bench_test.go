package sekali_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/internal/testkit/porttest"
)

// BenchmarkAppend compares Append with franz-go over loopback on one node: each caller writes 16 records of 1 KiB to a
// partition of its own and waits for the acknowledgement. The two take turns, so that both meet the same disk.
func BenchmarkAppend(b *testing.B) {
	for _, durability := range []string{"fsync", "written"} {
		for _, callers := range []int{1, 16} {
			b.Run(fmt.Sprintf("%s/callers=%d", durability, callers), func(b *testing.B) { compare(b, durability, callers) })
		}
	}
}

func compare(b *testing.B, durability string, callers int) {
	const records, size, turn = 16, 1 << 10, 256
	ctx, addr := b.Context(), porttest.Peers(b, 1)[0]
	db, err := sekali.Open(ctx, b.TempDir(), sekali.Options{Log: slog.New(slog.DiscardHandler),
		Settings: map[string]string{"listeners": "PLAINTEXT://" + addr, "sekali.durability": durability}})
	check(err)
	defer func() { check(db.Close()) }()
	check(db.EnsureTopic(ctx, "t", int32(callers), nil))
	// ProduceSync ends the default linger when all its records are queued, so each call is one batch.
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	check(err)
	defer client.Close()
	value := make([]byte, size)
	_, err = rand.Read(value)
	check(err)

	inProcess := func(ctx context.Context, partition int32) error {
		rs := make([]sekali.Record, records)
		for i := range rs {
			rs[i] = sekali.Record{Value: value, Partition: &partition}
		}
		_, err := db.Append(ctx, "t", rs...)
		return err
	}
	loopback := func(ctx context.Context, partition int32) error {
		rs := make([]*kgo.Record, records)
		for i := range rs {
			rs[i] = &kgo.Record{Topic: "t", Value: value, Partition: partition}
		}
		return client.ProduceSync(ctx, rs...).FirstErr()
	}
	take := func(write func(context.Context, int32) error) time.Duration {
		var wg sync.WaitGroup
		var done atomic.Int32
		began := time.Now()
		for partition := range int32(callers) {
			wg.Go(func() {
				for done.Add(1) <= turn {
					check(write(ctx, partition))
				}
			})
		}
		wg.Wait()
		return time.Since(began)
	}
	take(inProcess)
	take(loopback)
	var ours, theirs time.Duration
	for b.Loop() {
		ours += take(inProcess)
		theirs += take(loopback)
	}
	mib := float64(b.N) * turn * records * size / (1 << 20)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(mib/ours.Seconds(), "append-MiB/s")
	b.ReportMetric(mib/theirs.Seconds(), "franz-go-MiB/s")
	b.ReportMetric(theirs.Seconds()/ours.Seconds(), "ratio")
}
