package group

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
	"sekali/internal/share/queues"
)

// isClaim reports whether a commit is meant for a share group. No other group may take it for an offset.
func (in *CommitIn) isClaim() bool {
	return in.PID >= 0 && share.Claims(in.Member.Member)
}

// claim handles a transaction's commit to a share group: it reserves the receipts and appends them in one step (Q3).
func (s *shard) claim(in *CommitIn, done func([]*kerr.Error, uint64)) {
	claim := queues.ClaimIn{
		Group: in.Group, Member: in.Member.Member, Generation: in.Generation, PID: in.PID, Epoch: in.Epoch,
		Serial: s.journal.End(), Parts: make([]queues.ClaimPart, len(in.TPs)), Connection: in.Instance, Trial: in.Trial,
	}
	for i, tp := range in.TPs {
		claim.Parts[i] = queues.ClaimPart{TP: share.TP(tp), Receipts: in.Offsets[i].Metadata}
		if i < len(in.Incarnations) {
			claim.Parts[i].Incarnation = in.Incarnations[i]
		}
	}

	recs, undo, code := s.queues.Claim(&claim)
	if len(recs) == 0 {
		done(repeat(code, len(in.TPs)), 0)
		return
	}

	s.stage(in, ownRecords(recs), undo, func(code *kerr.Error, guard uint64) { done(repeat(code, len(in.TPs)), guard) })
}

// applyLogged applies a record of the journal. A transaction's record for a queue is a claim, and waits for its marker.
func (s *shard) applyLogged(at, pid int64, epoch int16, r *Record) error {
	if pid < 0 || !share.IsKey(r.Key) {
		return s.apply(at, pid, r)
	}

	s.loggedBytes += len(r.Key) + len(r.Value)
	return s.queues.Logged(at, pid, epoch, queues.Record(*r))
}

// keepClaim makes a committed claim a live record, which snapshots and rewrites carry until its tombstone.
func (s *shard) keepClaim(at int64, r queues.Record) {
	s.applyOther(at, &recordKey{version: share.KeyClaim}, (*Record)(&r))

	// A rewrite under way has listed its keys without this one, and would drop it with the old records.
	if s.rewrite.active && at < s.rewrite.upTo {
		s.rewrite.keys = append(s.rewrite.keys, string(r.Key))
	}
}
