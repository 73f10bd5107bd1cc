// Package spare keeps a second copy of each share group's own record in the metadata. The copy tells where a group has
// started even after a repair or an unclean election has taken its records out of the journal, and every node has it.
// The stray receipts of deleted groups are kept there too.
package spare

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"sekali/internal/clock"
	"sekali/internal/share"
	"sekali/internal/storage/store"
	"sekali/meta"
)

const keyPrefix = "queue/"

// putWait bounds a write to the metadata of a cluster that has no quorum.
const putWait = 2 * time.Second

// Records implements queues.Spares once it is attached.
type Records struct {
	// Coordinates reports whether this node's metadata names it as a group's coordinator. It is set before the first
	// request to delete a group.
	Coordinates func(group string) bool

	meta      store.TierMeta // for its Txn, which works on a full disk and waits until this node shows the change
	clk       clock.Clock
	clustered bool
	trusts    func() bool

	mu    sync.Mutex                 // held while local is renewed
	local atomic.Pointer[meta.State] // of a single node; a cluster's store has the state
}

// Attach is called once, before the coordinators load. trusts reports whether the operator has said that no worker
// holds a receipt from before a deletion.
func (r *Records) Attach(m meta.MetadataStore, s *store.Store, clk clock.Clock, clustered bool,
	trusts func() bool,
) error {
	r.meta = store.TierMeta{MetadataStore: m, Store: s}
	r.clk = clk
	r.clustered = clustered
	r.trusts = trusts
	return r.renew()
}

func (r *Records) renew() error {
	if r.clustered {
		return nil
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	state, _, err := r.meta.MetadataStore.Snapshot(context.Background())
	if err == nil {
		r.local.Store(state)
	}
	return err
}

// keyOf hashes the id, which may be longer than a key.
func keyOf(group string) string { return keyPrefix + digest(group) }

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:16])
}

func (r *Records) state() *meta.State {
	if !r.clustered {
		return r.local.Load()
	}
	state, _ := r.meta.Store.State()
	return state
}

// each calls fn for the copies whose keys have a prefix. A value is the length of the id, the id and the record.
func (r *Records) each(prefix string, fn func(group string, record []byte)) {
	state := r.state()
	if state == nil {
		return
	}

	state.Range(prefix, func(it meta.Item) bool {
		value := kbin.Reader{Src: it.Value}
		if group := value.String(); value.Ok() {
			fn(group, value.Src)
		}
		return true
	})
}

func (r *Records) stored(group string) (found []byte) {
	r.each(keyOf(group), func(_ string, record []byte) { found = record })
	return found
}

// Groups lists the groups that have a copy.
func (r *Records) Groups() (all []string) {
	r.each(keyPrefix, func(group string, _ []byte) { all = append(all, group) })
	return all
}

// Get returns a group's copy, or nil. It does not block.
func (r *Records) Get(group string) *share.Group {
	_, value, _ := share.Decode(share.Key{Type: share.KeyGroup}.Encode(), r.stored(group))
	record, _ := value.(*share.Group)
	return record
}

// Put stores an encoded share.Group durably, or with nil removes the copy.
func (r *Records) Put(group string, record []byte) error {
	if bytes.Equal(r.stored(group), record) {
		return nil
	}

	op := meta.Op{Key: keyOf(group)}
	if record != nil {
		op.Value = append(kbin.AppendString(nil, group), record...)
	}

	ctx, cancel := clock.WithTimeout(context.Background(), r.clk, putWait)
	defer cancel()
	if _, err := r.meta.Txn(ctx, nil, []meta.Op{op}); err != nil {
		return err
	}
	return r.renew()
}
