package plog

import (
	"cmp"
	"slices"

	"sekali/internal/storage/idmap"
	"sekali/internal/storage/idrun"
)

// IDs returns a copy of all ids, or false if the log has no window, the table is not loaded or a run is damaged. Those
// in runs come first, by offset, and are all read into memory. Writers wait while the table is copied.
func (l *Log) IDs() (settled []idmap.Run, pending []idmap.Txn, ok bool) {
	d := l.ids.state.Load()
	if d == nil {
		return nil, nil, false
	}

	d.mu.Lock()
	if !d.ready.Load() {
		d.mu.Unlock()
		return nil, nil, false
	}
	set, marks, floor := d.runs.Pin(), d.table.Marks(), d.table.RunFloor()
	_, tail := d.table.Positions()
	young, pending := d.table.Runs(d.table.Unfiled(), tail), d.table.Txns()
	d.mu.Unlock()

	defer set.Unpin()
	old, err := d.listRuns(set, floor)
	if err != nil {
		return nil, nil, false
	}
	return append(datedBy(marks, old), young...), pending, true
}

// listRuns returns the entries of runs from an offset on, by offset.
func (d *dedup) listRuns(set *idrun.Set, floor int64) (all []runHit, err error) {
	for _, run := range set.Runs() {
		err := run.Each(func(e idmap.Entry) error {
			if e.Offset >= floor {
				all = append(all, runHit{Entry: e})
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}

	slices.SortFunc(all, func(a, b runHit) int { return cmp.Compare(a.Offset, b.Offset) })
	return d.verifyHits(all), nil
}

// datedBy groups ascending entries under the date of the first mark that reaches up to each.
func datedBy(marks []idmap.Mark, entries []runHit) (dated []idmap.Run) {
	for _, e := range entries {
		for len(marks) > 1 && marks[0].High < e.Offset {
			marks = marks[1:]
		}
		if len(dated) == 0 || dated[len(dated)-1].Stamp != marks[0].Stamp {
			dated = append(dated, idmap.Run{Stamp: marks[0].Stamp})
		}

		last := &dated[len(dated)-1]
		last.Entries = append(last.Entries, e.Entry)
	}
	return dated
}
