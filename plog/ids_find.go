package plog

import "sekali/internal/idmap"

// FindID returns the offsets of the remembered and pending copies of a message id, or false if the log has no window or
// the table is not loaded. They may lie above the high watermark.
func (l *Log) FindID(id []byte) (offsets []int64, ok bool) {
	d := l.ids.state.Load()
	if d == nil || !d.ready.Load() || len(id) > idmap.IDBytesMax {
		return nil, false
	}

	ids := []idmap.ID{idmap.IDOf(id)}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.table.Find(ids, func(_ int, h idmap.Hit) { offsets = append(offsets, h.Offset) })
	return offsets, true
}
