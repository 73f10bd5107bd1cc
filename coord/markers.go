package coord

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"sekali/batch"
)

// completion is a decided transaction whose markers are under way (spec/transactions.md 8). Owner: the shard, but any
// goroutine may settle a partition, so that the shard is woken for the last one alone.
type completion struct {
	e        *entry
	marker   batch.Marker
	tps      []TP          // ordered by sortTPs
	settled  []atomic.Bool // of each: its marker is durable, or is not needed any more
	left     atomic.Int32  // partitions that are not settled; who settles the last one sees to finish
	answer   func()        // nil: nobody waits, or it was answered
	answerAt time.Duration
	prepare  int64 // journal offset of the decision
}

// settle ends the wait for partition i, and reports whether this call has ended the last one.
func (comp *completion) settle(i int) (last bool) {
	return !comp.settled[i].Swap(true) && comp.left.Add(-1) == 0
}

// waiting returns the partitions that are not settled.
func (comp *completion) waiting() []TP {
	tps := make([]TP, 0, len(comp.tps))
	for i, tp := range comp.tps {
		if !comp.settled[i].Load() {
			tps = append(tps, tp)
		}
	}
	return tps
}

// waits reports whether the marker of a partition is still to come.
func (comp *completion) waits(tp TP) bool {
	for _, named := range [...]TP{tp, {Topic: tp.Topic, Partition: tp.Partition}} {
		if i, ok := slices.BinarySearchFunc(comp.tps, named, compareTPs); ok && !comp.settled[i].Load() {
			return true
		}
	}
	return false
}

func (comp *completion) reply() {
	if fn := comp.answer; fn != nil {
		comp.answer = nil
		fn()
	}
}

// complete sends the markers of e, whose Prepare record is durable (I9). redo: some may be there already. answer, if
// not nil, runs when the transaction is complete, or when it has waited long enough.
func (s *shard) complete(e *entry, redo bool, answer func()) {
	comp := &completion{
		e: e, tps: e.t.tps, settled: make([]atomic.Bool, len(e.t.tps)), answer: answer, prepare: e.committed,
		marker: batch.Marker{
			PID: e.t.pid, Epoch: e.t.epoch, CoordEpoch: s.epoch, Version: int8(e.t.clientTV),
			Commit: e.t.state == PrepareCommit, Time: s.c.clk.Wall(),
		},
	}
	e.comp = comp
	comp.left.Store(int32(len(comp.tps)))
	if len(comp.tps) == 0 {
		s.finish(comp, 0)
		return
	}
	if answer != nil {
		comp.answerAt = s.c.clk.Mono() + answerAfter
		s.answers = append(s.answers, comp)
	}
	s.sendAll(comp, redo)
}

// sendAll sends the first markers of a completion, some at a time: what else the shard has to do goes on between them.
// The first marker of a start costs a partition a flush, and ten thousand of them would let every other id wait.
func (s *shard) sendAll(comp *completion, redo bool) {
	if s.term != nil {
		s.sendOrdered(comp, comp.tps, 0)
		return
	}
	sent := func() {}
	if len(comp.tps) > 1 {
		s.c.sink.Expect()
		sent = s.c.sink.Arrived
	}
	s.sendSome(comp, 0, redo, sent)
}

// sendSome goes on with the partitions of a completion from an index.
func (s *shard) sendSome(comp *completion, from int, redo bool, sent func()) {
	end := min(len(comp.tps), from+markersAtOnce)
	for from < end {
		to := from
		for to < end && !comp.settled[to].Load() { // else its topic was deleted meanwhile
			to++
		}
		s.send(comp, from, to, redo, 0)
		from = to + 1
	}
	// A shard that stops drops the rest: Prepare sends all again.
	if end == len(comp.tps) || !s.post(func() { s.sendSome(comp, end, redo, sent) }) {
		sent()
	}
}

// send writes the markers of comp.tps[from:to]; pause is what was waited before them, 0 for the first.
func (s *shard) send(comp *completion, from, to int, redo bool, pause time.Duration) {
	tps := comp.tps[from:to]
	if s.term != nil {
		s.sendOrdered(comp, tps, pause)
		return
	}
	s.c.sink.Markers(tps, comp.marker, redo, func(i int, err error) { s.marked(comp, from+i, err, pause) })
}

// marked takes the result of the marker of partition i. Any goroutine.
func (s *shard) marked(comp *completion, i int, err error, pause time.Duration) {
	switch {
	case err != nil:
		s.post(func() { s.notMarked(comp, i, err, pause) })
	case comp.settle(i):
		s.post(func() { s.finish(comp, 0) })
	}
}

// notMarked gives a partition up, or sends its marker again later.
func (s *shard) notMarked(comp *completion, i int, err error, pause time.Duration) {
	if comp.settled[i].Load() {
		return // its topic was deleted meanwhile
	}
	ev := &s.c.cfg.Events
	switch {
	case errors.Is(err, ErrGone):
	case errors.Is(err, ErrFenced):
		if ev.GaveUp != nil {
			ev.GaveUp(comp.tps[i], err)
		}
	default:
		if ev.Retried != nil {
			ev.Retried(comp.tps[i], err)
		}
		pause = longer(pause)
		s.after(pause, func() {
			if !comp.settled[i].Load() {
				s.send(comp, i, i+1, true, pause)
			}
		})
		return
	}
	if comp.settle(i) {
		s.finish(comp, 0)
	}
}

func longer(pause time.Duration) time.Duration {
	return min(max(2*pause, retryFirst), retryMost)
}

// finish appends the Complete record and installs it without waiting for its flush: whatever comes later for this id
// lies behind it, and if a crash takes it, Prepare repeats the markers (C7). A refusal leaves the transaction decided
// and is tried again.
func (s *shard) finish(comp *completion, pause time.Duration) {
	e := comp.e
	if s.busy(e) {
		e.later = append(e.later, func() { s.finish(comp, pause) })
		return
	}
	st := next(e.t, event{kind: evComplete, nowMs: s.c.clk.Wall(), fresh: -1})
	s.change(e, st, func(code *kerr.Error) {
		if code != nil {
			if pause = longer(pause); !s.offline {
				s.after(pause, func() { s.finish(comp, pause) })
			}
			return
		}
		e.comp = nil
		comp.reply()
		behind := e.behind
		e.behind = nil
		for _, fn := range behind {
			fn()
		}
	}, nothing)
}
