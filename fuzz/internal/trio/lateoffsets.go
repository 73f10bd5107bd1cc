package trio

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/group"
	"sekali/internal/node"
)

var lateOffsets = event("TxnOffsetCommits that outlasted their transaction")

var committerGroup = group.Member{Group: "committer", Generation: -1}

// startCommitter runs transactions of one offset each, without a pause between them. So one is nearly always open in
// the offsets' partition, for a late request to join. The processor's are few, and open there only for a moment.
func startCommitter(w *world) func() {
	w.client(func() {
		for w.sleep(20*ms) && !w.healing.Load() {
			for s := w.openSession("committer"); s != nil && !w.healing.Load(); {
				s = s.commitOffset()
			}
		}
		w.openSession("committer") // ends what is open
	})
	return w.auditOffsets
}

// commitOffset runs one transaction, and returns the session for the next one, or nil.
func (s *session) commitOffset() *session {
	w := s.w
	key := inputPlace.in(w.truth())
	if key == nil {
		return nil
	}

	s.begin()
	if !s.sendOffset(committerGroup, inputRange{inputStart: inputStart{tp: key.TP}, txn: s.txn}) {
		return nil
	}
	if !w.sleep(upTo(w.rand, 300*ms)) || !s.end(w.rand.IntN(4) > 0) {
		return nil
	}
	return s
}

// attemptCommit sends one TxnOffsetCommit. Most have a short timeout, so that the client is in its next transaction
// when a late verification lets the request go on.
func (s *session) attemptCommit(p *process, in group.CommitIn) (code *kerr.Error, responded bool) {
	w, txn := s.w, s.txn
	return requestWithin(pick(w.rand, 40*ms, 40*ms, patience), p, func(n *node.Node, reply func(*kerr.Error)) {
		code := n.Engine().CommitTxn(in, s.id, s.tv == 2)[0]

		w.mu.Lock()
		if txn.outcome != undecided {
			w.count(lateOffsets)
		}
		w.mu.Unlock()

		reply(code)
	})
}

// auditOffsets checks that no marker of its producer lies between two copies of a transaction's offset (I8); under
// world.mu. A fetch seldom shows a late copy, because the next commit covers it.
func (w *world) auditOffsets() {
	h := w.histories[offsetsPlace.in(w.views[len(w.views)-1]).TP]
	lastMarker := map[int64]int64{} // by producer
	firstCopy := map[string]int64{} // by transaction

	for _, r := range h.records {
		if r == nil || !r.transactional {
			continue
		}
		if r.ends != undecided {
			lastMarker[r.producer] = r.offset
			continue
		}

		var offset kmsg.OffsetCommitValue
		if err := offset.ReadFrom([]byte(r.value)); err != nil {
			h.failf("the record at %d is no offset: %v", r.offset, err)
		}

		first, seen := firstCopy[offset.Metadata]
		if !seen {
			firstCopy[offset.Metadata] = r.offset
		} else if first < lastMarker[r.producer] {
			h.failf("the offset of transaction %s joins a later transaction at %d", offset.Metadata, r.offset)
		}
	}
}
