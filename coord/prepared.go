package coord

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/twophase"
)

// This file is the part of the transition function that concerns prepared transactions. A prepared transaction is
// Ongoing and has no deadline; it is unrelated to the states PrepareCommit and PrepareAbort, which are decided.

// twoPhase is what an id remembers once recover was called for it. It is never changed in place.
type twoPhase struct {
	claim twophase.Claim
	inits uint8 // InitProducerId without an expected pair since the claim; 2 stands for more; or an inits constant
	count int64 // prepares so far

	marked  bool // the Ongoing transaction is prepared
	sinceMs int64

	last       twophase.Token // the prepared transaction that was decided last
	lastCommit bool
	lastByCall bool // by complete, which retired its producer id
}

// mark describes the prepared transaction of the id; it is zero if there is none.
func (t *txn) mark() twophase.Mark {
	if !t.isPrepared() {
		return twophase.Mark{}
	}
	return twophase.Mark{Token: twophase.Token{PID: t.pid, Epoch: t.epoch, N: t.two.count}, SinceMs: t.two.sinceMs}
}

func (t *txn) isPrepared() bool { return t.two != nil && t.two.marked }

// fencedOut reports whether recover or complete has fenced a producer. Between a recovery and the next InitProducerId
// that holds for all, so no retry that is recognised by its old epoch can learn the new one.
func (t *txn) fencedOut(pid int64) bool {
	if t.two == nil || pid == -1 {
		return false
	}

	retired := t.two.lastByCall && pid == t.two.last.PID
	return t.two.inits == 0 || retired
}

// forbids returns the code for a producer's request that recover, prepare or complete rule out, else nil.
func (t *txn) forbids(ev *event) *kerr.Error {
	current := ev.pid == t.pid && ev.epoch == t.epoch
	switch {
	case t.fencedOut(ev.pid):
		return kerr.ProducerFenced
	case !t.isPrepared() || t.pending != noState:
		return nil
	case ev.kind == evInit && (ev.pid == -1 || current):
		// It would abort the prepared transaction, so the client has to retry until that is decided.
		return kerr.ConcurrentTransactions
	case ev.kind == evEnd && current && !ev.commit:
		return kerr.ProducerFenced // the database may have committed
	case ev.kind == evAdd && current && !contains(t.tps, ev.tps):
		// A prepared transaction takes no further partition.
		return kerr.InvalidTxnState
	}
	return nil
}

// after returns t.two as it is after a producer's request ev, which leads to the state n. It counts the producers that
// start after a recover, and notes the outcome if the producer ends its prepared transaction itself.
func (t *txn) after(ev *event, n *txn) *twoPhase {
	switch {
	case ev.kind == evInit && ev.pid == -1 && n.state == Empty && t.two.inits < 2:
		two := *t.two
		two.inits++
		return &two
	case ev.kind == evEnd && t.isPrepared():
		return t.decided(ev.commit, false)
	}
	return t.two
}

// decided returns a copy of t.two in which the prepared transaction has this outcome.
func (t *txn) decided(commit, byCall bool) *twoPhase {
	two := *t.two
	two.marked, two.sinceMs = false, 0
	two.last = t.mark().Token
	two.lastCommit, two.lastByCall = commit, byCall
	return &two
}

// completedByCall reports whether an open transaction is the one that complete ended last.
func (t *txn) completedByCall(o OpenTxn) bool {
	return t.two != nil && t.two.lastByCall && t.pid != o.PID && t.two.last.PID == o.PID && t.two.last.Epoch == o.Epoch
}

// nextCall is the transition function of the three calls; ev gives time, timeout and a fresh producer id. For Recover
// call.Claim is the claim to hand out.
func nextCall(t txn, call twophase.Call, ev event) (st step, res twophase.Result) {
	switch {
	case call.Op == twophase.Complete && t.two != nil && call.Token == t.two.last:
		return repeatComplete(t, call)
	case t.pending != noState:
		return reject(t, kerr.ConcurrentTransactions, "the transactional id is busy with an earlier request, or with the "+
			"markers of its last transaction")
	case call.Op == twophase.Recover && t.needsOperator():
		return reject(t, kerr.InvalidTxnState, operatorAdvice(t.mark().Token))
	case call.Op == twophase.Recover && t.inheriting():
		return reject(t, kerr.ConcurrentTransactions, "a failover is taking over the prepared transaction; if it was "+
			"interrupted, repeat sekali mirror promote")
	case call.Op == twophase.Recover:
		st, res = nextRecover(t, call.Claim, ev)
	case call.Op == twophase.Prepare:
		st, res = nextPrepare(t, call.Claim, ev)
	default:
		st, res = nextDecide(t, call, ev)
	}

	if st.do&write != 0 {
		verify(t, st.txn, evCall)
	}
	return st, res
}

