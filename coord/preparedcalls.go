package coord

import (
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/twophase"
)

// TwoPhase performs recover, prepare or complete. done runs when the call's record is durable; after a decision it
// waits for the markers as End does. A rejection changes nothing, and its result may give a reason.
func (c *Coordinator) TwoPhase(txnID string, call twophase.Call, done func(twophase.Result, *kerr.Error)) {
	switch err := call.Check(); {
	case err != nil:
		done(twophase.Result{Reason: err.Error()}, kerr.InvalidRequest)
		return
	case txnID == "":
		done(twophase.Result{Reason: "the transactional id is empty"}, kerr.InvalidRequest)
		return
	case !c.cfg.TwoPhase && call.Op != twophase.Complete:
		done(twophase.Result{Reason: "prepared transactions are off; start the broker with " +
			"transaction.two.phase.commit.enable=true and durability=fsync"}, kerr.TransactionalIDAuthorizationFailed)
		return
	case c.cfg.TV < 2:
		done(twophase.Result{Reason: "prepared transactions need transaction.version 2"}, kerr.UnsupportedVersion)
		return
	}

	// A claim of 0 stands for none, so it is never handed out.
	for call.Op == twophase.Recover && call.Claim == 0 {
		call.Claim = twophase.Claim(c.random())
	}

	fail := func(code *kerr.Error) { done(twophase.Result{}, c.told(txnID, code)) }
	c.to(txnID, func(s *shard) { s.twoPhase(txnID, call, s.newAsk(fail), done) }, fail)
}

func (c *Coordinator) random() uint64 {
	if c.cfg.Random != nil {
		return c.cfg.Random()
	}
	return rand.Uint64()
}

// twoPhase performs a call on the shard. If it needs a fresh producer id, it gets one and begins again. A call that
// writes nothing responds from memory, on a cluster after a confirm round.
func (s *shard) twoPhase(id string, call twophase.Call, a *ask, done func(twophase.Result, *kerr.Error)) {
	again := func(code *kerr.Error) {
		if code != nil {
			a.refuse(code)
			return
		}
		s.twoPhase(id, call, a, done)
	}

	e := s.entries[id]

	// Only recover creates an id. For another call the entry is a stand-in, by which nextCall rejects it.
	if e == nil {
		switch {
		case call.Op != twophase.Recover:
		case !s.c.admit(weight{}, weigh(id, nil)):
			a.refuse(codeFull)
			return
		case s.spare < 0:
			s.withPID(again)
			return
		}
		e = &entry{id: id, t: newTxn(s.spare), offset: -1, slot: -1}
		e.t.timeoutMs = int32(s.c.cfg.TimeoutMaxMs) // until a producer names its own
	}

	if e.held > 0 { // what the start has found open must be settled first
		a.refuse(kerr.ConcurrentTransactions)
		return
	}

	st, res := nextCall(e.t, call, event{timeoutMs: e.t.timeoutMs, tv: 2, nowMs: s.c.clk.Wall(), fresh: s.spare})
	respond := func() {
		if a.close() {
			done(res, s.c.told(id, st.code))
		}
	}
	switch {
	case st.do&needPID != 0:
		s.withPID(again)
	case st.do&write == 0:
		s.confirmed(a, respond)
	default:
		s.perform(e, st, call.Op, a, respond)
	}
}

// perform writes the step of a call, and the markers if it decides a transaction.
func (s *shard) perform(e *entry, st step, op twophase.Op, a *ask, respond func()) {
	s.took(st)

	// A new id enters the table with its first record. Its producer id is the fresh one.
	if e.t.epoch == -1 {
		s.entries[e.id] = e
		s.charge(e, weigh(e.id, nil))
		s.spare = -1
	}

	s.change(e, st, nothing, func(code *kerr.Error) {
		switch state := st.txn.state; {
		case code != nil:
			a.refuse(code)
			return
		case state == PrepareAbort && op == twophase.Recover:
			s.aborted(ByFence)
		case state == PrepareAbort:
			s.aborted(ByClient)
		case state != PrepareCommit:
			respond()
			return
		}
		s.complete(e, false, respond)
	})
}

// checkNotPrepared rejects a client's marker for an id that was recovered, unless its epoch has ended. The marker is
// written some time after the response, when a transaction of the present epoch may have begun and been prepared.
func (s *shard) checkNotPrepared(pid int64, epoch int16, a *ask, done func(Registration)) {
	for _, e := range s.entries {
		if t := &e.t; t.pid == pid && t.two != nil && (epoch >= t.epoch || t.isPrepared() || t.state == PrepareCommit) {
			a.refuse(kerr.InvalidTxnState)
			return
		}
	}

	s.confirmed(a, func() {
		if a.close() {
			done(Registration{})
		}
	})
}

// Prepared lists the prepared transactions of the shards that serve. Its cost is that of the open transactions. done
// runs once, on any goroutine, also before Prepared returns.
func (c *Coordinator) Prepared(done func([]Info)) {
	shards := c.all()

	// The extra count is this call's own, so that done also runs when there are no shards.
	g := &gathering{left: len(shards) + 1, done: func(all []Info, _ *kerr.Error) { done(all) }}
	for _, s := range shards {
		if !s.post(func() { g.add(s.preparedInfos(), nil) }) {
			g.add(nil, nil)
		}
	}
	g.add(nil, nil)
}

func (s *shard) preparedInfos() (infos []Info) {
	if s.refusal() != nil {
		return nil
	}

	for e := range s.open {
		if e.t.isPrepared() {
			infos = append(infos, e.info())
		}
	}
	return infos
}
