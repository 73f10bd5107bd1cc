package unread

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/node/notes"
	"sekali/meta"
)

// groupStates has the state of each group that the node coordinates. A group that is not in memory, as after a restart
// or a failover, has the state that is stored in the metadata.
type groupStates struct {
	renewing sync.Mutex // held by renewStates: of two at once, the later one would drop what the other has found

	mu     sync.Mutex
	byID   map[string]groupState
	stored *meta.State // as of the last poll, since a commit must not wait for the store's lock; may be nil
}

// see takes a newer state of the metadata.
func (m *groupStates) see(state *meta.State) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stored = state
}

func (m *groupStates) of(id string) groupState {
	m.mu.Lock()
	defer m.mu.Unlock()

	state := m.current(id)
	state.implied = maps.Clone(state.implied)
	return state
}

// current returns a group's state from memory, or else the stored one; under mu.
func (m *groupStates) current(id string) groupState {
	state, inMemory := m.byID[id]
	if inMemory || m.stored == nil {
		return state
	}

	item, _ := m.stored.Get(stateKey(id))
	return decodeState(item.Value)
}

func (m *groupStates) replace(all map[string]groupState) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.byID = all
}

func (m *groupStates) update(id string, change func(*groupState)) {
	m.mu.Lock()
	defer m.mu.Unlock()

	state := m.current(id)
	change(&state)
	m.byID[id] = state
}

// encoded returns the value that the metadata should have for each group in memory.
func (m *groupStates) encoded() map[string][]byte {
	m.mu.Lock()
	ids := slices.Collect(maps.Keys(m.byID))
	m.mu.Unlock()

	values := make(map[string][]byte, len(ids))
	for _, id := range ids {
		values[id] = encodeState(id, m.of(id))
	}
	return values
}

// Created is told of a new group (group.Events.Created), which must not inherit the state of an earlier one with its
// name. It does not block.
func (w *Watcher) Created(id string) {
	w.states.update(id, func(state *groupState) {
		if state.isStored() {
			w.wakeUp()
		}
		*state = groupState{}
	})
}

// storeStates writes the states that differ from the metadata, and deletes those of groups that are gone. So the next
// call repeats a write that has failed. Only Run calls it.
func (w *Watcher) storeStates(ctx context.Context) {
	if ctx.Err() != nil {
		return
	}
	node := w.node.Load()
	stored, values := node.metadata.State(), w.states.encoded()
	if stored == nil {
		return
	}

	var others []string // they are gone, or another node's
	stored.Range(statePrefix, func(item meta.Item) bool {
		id, _ := splitState(item.Value)
		if _, inMemory := values[id]; !inMemory {
			others = append(others, id)
		}
		return true
	})
	for _, id := range w.gone(ctx, others) {
		values[id] = nil
	}

	var ops []meta.Op
	for id, value := range values {
		key := stateKey(id)
		if item, _ := stored.Get(key); !bytes.Equal(item.Value, value) {
			ops = append(ops, meta.Op{Key: key, Value: value})
		}
	}

	// States can be many, so they leave the reserve of a full disk to markers and deletions.
	if len(ops) > 0 && node.Store.MayGrow() != nil {
		ops = slices.DeleteFunc(ops, func(op meta.Op) bool { return op.Value != nil })
	}

	node.metadata.Write(ctx, ops)
	w.states.see(node.metadata.State())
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
