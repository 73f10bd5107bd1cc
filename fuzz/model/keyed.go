package model

import (
	"errors"
	"fmt"
	"slices"

	"sekali/pidmap"
)

// ErrCompacted: a compacted log does not show what it must.
var ErrCompacted = errors.New("compaction changed what counts")

// Keyed is the history of a compacted partition: every batch and marker as it was when it was shown first, and what
// compaction may have made of it since. Its owner is one goroutine.
type Keyed struct {
	Entries []*Entry // from offset 0 on, without a hole
	Horizon int64    // delete.retention.ms
	Start   int64    // what ends at or below it need not be there

	reach   int64 // compaction may have come to what lies below
	cleaned int64 // wall clock of the last compaction
	open    map[int64]*span
	states  map[int64]*State
}

// Entry is one batch, or the marker of a transaction.
type Entry struct {
	Batch
	Txn, Marker, Commit bool
	Records             []Record

	txn     *span
	there   bool  // as Same found it last
	horizon int64 // of a marker without data: the first compaction from then on may remove it; 0: none yet
}

// Record is one record of an Entry.
type Record struct {
	Offset, Time int64
	Key, Value   string
	Tombstone    bool

	there   bool
	horizon int64
}

// span is a transaction of the partition.
type span struct {
	entries      []*Entry
	ended, valid bool
}

// NewKeyed is the history of an empty partition.
func NewKeyed(horizonMs int64) *Keyed {
	return &Keyed{Horizon: horizonMs, open: map[int64]*span{}, states: map[int64]*State{}}
}

// End is the offset behind the last entry.
func (k *Keyed) End() int64 {
	if len(k.Entries) == 0 {
		return 0
	}
	return k.Entries[len(k.Entries)-1].Last + 1
}

// Add takes the next entry of the log, before any compaction can have come to it.
func (k *Keyed) Add(e *Entry) error {
	if e.Base != k.End() {
		return fmt.Errorf("%w: %d follows on %d", ErrCompacted, e.Base, k.End()-1)
	}
	k.Entries = append(k.Entries, e)
	s := k.states[e.PID]
	if s == nil {
		s = &State{}
		k.states[e.PID] = s
	}
	if !e.Marker {
		if s.take(&e.Batch); e.Txn {
			k.join(e, s)
		}
		return nil
	}
	if !s.Known || e.Epoch > s.Epoch {
		*s = State{Known: true, Epoch: e.Epoch}
	}
	s.LastTime, s.Txn = e.Time, nil
	if e.txn = k.open[e.PID]; e.txn == nil {
		e.txn = &span{}
	}
	e.txn.ended, e.txn.valid = true, e.Commit
	delete(k.open, e.PID)
	return nil
}

// join makes an entry part of its producer's transaction.
func (k *Keyed) join(e *Entry, s *State) {
	if e.txn = k.open[e.PID]; e.txn == nil {
		e.txn = &span{}
		k.open[e.PID] = e.txn
	}
	e.txn.entries = append(e.txn.entries, e)
	s.Txn = &e.txn.entries[0].Batch
}

// counts: the entry's records are committed, or need no commit.
func (e *Entry) counts() bool { return e.txn == nil || e.txn.ended && e.txn.valid }

// Cleaning says that a compaction begins at a wall clock time, which may look at everything below stable. Same was
// called since the one before. It meets tombstones, and markers without data, of which some for the first time: that
// begins their horizon.
func (k *Keyed) Cleaning(stable, wall int64) {
	k.reach, k.cleaned = max(k.reach, stable), max(k.cleaned, wall)
	for _, e := range k.Entries {
		if e.Base >= stable {
			return
		}
		if e.Marker && !e.txn.there() {
			e.horizon = earlier(e.horizon, wall+k.Horizon)
		}
		for i := range e.Records {
			if r := &e.Records[i]; r.Tombstone {
				r.horizon = earlier(r.horizon, wall+k.Horizon)
			}
		}
	}
}

// earlier is the horizon that may count: a compaction that died has left none, and the clock may have gone back since.
func earlier(horizon, now int64) int64 {
	if horizon == 0 {
		return now
	}
	return min(horizon, now)
}

// there reports whether a batch of the transaction is in the log, at least an empty one.
func (t *span) there() bool {
	for _, e := range t.entries {
		if e.there {
			return true
		}
	}
	return false
}

// passed reports whether a compaction may have removed what has this horizon.
func (k *Keyed) passed(horizon int64) bool { return horizon != 0 && k.cleaned >= horizon }

// newest is the offset of the newest record of every key that counts, where compaction can have seen it.
func (k *Keyed) newest(below int64) map[string]int64 {
	m := map[string]int64{}
	for _, e := range k.Entries {
		if e.Base >= below {
			break
		}
		for i := range e.Records {
			if e.counts() {
				m[e.Records[i].Key] = e.Records[i].Offset
			}
		}
	}
	return m
}

