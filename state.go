package sekali

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"sync/atomic"

	"sekali/internal/front"
	"sekali/internal/front/state"
)

// maxStateBytes is the default of MaxStateBytes.
const maxStateBytes = 1 << 30

// Get returns the value of a key in the worker's state, or nil if it has none. It sees the transaction's own calls of
// [Tx.Put], and does not wait. The value belongs to the caller.
//
// Get and Put need [ProcessOptions.State]. The empty key and "sekali.checkpoint" are [ErrInvalid].
func (tx *Tx) Get(key string) ([]byte, error) {
	if tx.state == nil {
		return nil, tx.reject("Get needs a Process with the option State")
	}
	return tx.state.Get(key)
}

// Put gives a key of the worker's state a copy of a value, or deletes the key if value is nil. An empty value is a
// value. Put does not wait, and takes effect when the transaction commits.
func (tx *Tx) Put(key string, value []byte) error {
	if tx.state == nil {
		return tx.reject("Put needs a Process with the option State")
	}
	return tx.state.Put(key, value)
}

// guardState dooms the transaction if topic is that of its state.
func (tx *Tx) guardState(topic string) {
	if tx.state != nil && topic == tx.state.Topic() {
		_ = tx.reject("only Put may write to the topic of the state") // every later step fails with it
	}
}

// reject dooms the transaction with ErrInvalid.
func (tx *Tx) reject(why string) error {
	return tx.tx.Step(func() *front.Error { return &front.Error{Kind: ErrInvalid, Message: why} })
}

// View reads the state of a worker, in any process. It keeps a copy in memory, and holds nothing that must be closed.
// Any number of goroutines may use it at once, and they share their requests.
type View struct {
	begun atomic.Uint64 // counts the updates of the table

	turn    chan struct{} // holds an element while a call runs; it guards the rest
	table   *state.Table
	updated uint64 // the number of the last update, or 0 if that has failed
}

// ViewOptions are the options of [DB.View].
type ViewOptions struct {
	// MaxStateBytes is as in [ProcessOptions].
	MaxStateBytes int64
}

// View returns a view of the state that a worker keeps in a topic; see [ProcessOptions.State]. Its first call loads the
// whole state, and later ones read only the changes, so keep it.
func (db *DB) View(topic string, o ViewOptions) *View {
	c := state.Config{Caller: db.caller, Topic: topic, MaxMemory: cmp.Or(o.MaxStateBytes, maxStateBytes), Log: db.log}
	return &View{turn: make(chan struct{}, 1), table: state.NewTable(c)}
}

// Get returns the values of keys, nil for one that has none. They belong to the caller. All are from between the same
// two transactions, and include every transaction whose output could be read before the call.
//
// So Get waits for a commit that is under way, as [DB.ReadTopic] does. If an instance has died in one, that lasts for
// the worker's Timeout. On a cluster it also waits until the followers have confirmed the topic's leader. The error is
// [ErrState] if the state does not match its checksum, and [ErrNotFound] until the worker has created the topic.
func (v *View) Get(ctx context.Context, keys ...string) (values [][]byte, _ error) {
	for _, key := range keys {
		if err := state.CheckKey(key); err != nil {
			return nil, err
		}
	}

	err := v.read(ctx, func() {
		values = make([][]byte, len(keys))
		for i, key := range keys {
			values[i] = v.table.Get(key)
		}
	})
	return values, err
}

// All is like [View.Get] for every key, in no order. Later transactions do not change what it has returned.
func (v *View) All(ctx context.Context) (all iter.Seq2[string, []byte], _ error) {
	err := v.read(ctx, func() { all = v.table.All() })
	return all, err
}

// read lets use read the table, after an update that has begun during the call. That may be another call's.
func (v *View) read(ctx context.Context, use func()) error {
	if v.table.MaxMemory < 0 {
		return fmt.Errorf("%w: MaxStateBytes is negative", ErrInvalid)
	}

	before := v.begun.Load()
	select {
	case v.turn <- struct{}{}:
		defer func() { <-v.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}

	if v.updated <= before {
		v.updated = 0
		number := v.begun.Add(1)
		if err := v.table.Update(ctx); err != nil {
			return readError(err)
		}
		v.updated = number
	}

	use()
	return nil
}
