package coord

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/twophase"
)

// This file is for a failover, after which a standby's partitions have the records of a transaction that was prepared
// on another cluster. The transaction keeps its producer id, epoch and token, since the database knows it by those.

// initsInheriting, in a prepared id's count of initialisations, says that a failover may still be staging the
// transaction's offsets. A commit would lack them, so recover has to wait.
const initsInheriting = 4

func (t *txn) inheriting() bool { return t.isPrepared() && t.two.inits == initsInheriting }

// Inheritance is a transaction that was prepared on another cluster.
type Inheritance struct {
	TxnID string
	Token twophase.Token // valid
	TPs   []TP

	// Finish says that its offsets are staged. Its producer is then fenced, and recover returns its token.
	Finish bool
}

// Inherit makes a transaction the prepared one of its id, and may be repeated. done runs when that is durable. It gets
// PRODUCER_FENCED if the inheritance was finished before, and INVALID_TXN_STATE if the id has another open transaction.
func (c *Coordinator) Inherit(in Inheritance, done func(*kerr.Error)) {
	in.TPs = sortTPs(in.TPs)
	claim := twophase.Claim(c.random() | 1) // nobody learns it, so no program can prepare before its own recover
	c.to(in.TxnID, func(s *shard) { s.inherit(in, claim, s.newAsk(done), done) }, done)
}

func (s *shard) inherit(in Inheritance, claim twophase.Claim, a *ask, done func(*kerr.Error)) {
	again := func(code *kerr.Error) {
		if code != nil {
			a.refuse(code)
			return
		}
		s.inherit(in, claim, a, done)
	}

	e := s.entries[in.TxnID]
	if e == nil {
		e = &entry{id: in.TxnID, t: newTxn(in.Token.PID), offset: -1, slot: -1}
	}
	if e.held > 0 {
		a.refuse(kerr.ConcurrentTransactions)
		return
	}

	ev := event{timeoutMs: int32(s.c.cfg.TimeoutMaxMs), nowMs: s.c.clk.Wall(), fresh: s.spare}
	st := nextInherit(e.t, in, claim, ev)
	respond := func() {
		if a.close() {
			done(st.code)
		}
	}

	switch {
	case st.do&needPID != 0:
		s.withPID(again)
	case st.do&write == 0:
		s.confirmed(a, respond)
	case !s.c.admit(e.weight, weigh(e.id, st.txn.tps)):
		a.refuse(codeFull)
	default:
		s.perform(e, st, twophase.Recover, a, respond)
	}
}

// nextInherit is the transition function of Inherit.
func nextInherit(t txn, in Inheritance, claim twophase.Claim, ev event) step {
	has := t.mark().Token == in.Token
	decided := t.two != nil && t.two.last == in.Token

	switch {
	case t.pending != noState:
		return refuse(t, kerr.ConcurrentTransactions)
	case decided, has && !t.inheriting():
		return refuse(t, kerr.ProducerFenced)
	case has && in.Finish:
		st, _ := nextRecover(t, claim, ev)
		return st
	case has:
		return step{txn: t, out: noOut}
	case in.Finish, t.state == Ongoing, in.Token.Epoch > maxClientEpoch:
		return refuse(t, kerr.InvalidTxnState)
	}

	n := newTxn(in.Token.PID)
	n.epoch, n.timeoutMs = in.Token.Epoch, ev.timeoutMs
	n.state, n.tps = Ongoing, in.TPs
	n.startMs, n.updateMs = ev.nowMs, ev.nowMs
	n.two = &twoPhase{claim: claim, inits: initsInheriting, count: in.Token.N, marked: true, sinceMs: max(ev.nowMs, 0)}
	return step{txn: n, do: write, out: noOut}
}
