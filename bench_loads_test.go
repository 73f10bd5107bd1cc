package sekali_test

import (
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"sekali"
	"sekali/internal/testkit/porttest"
)

// BenchmarkLoads has loads of small records for which the other embedded stores have no counterpart: keys over many
// partitions, message ids, and a connection over loopback.
func BenchmarkLoads(b *testing.B) {
	for _, via := range []string{"Open", "Connect"} {
		for _, partitions := range []int32{1, 16, 128} {
			b.Run(fmt.Sprintf("%s/unwaited/partitions=%d", via, partitions), func(b *testing.B) {
				unwaited(b, loaded(b, via, partitions, nil))
			})
		}
		b.Run(via+"/writers=64", func(b *testing.B) { writers(b, loaded(b, via, 1, nil), false) })
		b.Run(via+"/writers=64/ids", func(b *testing.B) { writers(b, loaded(b, via, 1, window), true) })
	}
}

// loaded returns a DB with the topic t.
func loaded(b *testing.B, via string, partitions int32, settings map[string]string) *sekali.DB {
	addr := porttest.Peers(b, 1)[0]
	db, err := sekali.Open(b.Context(), b.TempDir(), sekali.Options{Log: slog.New(slog.DiscardHandler),
		Settings: map[string]string{"listeners": "PLAINTEXT://" + addr}})
	check(err)
	b.Cleanup(func() { check(db.Close()) })
	check(db.EnsureTopic(b.Context(), "t", partitions, settings))
	if via == "Open" {
		return db
	}

	remote, err := sekali.Connect(b.Context(), []string{addr}, sekali.ConnectOptions{})
	check(err)
	b.Cleanup(func() { check(remote.Close()) })
	return remote
}

func unwaited(b *testing.B, db *sekali.DB) {
	ctx, value := b.Context(), make([]byte, 100)
	a := db.Appender(ctx, "t", sekali.AppenderOptions{})

	b.ResetTimer()
	var key []byte
	for n := range b.N {
		key = strconv.AppendInt(key[:0], int64(n), 10)
		_, err := a.Append(ctx, sekali.Record{Key: key, Value: value})
		check(err)
	}
	check(a.Flush(ctx))
	reportRate(b)
}

func writers(b *testing.B, db *sekali.DB, ids bool) {
	var next atomic.Int64
	var all sync.WaitGroup
	value := make([]byte, 100)

	b.ResetTimer()
	for range 64 {
		all.Go(func() {
			for n := next.Add(1); n <= int64(b.N); n = next.Add(1) {
				r := sekali.Record{Value: value}
				if ids {
					r.ID = strconv.FormatInt(n, 10)
				}
				_, err := db.Append(b.Context(), "t", r)
				check(err)
			}
		})
	}
	all.Wait()
	reportRate(b)
}

func reportRate(b *testing.B) {
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds()/1000, "krec/s")
}
