package plog

import (
	"slices"

	"sekali/internal/storage/idmap"
	"sekali/internal/storage/idrun"
)

// FindID returns the offsets of the remembered and pending copies of a message id, or false if the log has no window,
// the table is not loaded, or the id's page of a run is damaged. They may lie above the high watermark.
func (l *Log) FindID(id []byte) (offsets []int64, ok bool) {
	d := l.ids.state.Load()
	if d == nil || !d.serves() || len(id) > idmap.IDBytesMax {
		return nil, false
	}

	ids := []idmap.ID{idmap.IDOf(id)}
	s := idrun.NewSearch(ids)
	defer s.Release()

	inRuns := runHits{[]logHits{{in: d}}}
	d.mu.Lock()
	defer d.mu.Unlock()
	for inRuns.lacks(d) {
		d.mu.Unlock()
		inRuns.of(d).search(s)
		d.mu.Lock()
	}
	if !d.ready.Load() || inRuns.of(d).damaged {
		return nil, false
	}

	inRuns.each(d, func(_ int, h idmap.Hit, _ bool) { offsets = append(offsets, h.Offset) })
	d.table.Find(ids, func(_ int, h idmap.Hit) { offsets = append(offsets, h.Offset) })
	slices.Sort(offsets)
	return slices.Compact(offsets), true
}
