package broker

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/api"
	"sekali/internal/broker/rejection"
	"sekali/internal/cluster"
	"sekali/internal/front/fronttag"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// rejected handles a rejection by the log. A proven duplicate whose offset nobody knows any more (46) vouches for
// stored data, so it waits like a duplicate (D3).
func (q *part) rejected(log *plog.Log, tp store.TP, err error) {
	code := api.ByID(api.CodeOf(err), q.ids)
	if errors.Is(err, plog.ErrFull) {
		q.p.c.s.core.RejectedForSpace()
	}

	switch {
	case code == kerr.DuplicateSequenceNumber.Code:
		q.code = code
		q.out.Base, q.out.Time = -1, -1
		q.out.Start = plog.Tiered(log).LogStart()
		q.settle(log)
	case q.p.acks == acksNone || !rejection.Provisional(err):
		q.explain(err)
		q.refuse(code, plog.Tiered(log).LogStart())
	case q.leader != nil && !q.leader.Writable(): // held rejections would pile up
		q.refuse(kerr.NotEnoughReplicas.Code, plog.Tiered(log).LogStart())
	default:
		q.hold(log, tp, code, err)
	}
}

// explain adds to the response what the code of a rejection does not say.
func (q *part) explain(err error) {
	if errors.Is(err, plog.ErrMirrored) {
		q.answer.ErrorMessage = new(err.Error())
	}
	if errors.Is(err, plog.ErrFull) {
		q.answer.ErrorMessage = new("no space: the broker's disk is full")
	}
	q.explainIDs(err)
	if q.tagged {
		q.judged(err)
	}
}

// hold responds with a provisional rejection once it is final (R20), or else with a retriable code.
func (q *part) hold(log *plog.Log, tp store.TP, code int16, cause error) {
	if _, ok := errors.AsType[*plog.RejectError](cause); ok {
		cause = nil // it may lie in a pooled batch, and the code says it all
	}

	var epoch int32
	var confirm func(func(error))
	if q.leader != nil {
		epoch = q.leader.Epoch
		confirm = func(done func(error)) {
			q.p.c.s.core.Replicas().Confirm(cluster.TP{Topic: tp.ID, Partition: tp.Partition}, epoch, done)
		}
	}

	start := plog.Tiered(log).LogStart()
	q.held.Store(true)
	rejection.Uphold(log, epoch, confirm, func(err error) {
		if err != nil {
			q.fail(q.lost(err))
		} else if !q.taken.Swap(true) {
			q.explain(cause)
			q.fillRejection(code, start)
		}
	})
}

// tagUnstored tells the sender of a tagged batch, whose rejection did not become final, that this request has stored
// nothing. The retriable code alone would leave that open.
func (q *part) tagUnstored() {
	if q.tagged && q.held.Load() {
		fronttag.Outcome{Verdict: fronttag.Rejected}.Attach(&q.answer.UnknownTags)
	}
}

// lost is the code for a batch that was written and whose flush failed: the client must not take it as not stored.
func (q *part) lost(err error) int16 {
	if errors.Is(err, plog.ErrClosed) {
		return kerr.RequestTimedOut.Code
	}
	return api.ByID(api.CodeOf(err), q.ids)
}
