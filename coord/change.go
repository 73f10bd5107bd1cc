package coord

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"sekali/internal/check"
)

// change performs a step that writes: it appends the record and installs the new metadata. written and done each run
// once on the shard, with nil or the code of a failure; written as soon as the record is in the log, done when it is
// durable. The caller has made sure that no other step of e is on its way.
func (s *shard) change(e *entry, st step, written, done func(*kerr.Error)) {
	check.That(e.flight == 0, "two transitions of one transactional id at once")

	// Other requests see by pending that a transition is under way. If the append fails, before is put back.
	before := e.t.pending
	if before == noState {
		e.t.pending = st.txn.state
	}
	e.flight++

	// While logs are being copied, no transaction may be decided or prepared (see Hold).
	if len(s.holds) > 0 && decides(&e.t, &st.txn) {
		held := st // only the copy escapes to the heap
		s.postpone(e, func() { s.write(e, held, before, written, done) })
		return
	}
	s.write(e, st, before, written, done)
}

// writing is the record of a step on its way through the journal. A transaction has three, so they are used again with
// their callbacks.
type writing struct {
	stepWrite
	onAppend          func(base int64, err error) // for the journal, any goroutine
	onFlush           func(err error)
	appended, flushed func() // for the shard
}

// stepWrite is one use of a writing.
type stepWrite struct {
	s             *shard
	e             *entry
	st            step
	before        State
	written, done func(*kerr.Error)
	rec           [1]Record

	offset              int64
	seq                 uint64
	appendErr, flushErr error
}

var writings sync.Pool

func newWriting() *writing {
	if w, ok := writings.Get().(*writing); ok {
		return w
	}

	w := new(writing)
	w.appended, w.flushed = w.afterAppend, w.afterFlush
	w.onAppend = func(base int64, err error) {
		w.offset, w.appendErr = base, err
		w.s.post(w.appended)
	}
	w.onFlush = func(err error) {
		w.flushErr = err
		w.s.post(w.flushed)
	}
	return w
}

// release returns w to the pool. It must come after the journal's last callback.
func (w *writing) release() {
	w.stepWrite = stepWrite{}
	writings.Put(w)
}

// write hands the record of a step to the journal, once no hold is in its way. before is the state that was pending
// until the step began; written and done are those of change.
func (s *shard) write(e *entry, st step, before State, written, done func(*kerr.Error)) {
	w := newWriting()
	w.stepWrite = stepWrite{s: s, e: e, st: st, before: before, written: written, done: done}
	if st.do&tombstone == 0 {
		w.rec[0] = s.record(e.id, &w.st.txn, s.remainingOf(e, &w.st.txn))
	} else {
		w.rec[0] = Record{Key: encodeKey(e.id)}
	}

	s.journal.Append(w.rec[:], st.do&lazy != 0, w.onAppend, w.onFlush)
}

// afterAppend runs on the shard when the journal has taken the record or rejected it. No flush follows a rejection, so
// then the step ends here.
func (w *writing) afterAppend() {
	s, e := w.s, w.e
	if w.appendErr != nil {
		defer w.release()
		s.refused(e, w.st, w.before)
		code := journalCode(w.appendErr)
		w.written(code)
		w.done(code)
		s.settle(e)
		return
	}

	e.seq++
	w.seq, e.offset = e.seq, w.offset
	s.appended(e, w.offset, recordSize(w.rec[0]))
	if w.st.do&early != 0 {
		s.install(e, w.st)
	}

	w.written(nil)
	s.settle(e)
}

// afterFlush runs on the shard when the record is durable, and installs the step unless it was early. A failed flush
// fails the whole shard.
func (w *writing) afterFlush() {
	defer w.release()
	s, e := w.s, w.e

	if w.flushErr != nil {
		s.fail(w.flushErr)
		w.done(kerr.NotCoordinator)
		s.tell(e, e.seq, kerr.NotCoordinator)
		s.abandon(e)
		return
	}

	s.flushed(w.offset + 1)
	if w.st.do&early == 0 {
		s.install(e, w.st)
	}
	e.durable, e.committed = w.seq, w.offset

	w.done(nil)
	s.tell(e, w.seq, nil)
	s.settle(e)
}
