package notice

import (
	"hash/maphash"
	"strings"
	"sync/atomic"

	"sekali/coord"
	"sekali/internal/engine"
	"sekali/internal/metrics/telemetry"
)

// txnOwners has the clients of transactional ids, which the coordinator does not keep. An id is forgotten when another
// takes its slot.
type txnOwners [4096]atomic.Pointer[txnOwner]

type txnOwner struct {
	hash   uint64 // of the transactional id
	client telemetry.Client
}

func (o *txnOwners) slot(txnID string) (_ *atomic.Pointer[txnOwner], hash uint64) {
	hash = maphash.String(seed, txnID)
	return &o[hash%uint64(len(o))], hash
}

// NoteOwner remembers who uses a transactional id, so that PostAbort can name that client. It takes no lock.
func (b *Board) NoteOwner(txnID string, client telemetry.Client) {
	slot, hash := b.owners.slot(txnID)
	s := Subject{Client: client}.withNames(Clip)
	if known := slot.Load(); known == nil || *known != (txnOwner{hash, s.Client}) {
		slot.Store(&txnOwner{hash, s.withNames(strings.Clone).Client})
	}
}

// Owner returns the client that uses a transactional id, or the zero value if that is not known.
func (b *Board) Owner(txnID string) telemetry.Client {
	slot, hash := b.owners.slot(txnID)
	if known := slot.Load(); known != nil && known.hash == hash {
		return known.client
	}
	return telemetry.Client{}
}

// PostAbort posts that somebody other than its producer has aborted a transaction. It names the first of its topics.
func (b *Board) PostAbort(kind Kind, txn coord.Info, detail string) {
	s := Subject{Client: b.Owner(txn.TxnID), TxnID: txn.TxnID}
	for _, tp := range txn.TPs {
		if tp.Topic != engine.OffsetsTopic {
			s.Topic = tp.Topic
			break
		}
	}
	b.Post(Notice{Kind: kind, Subject: s, Detail: detail})
}
