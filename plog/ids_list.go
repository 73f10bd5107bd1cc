package plog

import "sekali/internal/idmap"

// IDs returns a copy of the id table, or false if the log has no window or the table is not loaded. Writers wait
// meanwhile.
func (l *Log) IDs() (settled []idmap.Run, pending []idmap.Txn, ok bool) {
	d := l.ids.state.Load()
	if d == nil || !d.ready.Load() {
		return nil, nil, false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.table.Runs(d.table.Positions()), d.table.Txns(), true
}
