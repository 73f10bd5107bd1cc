package idmap

import (
	"maps"
	"slices"
)

// Run is settled ids of one date, in the order of settling. For a run on disk, see RunInfo.
type Run struct {
	Stamp
	Entries []Entry
}

// Txn is the pending ids of one open transaction.
type Txn struct {
	Producer
	Entries []Entry
}

// Runs copies the ids at the positions [from, to) that are still remembered.
func (t *Table) Runs(from, to int64) (runs []Run) {
	from, to = max(from, t.head), min(to, t.tail)
	all := make([]Entry, 0, max(to-from, 0))
	for from < to {
		when, end := t.stampAt(from)
		end = min(end, to)
		c, i := t.settledAt(from)
		before := len(all)
		all = c.appendRemembered(all, i, int(end-c.first))
		from = end

		// A date can go on over several chunks. Its entries lie side by side in all, so the last run is only extended.
		switch n := len(runs); {
		case len(all) == before:
		case n > 0 && runs[n-1].Stamp == when:
			runs[n-1].Entries = all[before-len(runs[n-1].Entries):]
		default:
			runs = append(runs, Run{when, all[before:]})
		}
	}
	return runs
}

// Txns copies the pending ids, by ascending producer id.
func (t *Table) Txns() (txns []Txn) {
	for _, pid := range slices.Sorted(maps.Keys(t.txns)) {
		x := Txn{Producer: t.txns[pid].Producer}
		for _, c := range t.txns[pid].chunks {
			x.Entries = c.appendRemembered(x.Entries, 0, len(c.items))
		}
		if len(x.Entries) > 0 {
			txns = append(txns, x)
		}
	}
	return txns
}

// Restore enters what Runs and Txns have copied.
func (t *Table) Restore(runs []Run, txns []Txn) {
	for _, r := range runs {
		for _, e := range r.Entries {
			t.settle(e, e.Digest.hash(), r.Stamp)
		}
	}

	for _, x := range txns {
		into := t.open(x.Producer)
		for _, e := range x.Entries {
			t.pend(into, e, e.Digest.hash())
		}
	}
}

// Without returns a copy of a restored table that lacks some of the entries in memory, and does not count them in Held.
func (t *Table) Without(lost func(Entry) bool) *Table {
	runs, txns := t.Runs(t.Positions()), t.Txns()
	for i := range runs {
		runs[i].Entries = slices.DeleteFunc(runs[i].Entries, lost)
	}
	for i := range txns {
		txns[i].Entries = slices.DeleteFunc(txns[i].Entries, lost)
	}

	rest := new(Table)
	rest.RestoreMarks(t.filed.marks)
	rest.Restore(runs, txns)
	return rest
}

// OldestOffset returns the offset of the oldest settled id in memory, or -1 if there is none.
func (t *Table) OldestOffset() int64 {
	if t.head == t.tail {
		return -1
	}
	c, i := t.settledAt(t.head)
	return c.offset(i)
}
