package engine

import (
	"slices"

	"sekali/coord"
	"sekali/internal/group"

	"github.com/twmb/franz-go/pkg/kerr"
)

// CommitTxn stages the offsets of a TxnOffsetCommit and returns a code for each. Where the transaction is not open in
// the group's partition yet, the coordinator first verifies that partition or, with add, registers it (I8). Kafka asks
// the coordinator before it looks at the group, so its rejection goes before the group's.
func (e *Engine) CommitTxn(in group.CommitIn, txnID string, add bool) []*kerr.Error {
	all := func(code *kerr.Error) []*kerr.Error { return slices.Repeat([]*kerr.Error{code}, len(in.TPs)) }
	in.TxnID = txnID

	// Without a guard, the transaction is open in the partition already, or the commit has failed. Only a rejection of
	// the member still needs the coordinator asked, and so does its old epoch, which may be the work of a timeout.
	codes, guard := e.commitOnce(in)
	mayHaveTimedOut := add && in.ByMember() && slices.Contains(codes, kerr.InvalidProducerEpoch)
	if guard == 0 && !mayHaveTimedOut && !slices.ContainsFunc(codes, rejectsMember) {
		return codes
	}

	tp, _ := e.OffsetsTP(in.Group) // zero while there are no internal topics; the coordinator rejects everything then
	part := coord.Part{TxnID: txnID, PID: in.PID, Epoch: in.Epoch, TPs: []coord.TP{tp}}
	registered := make(chan *kerr.Error, 1)
	if code := e.Confirm(part, add, func(code *kerr.Error) { registered <- code })[0]; code != nil {
		if code == kerr.IllegalGeneration && !in.ByMember() {
			code = kerr.ProducerFenced // the transaction was aborted, and only a member is sure to read again
		}
		return all(code)
	}

	// The coordinator has agreed, so the commit is repeated with the guard, which shows that nothing of the producer came
	// in between. Otherwise its client may have gone on; one that still waits retries, and is verified again.
	if guard != 0 {
		in.Guard = guard
		codes, _ = e.commitOnce(in)
		switch {
		case !slices.Contains(codes, kerr.InvalidTxnState): // which stands for a void guard here
		case add:
			codes = all(kerr.ConcurrentTransactions)
		default:
			codes = all(kerr.CoordinatorNotAvailable)
		}
	}

	if !add {
		return codes
	}

	// The offsets are acknowledged only when their registration is durable too (I8).
	if code := <-registered; code != nil {
		e.Doubt(part)
		return all(code)
	}
	return codes
}

// commitOnce returns a guard if the log wants the coordinator asked.
func (e *Engine) commitOnce(in group.CommitIn) (codes []*kerr.Error, guard uint64) {
	done := make(chan struct{})
	e.groups.Commit(in, func(c []*kerr.Error, g uint64) {
		codes, guard = c, g
		close(done)
	})
	<-done
	return codes, guard
}

// rejectsMember reports that the group does not take the sender of a transactional commit for a member of its present
// generation.
func rejectsMember(code *kerr.Error) bool {
	switch code {
	case kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.GroupIDNotFound, kerr.FencedInstanceID, kerr.StaleMemberEpoch:
		return true
	}
	return false
}
