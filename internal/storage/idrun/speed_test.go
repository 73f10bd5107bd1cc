package idrun

import (
	"testing"

	"sekali/internal/storage/idmap"
	"sekali/internal/vfs"
)

const benchIDs, benchBatch = 1 << 20, 500

func diskDir(b *testing.B) *Dir { return NewDir(vfs.OS(), b.TempDir(), new(idmap.Node)) }

func discard(b *testing.B, r *Run) {
	r.Close()
	succeeds(b, r.dir.fs.Remove(r.name))
}

func reportPerID(b *testing.B, ids int) {
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(ids), "ns/id")
}

func BenchmarkSearch(b *testing.B) {
	r := write(b, diskDir(b), entries(0, benchIDs))
	defer r.Close()

	for name, from := range map[string]int{"stored": 0, "new": benchIDs} {
		ids := idsOf(entries(from, benchIDs))
		b.Run(name, func(b *testing.B) {
			for at := 0; b.Loop(); at = (at + benchBatch) % (benchIDs - benchBatch) {
				s := NewSearch(ids[at : at+benchBatch])
				succeeds(b, s.In(r, func(int, idmap.Entry) {}))
				s.Release()
			}
			reportPerID(b, benchBatch)
		})
	}
}

// BenchmarkEvictedFilter searches for new ids in a run whose small filter has left the page cache.
func BenchmarkEvictedFilter(b *testing.B) {
	d := diskDir(b)
	r := write(b, d, entries(0, 1_000_000))
	info, fresh := r.Info(), entries(1_000_000, 5000)

	for name, prepare := range map[string]func(*vfs.Mapping){
		"as-opened": func(*vfs.Mapping) {}, "page-by-page": (*vfs.Mapping).Scatter,
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				r.Close() // a mapped page cannot be dropped

				var err error
				r, err = d.Open(info)
				succeeds(b, err)
				succeeds(b, r.file.Uncache(0, Bytes(info)))

				prepare(r.mapping)
				_, err = find(r, fresh)
				succeeds(b, err)
			}
		})
	}
	r.Close()
}

func BenchmarkWrite(b *testing.B) {
	d, all := diskDir(b), entries(0, 4*idmap.FileIDs)
	for b.Loop() {
		discard(b, write(b, d, all))
	}
	reportPerID(b, len(all))
}

func BenchmarkMerge(b *testing.B) {
	d := diskDir(b)
	var in []*Run
	for from := 0; from < benchIDs; from += benchIDs / 4 {
		r := write(b, d, entries(from, benchIDs/4))
		defer r.Close()
		in = append(in, r)
	}

	for b.Loop() {
		discard(b, merge(b, d, idmap.Sizes{}.Filled().MergeStep, in...))
	}
	reportPerID(b, benchIDs)
}
