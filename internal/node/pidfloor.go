package node

import (
	"context"
	"strconv"
	"sync"

	"sekali/coord"
	"sekali/internal/cluster"
	"sekali/meta"
)

// pidFloor makes all nodes drop their blocks of producer ids when one log has lost its producer state. That log rejects
// every id that was reserved before the loss, so a new producer must not get one.
type pidFloor struct {
	mu             sync.Mutex
	needed, stored int64
	rev            meta.Rev // of cluster.PIDFloorKey
}

// need notes that a log rejects the producer ids below a number (store.Cluster.ProducersLost).
func (f *pidFloor) need(below int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.needed = max(f.needed, below)
}

func (f *pidFloor) observe(state *meta.State) {
	if it, ok := state.Get(cluster.PIDFloorKey); ok {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.rev = it.Rev
		f.stored, _ = strconv.ParseInt(string(it.Value), 10, 64) // whoever needs a floor replaces a bad one
	}
}

// tend applies the floor to this node's ids, and publishes what its own logs need.
func (f *pidFloor) tend(ids *coord.ProducerIDs, m meta.MetadataStore) {
	f.mu.Lock()
	needed, stored := f.needed, f.stored
	rev := f.rev
	f.mu.Unlock()

	ids.Above(max(needed, stored) - 1)
	if needed > stored {
		_, _ = m.Txn(context.Background(), []meta.Cond{{Key: cluster.PIDFloorKey, Rev: rev}}, // the next call retries
			[]meta.Op{{Key: cluster.PIDFloorKey, Value: strconv.AppendInt(nil, needed, 10)}})
	}
}