// Same compares all that is in the log with the history. Every entry is there, or may be gone: of records only those
// that a newer one of their key stands for, those of aborted transactions, and tombstones whose horizon has passed; of
// markers those whose transaction has nothing left, a horizon ago. What is there is where it was and as it was.
func (k *Keyed) Same(got []*Entry) error {
	newest := k.newest(k.reach)
	for _, e := range k.Entries {
		if e.Last < k.Start {
			e.deleted()
			continue
		}
		var g *Entry
		if len(got) > 0 && got[0].Base <= e.Base {
			g, got = got[0], got[1:]
		}
		if e.there = g != nil; e.there && !e.heads(g) {
			return fmt.Errorf("%w: a batch reads as %+v, it was %+v", ErrCompacted, g.Batch, e.Batch)
		}
		if !e.there && e.Marker {
			if err := k.unmarked(e); err != nil {
				return err
			}
		}
		if err := k.sameRecords(e, g, newest); err != nil {
			return err
		}
	}
	if len(got) > 0 {
		return fmt.Errorf("%w: a batch at %d, the log ended at %d", ErrCompacted, got[0].Base, k.End())
	}
	return nil
}

// deleted notes that the entry lies below the log start.
func (e *Entry) deleted() {
	e.there = false
	for i := range e.Records {
		e.Records[i].there = false
	}
}

// heads compares what compaction never changes.
func (e *Entry) heads(g *Entry) bool {
	return e.Base == g.Base && e.Last == g.Last && e.PID == g.PID && e.Epoch == g.Epoch && e.First == g.First &&
		e.Txn == g.Txn && e.Marker == g.Marker && e.Commit == g.Commit && e.Leader == g.Leader
}

// unmarked judges a marker that is not there.
func (k *Keyed) unmarked(e *Entry) error {
	switch {
	case e.Base >= k.reach:
		return fmt.Errorf("%w: the marker at %d is gone, where nothing was compacted", ErrCompacted, e.Base)
	case e.txn.there():
		return fmt.Errorf("%w: the marker at %d is gone, and the data of its transaction are there", ErrCompacted, e.Base)
	case !k.passed(e.horizon):
		return fmt.Errorf("%w: the marker at %d is gone before its horizon %d", ErrCompacted, e.Base, e.horizon)
	}
	return nil
}

// sameRecords compares the records of an entry with what is left of it; g is nil where nothing is.
func (k *Keyed) sameRecords(e, g *Entry, newest map[string]int64) error {
	var left []Record
	if g != nil {
		left = g.Records
	}
	for i := range e.Records {
		r := &e.Records[i]
		if r.there = len(left) > 0 && left[0].Offset == r.Offset; r.there {
			if l := left[0]; l.Key != r.Key || l.Value != r.Value || l.Time != r.Time || l.Tombstone != r.Tombstone {
				return fmt.Errorf("%w: record %d reads as %+v, it was %+v", ErrCompacted, r.Offset, l, *r)
			}
			left = left[1:]
			continue
		}
		if e.Base >= k.reach || e.txn != nil && !e.txn.ended {
			return fmt.Errorf("%w: record %d is gone, where nothing was compacted", ErrCompacted, r.Offset)
		}
		if e.counts() && newest[r.Key] <= r.Offset && !(r.Tombstone && k.passed(r.horizon)) {
			return fmt.Errorf("%w: record %d, the newest of %s, is gone: %+v", ErrCompacted, r.Offset, r.Key, *r)
		}
	}
	if len(left) > 0 {
		return fmt.Errorf("%w: the batch at %d holds a record %d it never had", ErrCompacted, e.Base, left[0].Offset)
	}
	return nil
}

// Truncate takes out the entries from end on, which a power cut took. The partition has no transactions.
func (k *Keyed) Truncate(end int64) {
	for len(k.Entries) > 0 && k.End() > end {
		k.Entries = k.Entries[:len(k.Entries)-1]
	}
	k.reach = min(k.reach, end)
}

// Clean tells whether what lies below dirty is compacted, as Same found it: every key stands there once, nothing that
// was aborted is left.
func (k *Keyed) Clean(dirty int64) error {
	newest := k.newest(dirty)
	for _, e := range k.Entries {
		if e.Base >= dirty {
			break
		}
		for _, r := range e.Records {
			if r.there && !(e.counts() && newest[r.Key] == r.Offset) {
				return fmt.Errorf("%w: record %d of %s is there, below %d all is clean", ErrCompacted, r.Offset, r.Key, dirty)
			}
		}
	}
	return nil
}

// Committed lists the records a read_committed reader must get from offsets in [from, to), as Same found the log.
func (k *Keyed) Committed(from, to int64) (offsets []int64) {
	for _, e := range k.Entries {
		for _, r := range e.Records {
			if r.there && e.counts() && r.Offset >= from && r.Offset < to {
				offsets = append(offsets, r.Offset)
			}
		}
	}
	return offsets
}

// Window lists which of the Entries are recognised when they come again.
func (k *Keyed) Window() (entries []int) {
	for i, e := range k.Entries {
		if slices.Contains(k.states[e.PID].Slots, &e.Batch) {
			entries = append(entries, i)
		}
	}
	return entries
}

// SameProducers compares what the partition knows of its producers with what follows from the history (I14). Nobody is
// idle long enough to be forgotten.
func (k *Keyed) SameProducers(all []pidmap.Producer) error {
	for i := range all {
		s := k.states[all[i].PID]
		if s == nil {
			return fmt.Errorf("producer %d is known, but never wrote here", all[i].PID)
		}
		if why := s.differs(&all[i]); why != "" {
			return fmt.Errorf("producer %d: %s", all[i].PID, why)
		}
	}
	if len(all) != len(k.states) {
		return fmt.Errorf("%d producers are known, %d wrote here", len(all), len(k.states))
	}
	return nil
}
