package node

import (
	"crypto/rand"

	"sekali/internal/cluster"
	"sekali/internal/cluster/receipts"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// Trust says when a crashed node's copies may decide an election without all other replicas (R21).
type Trust int

// The values of sekali.cluster.trust.flushes.
const (
	TrustUntilReboot Trust = iota // if its receipts have survived, and the copies meet them
	TrustAlways                   // unless a surviving receipt shows a loss
	TrustNever
)

// TrustOf returns the Trust for a value of that setting.
func TrustOf(value string) Trust {
	return map[string]Trust{"always": TrustAlways, "never": TrustNever}[value]
}

// MayHaveLostMetadata reports whether the disk of a stopped cluster node may have lost changes of the metadata that it
// had flushed. rev is the revision that its files have. The receipts tell, unless a reboot has taken them; then only an
// orderly stop vouches for the disk.
func MayHaveLostMetadata(c store.Config, trust Trust, rev meta.Rev) bool {
	if noted := notedRevision(c, trust); noted > 0 {
		return rev < noted
	}
	return trust != TrustAlways && !stoppedInOrder(c)
}

// notedRevision returns 0 if there are no receipts to ask.
func notedRevision(c store.Config, trust Trust) (rev meta.Rev) {
	withReceipts(c, trust, func(book *receipts.Book) { rev = book.Revision() })
	return rev
}

// WaitNotes keeps a start's wait for missing nodes beside the receipts of a cluster node that is not open yet. Without
// receipts it keeps nothing.
type WaitNotes struct {
	Store store.Config
	Trust Trust
}

// Wait returns the one that was noted last.
func (n WaitNotes) Wait() (w receipts.Wait) {
	withReceipts(n.Store, n.Trust, func(book *receipts.Book) { w = book.Wait() })
	return w
}

// NoteWait replaces it.
func (n WaitNotes) NoteWait(w receipts.Wait) {
	withReceipts(n.Store, n.Trust, func(book *receipts.Book) { book.NoteWait(w) })
}

// withReceipts calls use with the receipts of a node that is not open, if it can have any.
func withReceipts(c store.Config, trust Trust, use func(*receipts.Book)) {
	identity, err := store.ReadIdentity(c.FS, c.Dir)
	if err != nil || trust == TrustNever {
		return
	}

	shared, err := vfs.OpenSharedMemory(c.Dir, identity.DirectoryID)
	if err != nil {
		return
	}
	defer func() { _ = shared.Close() }() // the bytes stay in any case

	if book, err := receipts.Open(shared, nil); err == nil {
		use(book)
	}
}

// openReceipts returns the node's receipts, which may be nil, and cluster.Config.Boot. That is the id of the receipts,
// which stays the same while they survive. A random one makes the start look like one after a reboot.
func (n *Node) openReceipts(directoryID string) (book *receipts.Book, boot string) {
	m := n.member
	if m.Trust == TrustNever {
		return nil, rand.Text()
	}

	book, boot = m.Receipts, m.Receipts.ID()
	if m.SharedMemory {
		var err error
		m.shared, err = vfs.OpenSharedMemory(n.cfg.Store.Dir, directoryID)
		if err == nil {
			book, err = receipts.Open(m.shared, n.log)
		}

		boot = book.ID()
		if err == nil {
			book.Retain(func(tp cluster.TP) bool { return m.view.Load().Hosts(m.NodeID, tp) })
		} else {
			boot = rand.Text()
			if m.Trust != TrustAlways {
				n.log.Warn(receipts.Unavailable, "err", err)
			}
		}
	}

	if m.Trust == TrustAlways {
		return book, ""
	}
	return book, boot
}

// closeReceipts releases the shared memory of the receipts. Replication, which writes them, must have ended.
func (n *Node) closeReceipts() {
	if m := n.member; m.shared != nil {
		m.book.Detach()
		if err := m.shared.Close(); err != nil {
			n.log.Info("shared memory was not released", "err", err)
		}
		m.shared = nil
	}
}
