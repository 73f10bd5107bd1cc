// Package receipts notes how far a node has acknowledged each of its copies, in memory that outlives its process but
// does not depend on its disk. After a crash they show whether a copy still has all that it had (R21), and
// likewise the metadata.
package receipts

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"log/slog"
	"slices"
	"sync"

	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
	"sekali/meta"
)

// Memory is where a Book lies. The daemon's is a vfs.SharedMemory.
type Memory interface {
	// Grow returns all bytes, at least size. New ones are zero. After an error the earlier result is still valid.
	Grow(size int) ([]byte, error)
}

type heap struct{ b []byte }

// Grow implements Memory.
func (h *heap) Grow(size int) ([]byte, error) {
	h.b = append(h.b, make([]byte, max(size-len(h.b), 0))...)
	return h.b, nil
}

// The memory is a row of slots. The first has the book's id, a revision of the metadata and a Wait. Each other has a
// topic id, which is zero if the slot is free, the partition, the leader epoch of the last acknowledged batch, the
// offset behind that batch, and the log start.
const (
	idLen       = 16
	revisionAt  = 16
	partitionAt = 16
	epochAt     = 20
	endAt       = 24
	startAt     = 32
	slotLen     = 40
	growLen     = 4096
)

var order = binary.LittleEndian

// Book is the receipts of one node. Any goroutine may call its methods. A nil Book notes nothing and misses nothing.
type Book struct {
	log *slog.Logger

	mu    sync.Mutex
	mem   Memory
	b     []byte
	slots map[peer.TP]int // positions in b
	free  []int
	void  bool // a receipt found no room
}

// Open reads the receipts of earlier runs.
func Open(mem Memory, log *slog.Logger) (k *Book, err error) {
	k = &Book{log: log, mem: mem, slots: map[peer.TP]int{}}
	k.b, err = mem.Grow(growLen)
	if err != nil {
		return nil, err
	}
	if [idLen]byte(k.b) == [idLen]byte{} {
		_, _ = rand.Read(k.b[:idLen]) // it never fails
	}

	for at := slotLen; at+slotLen <= len(k.b); at += slotLen {
		tp := peer.TP{Topic: [idLen]byte(k.b[at:]), Partition: int32(order.Uint32(k.b[at+partitionAt:]))}
		if tp.Topic != [idLen]byte{} {
			k.slots[tp] = at
		} else {
			k.release(at)
		}
	}
	return k, nil
}

// Clone returns what a process would find after a kill, for simulations. That of a nil Book is a new one.
func (k *Book) Clone() *Book {
	var mem heap
	if k != nil {
		k.mu.Lock()
		defer k.mu.Unlock()
		mem.b = slices.Clone(k.b)
	}
	clone, _ := Open(&mem, nil) // a heap always grows
	return clone
}

// Detach ends the use of the Memory, which may then be closed. Later calls work on a copy.
func (k *Book) Detach() {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.b = slices.Clone(k.b)
	k.mem = &heap{k.b}
}

// ID is the same as in the previous run only if no receipt was lost since. That of a nil Book is empty.
func (k *Book) ID() string {
	if k == nil {
		return ""
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return hex.EncodeToString(k.b[:idLen])
}

// NoteRevision must precede whatever the node does because of that revision of the metadata.
func (k *Book) NoteRevision(rev meta.Rev) {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	order.PutUint64(k.b[revisionAt:], uint64(rev))
}

// Revision returns the one that was noted last, or 0.
func (k *Book) Revision() meta.Rev {
	k.mu.Lock()
	defer k.mu.Unlock()
	return meta.Rev(order.Uint64(k.b[revisionAt:]))
}

// Note must precede the acknowledgement of a log up to end, or of its start. Only a copy that is known to owe no
// committed record may lower its receipt.
func (k *Book) Note(tp peer.TP, log *plog.Log, end int64, mayLower bool) {
	if k == nil {
		return
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	slot := k.obtain(tp)
	if slot == nil {
		return
	}

	if start := uint64(log.Offsets().Start); mayLower || start > order.Uint64(slot[startAt:]) {
		order.PutUint64(slot[startAt:], start)
	}
	if mayLower || end >= int64(order.Uint64(slot[endAt:])) {
		// A kill between the two leaves a receipt that no log meets, which is safe.
		order.PutUint64(slot[endAt:], uint64(end))
		order.PutUint32(slot[epochAt:], uint32(log.EpochAt(end-1)))
	}
}

// Misses reports whether a copy may lack a batch or a deletion that it has acknowledged. A closed copy has no log.
func (k *Book) Misses(tp peer.TP, log *plog.Log) bool {
	if k == nil {
		return false
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	at, ok := k.slots[tp]
	if !ok {
		return k.void
	}

	end, epoch := int64(order.Uint64(k.b[at+endAt:])), int32(order.Uint32(k.b[at+epochAt:]))
	if log == nil {
		return end > 0
	}

	has := log.Offsets()
	start := int64(order.Uint64(k.b[at+startAt:]))
	if start > has.Start || end > has.End {
		return true
	}
	return end > log.DenseFrom() && log.EpochAt(end-1) != epoch
}

// End returns the offset behind the last batch that a copy has acknowledged, or 0.
func (k *Book) End(tp peer.TP) int64 {
	if k == nil {
		return 0
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	at, ok := k.slots[tp]
	if !ok {
		return 0
	}
	return int64(order.Uint64(k.b[at+endAt:]))
}

// Forget drops the receipt of a partition that the node has ceased to host.
func (k *Book) Forget(tp peer.TP) {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if at, ok := k.slots[tp]; ok {
		delete(k.slots, tp)
		k.release(at)
	}
}

// Retain forgets the partitions that went away while the node was down.
func (k *Book) Retain(hosted func(peer.TP) bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for tp, at := range k.slots {
		if !hosted(tp) {
			delete(k.slots, tp)
			k.release(at)
		}
	}
}

func (k *Book) release(at int) {
	clear(k.b[at : at+slotLen])
	k.free = append(k.free, at)
}

// obtain returns the slot of a partition, or nil if there is no room for it.
func (k *Book) obtain(tp peer.TP) []byte {
	at, ok := k.slots[tp]
	if !ok {
		if len(k.free) == 0 && !k.grow() {
			return nil
		}
		at, k.free = k.free[0], k.free[1:]
		k.slots[tp] = at
		order.PutUint32(k.b[at+partitionAt:], uint32(tp.Partition))
		copy(k.b[at:], tp.Topic[:])
	}
	return k.b[at : at+slotLen]
}

// grow adds free slots. If it cannot, it erases the id, so that the next start trusts no copy.
func (k *Book) grow() bool {
	if k.void {
		return false
	}

	at := len(k.b) / slotLen * slotLen
	b, err := k.mem.Grow(at + growLen)
	k.void = err != nil
	if k.void {
		clear(k.b[:idLen])
		k.log.Warn(Unavailable, "err", err)
		return false
	}

	k.b = b
	for ; at+slotLen <= len(b); at += slotLen {
		k.release(at)
	}
	return true
}

// Unavailable is the message for a node that cannot keep receipts.
const Unavailable = "acknowledgements cannot be noted in shared memory, so a crash of this node counts as a power cut"
