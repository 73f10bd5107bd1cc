// Package start_test compares how long a Go test waits for its broker.
package start_test

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/sekalitest"
)

// scope stops a broker after one round, not after the whole benchmark.
type scope struct {
	testing.TB
	cleanups []func()
}

func (s *scope) Cleanup(f func()) { s.cleanups = append(s.cleanups, f) }

func startSekali(t testing.TB) []string { return sekalitest.Start(t, sekalitest.Topic("t", 1)).Addrs() }

func startFake(t testing.TB) []string {
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c.ListenAddrs()
}

// firstRecord is the time from a broker's start to the first acknowledgement that an idempotent producer gets.
func firstRecord(b *testing.B, start func(testing.TB) []string) time.Duration {
	s := &scope{TB: b}
	defer func() {
		for _, f := range slices.Backward(s.cleanups) {
			f()
		}
	}()
	began := time.Now()
	cl, err := kgo.NewClient(kgo.SeedBrokers(start(s)...), kgo.ProducerLinger(0))
	if err != nil {
		b.Fatal(err)
	}
	s.Cleanup(cl.Close)
	if err := cl.ProduceSync(b.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		b.Fatal(err)
	}
	return time.Since(began)
}

// BenchmarkFirstRecord runs sekalitest and kfake in turn. It reports their medians and the ratio of these, and
// sekalitest's slowest round.
func BenchmarkFirstRecord(b *testing.B) {
	var ours, fake []time.Duration
	for b.Loop() {
		ours, fake = append(ours, firstRecord(b, startSekali)), append(fake, firstRecord(b, startFake))
	}
	slices.Sort(ours)
	slices.Sort(fake)
	median := len(ours) / 2
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ours[median].Seconds()*1000, "sekalitest-ms")
	b.ReportMetric(ours[len(ours)-1].Seconds()*1000, "sekalitest-max-ms")
	b.ReportMetric(fake[median].Seconds()*1000, "kfake-ms")
	b.ReportMetric(float64(ours[median])/float64(fake[median]), "x-kfake")
}
