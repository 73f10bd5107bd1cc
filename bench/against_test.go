//go:build linux

package bench

import (
	"os"
	"testing"

	"sekali/internal/testkit/rawclient"
)

// BenchmarkFetchAgainst compares the processor time of a Fetch of 1 MB with that of the daemon that BENCH_OTHER_DAEMON
// names, for batches of several sizes. Both read 32 MB from the page cache, in turns of eight requests. Without the
// variable both are the same program, which shows the noise.
func BenchmarkFetchAgainst(b *testing.B) {
	for _, shape := range []struct {
		name                   string
		batches, records, size int
	}{{"170B", 6000, 1, 100}, {"1KB", 900, 1, 1024}, {"16KB", 60, 16, 1024}} {
		b.Run(shape.name, func(b *testing.B) {
			fetchAgainst(b, newPayload(shape.batches, shape.records, shape.size))
		})
	}
}

func fetchAgainst(b *testing.B, p *payload) {
	const blocks, turn, piece = 32, 8, 60
	var askers [2]*asker
	for i, program := range []string{"", os.Getenv("BENCH_OTHER_DAEMON")} {
		d := &daemon{b: b, dir: b.TempDir(), flags: []string{"--durability=written"}, other: program}
		d.start()
		d.fill(&payload{views: p.views[:piece], records: p.records}, blocks*len(p.views)/piece, func() {})
		a := newAsker(b, d.Process)
		b.Cleanup(func() { must(b, a.c.Close()); must(b, d.Kill()) })
		askers[i] = a
	}
	size := len(p.views) * len(p.views[0])
	var fetches [][]byte
	for i := range blocks {
		r := rawclient.Fetch(12, "bench", 0, int64(i*len(p.views)*p.records))
		r.Topics[0].Partitions[0].PartitionMaxBytes = int32(size)
		fetches = append(fetches, rawclient.Frame(1, "bench", r))
	}
	var times, cpus pairs
	for at := 0; b.Loop(); at = (at + turn) % blocks {
		took, cpu := askers[0].askAll(fetches[at:at+turn], size)
		otherTook, otherCPU := askers[1].askAll(fetches[at:at+turn], size)
		times.add(took, otherTook, turn)
		cpus.add(cpu, otherCPU, turn)
	}
	times.report(b, "ns/fetch", "other-ns/fetch", "of-other")
	cpus.report(b, "cpu-ns/fetch", "other-cpu-ns/fetch", "cpu-of-other")
}
