package trio

import (
	"fmt"
	"time"

	"sekali/index"
)

var (
	txnCommits = [2]string{event("transactions committed under TV1"), event("transactions committed under TV2")}

	txnAborts         = event("transactions aborted by their producer")
	forcedAborts      = event("transactions aborted by their coordinator")
	fencedProducers   = event("producers fenced by a successor")
	timedOutProducers = event("producers fenced by a timeout")
	skippedRecords    = event("aborted records skipped")
	compactedTxns     = event("markers and aborted records found compacted")
	processedRanges   = event("input ranges processed")
	unstableOffsets   = event("offset fetches that met an open transaction")
	lateTxnMessages   = event("late markers, verifications and responses")
	deathsAmidMarkers = event("coordinators ended after a marker")
)

// verdict is how a transaction ends.
type verdict uint8

const (
	undecided verdict = iota
	committed
	aborted
)

func (v verdict) String() string { return [...]string{"undecided", "committed", "aborted"}[v] }

func verdictOf(commit bool) verdict {
	if commit {
		return committed
	}
	return aborted
}

// transaction is the oracle's account of one transaction. Every witness of its outcome must agree with the first: a
// response to EndTxn, a marker in any partition, a read_committed reader, a fetched offset. world.mu guards it.
type transaction struct {
	name    string
	began   time.Time
	wish    verdict // what its producer has asked for
	outcome verdict
	witness string

	onCommit func() // runs when the first witness says so
}

// decide enters a witness's account of an outcome; under world.mu.
func (w *world) decide(t *transaction, v verdict, witness func() string) {
	switch {
	case t.outcome == v:
	case t.outcome != undecided:
		w.failf("transaction %s is not atomic: %v, says %s; %v, says %s", t.name, t.outcome, t.witness, v, witness())
	case v == committed && t.wish != committed:
		w.failf("transaction %s is committed although its producer has not asked for that, says %s", t.name, witness())
	default:
		t.outcome, t.witness = v, witness()
		w.trace.printf("transaction %s is %v, says %s", t.name, v, t.witness)
		if v == aborted && t.wish != aborted {
			w.count(forcedAborts)
		}
		if v == committed && t.onCommit != nil {
			t.onCommit()
		}
	}
}

// judge applies the markers that have become known below an offset to the records that they end.
func (h *history) judge(end int64) {
	for ; h.judged < end; h.judged++ {
		r := h.records[h.judged]
		switch {
		case r == nil || !r.transactional || h.place.internal():
		case r.ends == undecided:
			h.open[r.producer] = append(h.open[r.producer], r)
		default:
			for _, ended := range h.open[r.producer] {
				h.w.decide(h.transactionOf(ended), r.ends, func() string {
					return fmt.Sprintf("the marker at %d of %v", r.offset, h.place)
				})
				if r.ends == committed {
					h.newest[ended.key] = max(h.newest[ended.key], ended.offset)
				}
			}
			delete(h.open, r.producer)
		}
	}
}

func (h *history) transactionOf(r *record) *transaction {
	t := h.transactions[r.origin]
	if t == nil {
		h.failf("%v at %d belongs to no transaction", r.content, r.offset)
		return new(transaction)
	}
	return t
}

// dispensable reports whether compaction may remove a record whatever its key: a marker, or one that was aborted.
func (h *history) dispensable(r *record) bool {
	return r.transactional && !h.place.internal() && (r.ends != undecided || h.transactionOf(r).outcome == aborted)
}

// isolate does what a read_committed consumer does with a response, and takes what that shows or skips as a witness.
func (h *history) isolate(records []record, list []index.AbortedTxn, witness string) {
	skipping := map[int64]bool{}
	for i := range records {
		r := &records[i]
		for ; len(list) > 0 && list[0].First <= r.offset; list = list[1:] {
			skipping[list[0].PID] = true
		}
		switch {
		case !r.transactional || r.ends == committed:
		case r.ends == aborted:
			delete(skipping, r.producer)
		default:
			if skipping[r.producer] {
				h.w.count(skippedRecords)
			}
			h.w.decide(h.transactionOf(r), verdictOf(!skipping[r.producer]), func() string {
				return fmt.Sprintf("%s, with read_committed at %d of %v", witness, r.offset, h.place)
			})
		}
	}
}
