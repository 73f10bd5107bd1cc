package tier

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"sekali/internal/blob"
	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

const (
	defaultChunkBytes  = 4 << 20
	defaultPageObjects = 1024
	// attemptsMax bounds how often a step begins again because the metadata has changed under it.
	attemptsMax = 16
)

var errChanged = errors.New("tier: the metadata changed meanwhile")

// Config is what New needs.
type Config struct {
	Bucket blob.Store
	Meta   meta.MetadataStore
	// Topics returns the ids of all topics, or an error if it cannot be sure of them.
	Topics func(*meta.State) (map[[16]byte]bool, error)
	Now    func() int64 // wall milliseconds; it dates things, and judges none if Passed is set
	// Passed, if set, must confirm that a window has really passed since a date, both in milliseconds.
	Passed func(date, window int64) bool
	// Confirm, if set, returns once the settings have every change that was made before the call.
	Confirm func(context.Context) error

	ClusterID  string        // optional: goes into each claim, so that no other cluster takes the bucket over
	Random     func() uint64 // optional
	ChunkBytes int64         // optional

	// AllowPages, if set, reports whether manifests may have pages, which 0.3.0 cannot read.
	AllowPages  func() bool
	PageObjects int // optional

	Delay   func() time.Duration // optional: the delete delay, which each claim states
	Deleted func(blob.Object)    // optional: is told of each dead object or key that the sweep has deleted
	// Deleting, if set, runs before retention raises the start of a log, and may read what is to go.
	Deleting func(l *plog.Log, below int64)
	// Retained, if set, is told of the offsets [from, to) that retention has deleted.
	Retained func(id tierformat.ID, from, to int64)
	// ReleaseFrom, if set, is the bucket with a rate limit that Release shares with nothing else.
	ReleaseFrom blob.Store
	// Rest, if set, sleeps for a moment. An upload calls it between pieces of work, unless further segments wait.
	Rest func()
	// ReadBackup, if set, verifies all of the backup below a prefix. A bad one gives tierformat.ErrDamaged.
	ReadBackup func(ctx context.Context, bucket blob.Store, prefix string) error

	// Optional: what tells this node's directory from its copies, and a monotonic clock.
	Node int32
	Home Home
	Mono func() time.Duration
}

// Tier is the writing side of a bucket, for one start of one node. Any goroutine may use it.
type Tier struct {
	c       Config
	renewed atomic.Bool   // this start has confirmed a claim of its own
	turn    chan struct{} // held while a claim is made
	pending string        // the last claim that this start tried to put; under turn

	entered atomic.Bool                   // the metadata is known to be no copy
	asked   atomic.Pointer[time.Duration] // since when this start has been a guest
}

// New makes no request.
func New(c Config) *Tier {
	c.ChunkBytes = cmp.Or(c.ChunkBytes, defaultChunkBytes)
	c.PageObjects = cmp.Or(c.PageObjects, defaultPageObjects)

	if c.Random == nil {
		c.Random = c.unique
	}
	if c.AllowPages == nil {
		c.AllowPages = func() bool { return false }
	}
	if c.ReleaseFrom == nil {
		c.ReleaseFrom = c.Bucket
	}
	if c.Delay == nil {
		c.Delay = func() time.Duration { return 0 }
	}
	if c.Confirm == nil {
		c.Confirm = func(context.Context) error { return nil }
	}
	if c.Deleted == nil {
		c.Deleted = func(blob.Object) {}
	}

	return &Tier{c: c, turn: make(chan struct{}, 1)}
}

// unique returns a number that a clone of this machine's memory does not draw too, as it would from a generator in the
// process. The time helps where the kernel is not told of the cloning.
func (c Config) unique() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it cannot fail
	if c.Mono != nil {
		return binary.BigEndian.Uint64(b[:]) ^ uint64(c.Mono())
	}
	return binary.BigEndian.Uint64(b[:])
}

// swap sets a key that is still as in state, if conds hold too. An unknown outcome is read back.
func (t *Tier) swap(ctx context.Context, state *meta.State, op meta.Op, conds ...meta.Cond) error {
	old, _ := state.Get(op.Key)
	out, err := t.c.Meta.Txn(ctx, append([]meta.Cond{{Key: op.Key, Rev: old.Rev}}, conds...), []meta.Op{op})
	if errors.Is(err, meta.ErrUnknown) {
		if after, _, readErr := t.c.Meta.Snapshot(ctx); readErr == nil {
			if now, _ := after.Get(op.Key); bytes.Equal(now.Value, op.Value) {
				return nil
			}
		}
	}

	if err == nil && !out.Applied {
		return errChanged
	}
	return err
}

// retry repeats a step while it fails with errChanged.
func retry(step func() error) (err error) {
	for range attemptsMax {
		err = step()
		if !errors.Is(err, errChanged) {
			break
		}
	}
	return err
}

// keyOf returns the key of a partition, or an empty one at offset 0.
func keyOf(state *meta.State, id tierformat.ID) (k tierformat.Key, exists bool, err error) {
	item, exists := state.Get(id.Key())
	if !exists {
		return k, false, nil
	}

	k, err = tierformat.DecodeKey(item.Value)
	if err != nil {
		err = fmt.Errorf("%s: %w", item.Key, err)
	}
	return k, true, err
}

// catalog is all keys and topics of one state. A key outlives its topic, as the proof that it was deleted.
type catalog struct {
	ids    []tierformat.ID // of the keys, in their order
	keys   map[tierformat.ID]tierformat.Key
	topics map[[16]byte]bool
	holds  bool // some topic has records in the bucket
}

func (t *Tier) readCatalog(state *meta.State) (c catalog, err error) {
	c.topics, err = t.c.Topics(state)
	if err != nil {
		return c, err
	}

	c.keys = map[tierformat.ID]tierformat.Key{}
	state.Range(tierformat.KeyPrefix, func(item meta.Item) bool {
		if id, ok := tierformat.ParseKeyName(item.Key); ok {
			c.keys[id], _, err = keyOf(state, id)
			c.ids = append(c.ids, id)
			if c.topics[id.Topic] && c.keys[id].Holds() {
				c.holds = true
			}
		}
		return err == nil
	})
	return c, err
}
