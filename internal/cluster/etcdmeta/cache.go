package etcdmeta

import (
	"context"
	"sync"
	"sync/atomic"

	"sekali/meta"
)

// version is the content of the store at one revision.
type version struct {
	state  *meta.State
	rev    meta.Rev
	bytes  int64  // of all keys and values
	digest uint64 // of all of etcd's keys, the hidden ones too
}

// cache is the latest version and the changes that led to it. One goroutine writes it.
type cache struct {
	now atomic.Pointer[version]

	mu      sync.Mutex
	changes []meta.Change // end at now's revision
	bytes   int64         // of changes
	digests []uint64      // of the latest versions
	moved   chan struct{} // closed at the next version; nil while nobody waits
}

func sizeOf(ops []meta.Op) (n int64) {
	for _, op := range ops {
		n += int64(len(op.Key) + len(op.Value))
	}
	return n
}

// growth is by how many bytes ops would change state.
func growth(state *meta.State, ops []meta.Op) (n int64) {
	for _, op := range ops {
		if old, ok := state.Get(op.Key); ok {
			n -= int64(len(old.Key) + len(old.Value))
		}
		if op.Value != nil {
			n += int64(len(op.Key) + len(op.Value))
		}
	}
	return n
}

// apply adds the next revision. The newest change is kept whatever its size.
func (c *cache) apply(change meta.Change, digest uint64) {
	old := c.now.Load()
	next := &version{old.state.With(change), change.Rev, old.bytes + growth(old.state, change.Ops), digest}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.changes = append(c.changes, change)
	c.bytes += sizeOf(change.Ops)
	for len(c.changes) > 1 && (len(c.changes) > revisionsKept || c.bytes > watchBytesMax) {
		c.bytes -= sizeOf(c.changes[0].Ops)
		c.changes[0] = meta.Change{}
		c.changes = c.changes[1:]
	}
	c.publish(next)
}

// reset replaces the content and forgets all changes, which ends the watchers below v's revision.
func (c *cache) reset(v *version) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changes, c.bytes = nil, 0
	c.digests = nil
	c.publish(v)
}

// digestAt is false for a revision that the cache has not seen lately.
func (c *cache) digestAt(rev meta.Rev) (uint64, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	behind := c.now.Load().rev - rev
	if behind < 0 || behind >= meta.Rev(len(c.digests)) {
		return 0, false
	}
	return c.digests[len(c.digests)-1-int(behind)], true
}

func (c *cache) publish(v *version) {
	c.digests = append(c.digests[max(len(c.digests)-revisionsKept, 0):], v.digest)
	c.now.Store(v)
	if c.moved != nil {
		close(c.moved)
		c.moved = nil
	}
}

// next returns the change that follows after or, if there is none yet, a channel to wait on. With neither, the change
// is no longer kept.
func (c *cache) next(after meta.Rev) (change meta.Change, wait <-chan struct{}, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch behind := c.now.Load().rev - after; {
	case behind > meta.Rev(len(c.changes)):
		return meta.Change{}, nil, false
	case behind > 0:
		return c.changes[len(c.changes)-int(behind)], nil, true
	}

	if c.moved == nil {
		c.moved = make(chan struct{})
	}
	return meta.Change{}, c.moved, true
}

// await returns a version that is not below rev, or nil when ctx ends.
func (c *cache) await(ctx context.Context, rev meta.Rev) *version {
	for {
		_, wait, _ := c.next(rev - 1)
		if wait == nil {
			return c.now.Load()
		}
		select {
		case <-wait:
		case <-ctx.Done():
			return nil
		}
	}
}

// watch sends the changes above after until ctx ends or one is no longer kept.
func (c *cache) watch(ctx context.Context, after meta.Rev, out chan<- meta.Change) {
	for ctx.Err() == nil {
		change, wait, ok := c.next(after)
		if !ok {
			return
		}

		// Without a next change, the nil channel keeps the select from sending.
		send := out
		if wait != nil {
			send = nil
		}
		select {
		case send <- change:
			after = change.Rev
		case <-wait:
		case <-ctx.Done():
		}
	}
}
