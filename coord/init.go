package coord

import "github.com/twmb/franz-go/pkg/kerr"

// Init is InitProducerId with a transactional id (spec/transactions.md 5.1, KIP-98, KIP-360). done gets the pair to use
// once its record is durable, or 42, 50, 51, 90, 10 and the codes of 5.0. An open transaction of an earlier holder is
// aborted; 51 then says that the request is to be sent again.
func (c *Coordinator) Init(in InitIn, done func(InitOut, *kerr.Error)) {
	fail := func(code *kerr.Error) { done(noOut, c.told(in.TxnID, code)) }
	switch {
	case (in.PID == -1) != (in.Epoch == -1), in.TxnID == "":
		fail(kerr.InvalidRequest)
		return
	case in.TimeoutMs <= 0 || int64(in.TimeoutMs) > c.cfg.TimeoutMaxMs:
		fail(kerr.InvalidTransactionTimeout)
		return
	}
	c.to(in.TxnID, func(s *shard) { s.init(in, nil, s.newAsk(fail), done) }, fail)
}

// Terminate aborts the open transaction that began at startMs as Init would, and tells done once that is durable. If
// the transaction has ended, the code is PRODUCER_FENCED and nothing changes. Init would then erase its outcome, which
// a producer that repeats its commit still needs, or abort the next transaction.
func (c *Coordinator) Terminate(in InitIn, startMs int64, done func(*kerr.Error)) {
	fail := func(code *kerr.Error) { done(c.told(in.TxnID, code)) }
	aborted := func(InitOut, *kerr.Error) { done(nil) }
	c.to(in.TxnID, func(s *shard) { s.init(in, &startMs, s.newAsk(fail), aborted) }, fail)
}

// init serves Init, or with startMs Terminate.
func (s *shard) init(in InitIn, startMs *int64, a *ask, done func(InitOut, *kerr.Error)) {
	again := func(code *kerr.Error) {
		if code != nil {
			a.refuse(code)
			return
		}
		s.init(in, startMs, a, done)
	}
	e := s.entries[in.TxnID]
	if startMs != nil && (e == nil || e.t.state != Ongoing || e.t.startMs != *startMs) {
		a.refuse(kerr.ProducerFenced)
		return
	}
	if e == nil {
		if !s.c.admit(weight{}, weigh(in.TxnID, nil)) {
			a.refuse(codeFull)
			return
		}
		if s.spare < 0 {
			s.withPID(again)
			return
		}
		e = &entry{id: in.TxnID, t: newTxn(s.spare), offset: -1, slot: -1}
	}
	st := e.next(event{
		kind: evInit, pid: in.PID, epoch: in.Epoch, timeoutMs: in.TimeoutMs, tv: s.c.cfg.TV,
		nowMs: s.c.clk.Wall(), fresh: s.spare,
	})
	if st.do&needPID != 0 {
		s.withPID(again)
		return
	}
	s.took(st)
	if st.do&write == 0 {
		a.refuse(st.code)
		return
	}
	if st.txn.state == Empty { // the id has a new producer
		st.txn.inProcess, st.txn.orphaned = in.InProcess, false
	}
	if e.t.epoch == -1 {
		s.entries[e.id] = e
		s.charge(e, weigh(e.id, nil))
		s.spare = -1
	}
	s.change(e, st, nothing, func(code *kerr.Error) {
		if code == nil && st.txn.state == PrepareAbort {
			s.aborted(ByFence)
			s.complete(e, false, nil)
		}
		switch {
		case code != nil:
			a.refuse(code)
		case st.code != nil && startMs == nil:
			a.refuse(st.code)
		case a.close():
			done(st.out, nil)
		}
	})
}

// nothing is a callback nobody needs.
func nothing(*kerr.Error) {}

// aborted counts an abort that is decided.
func (s *shard) aborted(cause Cause) {
	if s.c.cfg.Events.Aborted != nil {
		s.c.cfg.Events.Aborted(cause)
	}
}
