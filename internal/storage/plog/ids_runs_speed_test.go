package plog

import (
	"fmt"
	"testing"

	"sekali/internal/clock"
	"sekali/internal/storage/idmap"
	"sekali/internal/vfs"
)

// BenchmarkAppendWithIDs appends batches of 500 new ids to logs on the machine's disk, with their ticks and merges.
func BenchmarkAppendWithIDs(b *testing.B) {
	for _, partitions := range []int{1, 6} {
		for _, c := range []struct {
			name     string
			firstRun int
		}{{"table", 1 << 30}, {"runs", idmap.FileIDs}} {
			b.Run(fmt.Sprintf("%s/%d", c.name, partitions), func(b *testing.B) {
				appendIDs(b, partitions, &idmap.Node{Sizes: idmap.Sizes{FirstRun: c.firstRun}})
			})
		}
	}
}

func appendIDs(b *testing.B, partitions int, node *idmap.Node) {
	const size, perTick = 500, 200
	x := newIDTopic(b, partitions, onNode(node), func(o *Options) { o.Config.SegmentBytes = 256 << 20 })
	for _, r := range x.parts {
		r.close()
		clear(r.marks.at)
		r.fs, r.o.Dir, r.o.Clock = vfs.OS(), b.TempDir(), clock.Real()
		r.open(true)
		defer r.close()
	}
	x.show()

	for i := 0; b.Loop(); i++ {
		b.StopTimer()
		batch := in(withID(-1, -1, 0, series(i*size, size)...))
		b.StartTimer()

		_, err := x.parts[i%partitions].log.Append(batch)
		succeeds(b, err)
		if i%perTick == 0 {
			x.pass(0)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/size, "ns/id")
}
