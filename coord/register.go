package coord

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// queuedMax bounds the registrations that wait for one transaction to complete.
const queuedMax = 64

// Check is what the leader of a partition asks the coordinator before it appends a transactional batch.
type Check uint8

// The checks.
const (
	CheckRegistered  Check = iota // the partitions belong to the open transaction, as by Verify
	CheckAndAdd                   // they are added to it, as by Add
	CheckOwner                    // the producer id is that of the transactional id; epoch and partitions do not matter
	CheckNotPrepared              // a marker with this producer id and epoch can tear no prepared transaction of the shard
)

// Registration is the outcome of Register.
type Registration struct {
	// Err rejects the whole request. Without it Codes is empty or has a code for each partition, in their order.
	Err   *kerr.Error
	Codes []*kerr.Error
	// Offset is that of a committed journal record, which lies behind the decision of every earlier transaction of the
	// producer and not behind that of this one (R11).
	Offset int64
}

// Register is Verify and Add for a cluster. It responds only when the registration is committed (R10). The leaders of
// one transaction's partitions ask at the same time, so an addition waits for a transition that is under way.
func (c *Coordinator) Register(in Part, check Check, done func(Registration)) {
	fail := func(code *kerr.Error) { done(Registration{Err: c.told(in.TxnID, code)}) }
	c.to(in.TxnID, func(s *shard) {
		a := s.newAsk(fail)
		switch check {
		case CheckRegistered:
			s.checkRegistered(in, a, done)
		case CheckAndAdd:
			in.TPs = sortTPs(in.TPs)
			s.checkAndAdd(in, a, done)
		case CheckOwner:
			s.checkOwner(in, a, done)
		case CheckNotPrepared:
			s.checkNotPrepared(in.PID, in.Epoch, a, done)
		default:
			a.refuse(kerr.InvalidRequest)
		}
	}, fail)
}

func (s *shard) checkRegistered(in Part, a *ask, done func(Registration)) {
	e := s.entries[in.TxnID]
	s.verify(in, a, func(codes []*kerr.Error) {
		r := Registration{Codes: codes}
		if e != nil {
			r.Offset = e.committed
		}
		if !slices.ContainsFunc(codes, func(code *kerr.Error) bool { return code != nil }) {
			done(r)
			return
		}

		// A rejection comes from memory, so it needs a confirm round (R12). verify has closed the first ask.
		again := s.newAsk(a.fail)
		s.confirmed(again, func() {
			if again.close() {
				done(r)
			}
		})
	})
}

// checkAndAdd registers the partitions. It waits behind a record that is on its way, and behind the markers of the
// previous transaction, unless too many wait already.
func (s *shard) checkAndAdd(in Part, a *ask, done func(Registration)) {
	again := func() { s.checkAndAdd(in, a, done) }
	switch e := s.entries[in.TxnID]; {
	case a.next == nil: // it has expired
	case s.offline:
		a.refuse(kerr.NotCoordinator)
	case e != nil && s.busy(e) && len(e.later) < queuedMax:
		e.later = append(e.later, again)
	case e != nil && e.comp != nil && len(e.behind) < queuedMax:
		e.behind = append(e.behind, again)
	default:
		s.add(in, a, nothing, func(*kerr.Error) { done(Registration{Offset: e.committed}) })
	}
}

// checkOwner needs no confirm round for a success: a producer id never passes to another transactional id.
func (s *shard) checkOwner(in Part, a *ask, done func(Registration)) {
	e := s.entries[in.TxnID]
	switch {
	case e == nil || !e.visible() || in.PID < 0 || (in.PID != e.t.pid && in.PID != e.t.nextPID):
		a.refuse(kerr.InvalidProducerIDMapping)
	case a.close():
		done(Registration{})
	}
}
