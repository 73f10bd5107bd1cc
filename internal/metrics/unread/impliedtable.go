package unread

import (
	"context"
	"maps"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/group"
	"sekali/internal/clock"
	"sekali/internal/node/notes"
	"sekali/meta"
)

// impliedOffsets are those of one group.
type impliedOffsets map[group.TP]impliedOffset

// implied has the implied offsets by group. An offset cannot be found again once its record is deleted, so they are
// also stored in the metadata. A group that is not in memory, as after a restart or a failover, has the stored ones.
type implied struct {
	renewing sync.Mutex // held by imply: of two at once, the later one would drop what the other has found
	storing  sync.Mutex // held by storeImplied, so that no older value overwrites a newer one

	mu       sync.Mutex
	offsets  map[string]impliedOffsets
	unstored map[string]bool // the groups whose offsets have changed
	stored   *meta.State     // as of the last look, since a commit must not wait for the store's lock; may be nil
}

// see takes a newer state of the metadata.
func (m *implied) see(state *meta.State) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stored = state
}

// current returns a group's offsets from memory, or else the stored ones; under mu.
func (m *implied) current(id string) impliedOffsets {
	offsets, inMemory := m.offsets[id]
	if inMemory || m.stored == nil {
		return offsets
	}

	item, _ := m.stored.Get(impliedKey(id))
	return decodeImplied(item.Value)
}

func (m *implied) of(id string) impliedOffsets {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.current(id))
}

// replace takes the offsets of all groups that the node coordinates, also of those that have none.
func (m *implied) replace(all map[string]impliedOffsets) (changed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for id, offsets := range all {
		if !maps.Equal(offsets, m.current(id)) {
			m.unstored[id], changed = true, true
		}
	}
	for id, offsets := range m.offsets {
		if _, stays := all[id]; !stays && len(offsets) > 0 {
			changed = true
		}
	}

	m.offsets = all
	return changed
}

// Created takes note of a new group (group.Events.Created), which must not inherit the implied offsets of an earlier
// one with its name. It does not block.
func (w *Watcher) Created(id string) {
	m := &w.implied
	m.mu.Lock()
	defer m.mu.Unlock()

	if len(m.current(id)) > 0 {
		m.keep(id, impliedOffsets{}, true)
		w.wakeUp()
	}
}

// take removes and returns the implied offset of a group in a partition.
func (m *implied) take(id string, tp group.TP) (offset int64, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	offsets := m.current(id)
	at, ok := offsets[tp]
	delete(offsets, tp)

	m.keep(id, offsets, ok)
	return at.offset, ok
}

// takeExpired removes and returns the implied offsets that end when a group's offsets in a topic expire: those in that
// topic, and those of past subscriptions, which have no offset of their own to expire with.
func (m *implied) takeExpired(id, topic string) map[group.TP]int64 {
	m.mu.Lock()
	defer m.mu.Unlock()

	offsets, taken := m.current(id), map[group.TP]int64{}
	for tp, at := range offsets {
		if tp.Topic == topic || at.basis == byPastSubscription {
			taken[tp] = at.offset
			delete(offsets, tp)
		}
	}

	m.keep(id, offsets, len(taken) > 0)
	return taken
}

// keep puts what current has returned into memory; under mu.
func (m *implied) keep(id string, offsets impliedOffsets, changed bool) {
	if offsets != nil {
		m.offsets[id] = offsets
	}
	if changed {
		m.unstored[id] = true
	}
}

// takeUnstored returns the changed offsets of the groups that the node still coordinates.
func (m *implied) takeUnstored() map[string]impliedOffsets {
	m.mu.Lock()
	defer m.mu.Unlock()

	changed := map[string]impliedOffsets{}
	for id := range m.unstored {
		if offsets, inMemory := m.offsets[id]; inMemory {
			changed[id] = maps.Clone(offsets)
		}
	}

	clear(m.unstored)
	return changed
}

// retry leaves groups for the next takeUnstored.
func (m *implied) retry(ids []string) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, id := range ids {
		m.unstored[id] = true
	}
}

// onlyStored returns the groups that have stored offsets and are not in memory: they are gone, or another node's.
func (m *implied) onlyStored() (ids []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stored == nil {
		return nil
	}

	m.stored.Range(impliedPrefix, func(item meta.Item) bool {
		id, _ := splitImplied(item.Value)
		if _, inMemory := m.offsets[id]; !inMemory {
			ids = append(ids, id)
		}
		return true
	})
	return ids
}

// storeImplied writes the implied offsets that have changed, and deletes those of groups that are gone.
func (w *Watcher) storeImplied(ctx context.Context) {
	w.implied.storing.Lock()
	defer w.implied.storing.Unlock()
	if ctx.Err() != nil {
		return
	}

	changed := w.implied.takeUnstored()
	for _, id := range w.gone(ctx, w.implied.onlyStored()) {
		changed[id] = nil
	}

	// Offsets can be many, so they leave the reserve of a full disk to markers and deletions.
	full := len(changed) > 0 && w.node.Load().Store.MayGrow() != nil

	var ids []string
	var ops []meta.Op
	for id, offsets := range changed {
		if full && len(offsets) > 0 {
			w.implied.retry([]string{id})
			continue
		}

		ids = append(ids, id)
		ops = append(ops, meta.Op{Key: impliedKey(id), Value: encodeImplied(id, offsets)})
	}

	stored := w.node.Load().notes
	w.implied.retry(ids[stored.Write(ctx, ops):])
	w.implied.see(stored.State())
}

// gone returns those of the groups that this node would coordinate, but that do not exist. That a group is missing from
// a list proves nothing, since its partition may be loading.
func (w *Watcher) gone(ctx context.Context, ids []string) (gone []string) {
	if len(ids) == 0 {
		return nil
	}
	ctx, cancel := clock.WithTimeout(ctx, w.clk, notes.Wait)
	defer cancel()

	missing := make([]chan bool, len(ids))
	for i, id := range ids {
		missing[i] = make(chan bool, 1)
		w.node.Load().Describe(id, func(_ group.Info, code *kerr.Error) {
			missing[i] <- code != nil && code.Code == kerr.GroupIDNotFound.Code
		})
	}

	for i, id := range ids {
		select {
		case isMissing := <-missing[i]:
			if isMissing {
				gone = append(gone, id)
			}
		case <-ctx.Done():
			return gone
		}
	}
	return gone
}