func reject(t txn, code *kerr.Error, reason string) (step, twophase.Result) {
	return refuse(t, code), twophase.Result{Reason: reason}
}

// nextRecover fences as InitProducerId does, unless a prepared transaction is to be kept. That one needs its pair for
// its markers, so the pair that follows it is raised instead.
func nextRecover(t txn, claim twophase.Claim, ev event) (step, twophase.Result) {
	st := step{txn: t, do: write, out: noOut}
	switch {
	case !t.isPrepared():
		// Without an expected pair, as from a producer that starts anew.
		ev.pid, ev.epoch = -1, -1
		st = nextInit(t, ev)
	case t.nextPID != -1 && t.nextEpoch < maxClientEpoch:
		st.txn.nextEpoch++
	default:
		st = retirePID(t, ev)
	}
	if st.do&needPID != 0 {
		return st, twophase.Result{}
	}

	var two twoPhase
	if t.two != nil {
		two = *t.two
	}
	two.claim, two.inits = claim, 0

	st.code = nil
	st.txn.two = &two
	st.txn.lastEpoch = -1
	st.txn.updateMs = ev.nowMs
	return st, twophase.Result{Claim: claim, Token: t.mark().Token}
}

// retirePID reserves the producer id that the completion of t's transaction installs.
func retirePID(t txn, ev event) step {
	if ev.fresh < 0 {
		return wantPID(t)
	}
	t.nextPID, t.nextEpoch = ev.fresh, 0
	return step{txn: t, do: write | usedPID, out: noOut}
}

func nextPrepare(t txn, claim twophase.Claim, ev event) (step, twophase.Result) {
	const again = "; close the producer and start again with recover"
	switch {
	case t.two == nil || t.two.claim != claim:
		return reject(t, kerr.ProducerFenced, "the claim is not that of the latest recover of this transactional id"+again)
	case t.two.inits == 0:
		return reject(t, kerr.ProducerFenced, "no producer has been initialised since recover; initialise it after "+
			"recover, with the same transactional id")
	case t.two.inits > 1:
		return reject(t, kerr.ProducerFenced, "more than one producer has been initialised since recover"+again)
	case t.past:
		return reject(t, kerr.ProducerFenced, "the data directory was restored from a backup since recover"+again)
	case t.state != Ongoing:
		return reject(t, kerr.InvalidTxnState, "no transaction is open: nothing was sent and flushed, or it has timed "+
			"out or ended (the id is "+t.state.String()+")")
	case t.isPrepared():
		return step{txn: t, out: noOut}, twophase.Result{Token: t.mark().Token}
	}

	two := *t.two
	two.count++
	two.marked, two.sinceMs = true, max(ev.nowMs, 0)
	t.two = &two
	t.updateMs = ev.nowMs
	return step{txn: t, do: write, out: noOut}, twophase.Result{Token: t.mark().Token}
}

// nextDecide ends the prepared transaction with markers one epoch up, which fence its producer in the partitions.
func nextDecide(t txn, call twophase.Call, ev event) (step, twophase.Result) {
	switch token := t.mark().Token; {
	case token.IsZero():
		return reject(t, kerr.InvalidTxnState, "this transactional id has no prepared transaction")
	case token != call.Token:
		return reject(t, kerr.InvalidTxnState, "the prepared transaction of this transactional id has another token")
	}

	st := step{txn: t, do: write, out: noOut}
	if t.nextPID == -1 {
		st = retirePID(t, ev)
		if st.do&needPID != 0 {
			return st, twophase.Result{}
		}
	}

	n := &st.txn
	n.state = prepared(call.Commit)
	n.updateMs = ev.nowMs
	n.clientTV = 2
	n.lastEpoch = -1
	n.epoch++
	n.two = t.decided(call.Commit, true)
	return st, twophase.Result{}
}

func repeatComplete(t txn, call twophase.Call) (step, twophase.Result) {
	if call.Commit == t.two.lastCommit {
		return step{txn: t, out: noOut}, twophase.Result{}
	}

	outcome := "aborted"
	if t.two.lastCommit {
		outcome = "committed"
	}
	return reject(t, kerr.InvalidTxnState, fmt.Sprintf("transaction %s is already %s", call.Token, outcome))
}
