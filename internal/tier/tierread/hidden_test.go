package tierread

import (
	"testing"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/storage/plog"
)

// The aborted transaction fills several chunks and reaches into a second object. The cache has room for one chunk.
func TestSkippingMarkersSkipsAbortedRecordsOnlyForCommitted(t *testing.T) {
	const pid, first, marker = 7, 2, 20

	withRig(t, 0, func(r *rig) {
		all := dense(32)
		for offset := int64(first); offset < marker; offset++ {
			b := batch.Builder{}
			b.Add(batch.Record{Value: make([]byte, chunkBytes/5)})
			all[offset] = b.Done(batch.AttrTransactional, pid, 0, 0)
			all[offset].Stamp(offset, 0)
		}
		all[marker] = batch.AppendMarker(nil, marker, 0, batch.Marker{PID: pid})
		r.aborted = []index.AbortedTxn{{PID: pid, First: first, Last: marker, Stable: marker + 1}}
		p, _ := r.upload(32, all...)

		for _, c := range []struct {
			committed  bool
			from, want int64
		}{{true, first, marker + 1}, {false, first, first}, {false, marker, marker + 1}, {true, 9, marker + 1}} {
			out, err := read(p, plog.ReadIn{From: c.from, Committed: c.committed, SkipEmpty: true, SkipMarkers: true})
			if err != nil || out.Size == 0 || batch.View(out.Parts[0]).BaseOffset() != c.want || len(out.Aborted) > 0 {
				t.Errorf("%+v: %d bytes, aborted %v, %v", c, out.Size, out.Aborted, err)
			}
		}

		if out, err := read(p, plog.ReadIn{From: 9, ReportAborted: true}); err != nil || len(out.Aborted) != 1 {
			t.Errorf("reported as aborted: %v, %v", out.Aborted, err)
		}
	})
}
