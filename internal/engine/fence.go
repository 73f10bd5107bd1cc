package engine

import (
	"errors"
	"sync"
	"time"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/pidmap"
)

const (
	// A fence that has doubled in size, and holds at least fenceSweepMin producers, forgets those without an open
	// transaction that have been idle for fenceIdle.
	fenceSweepMin = 1024
	fenceIdle     = 10 * time.Minute
)

// errSuperseded rejects a marker of a transaction that has been completed.
var errSuperseded = errors.New("engine: the producer has begun a later transaction")

// fence orders the markers and verifications of one partition, during one leader epoch, by their offsets in the
// transaction log (R11). Epochs cannot: under transaction version 1 a late copy of a marker carries those of the
// producer's next transaction.
type fence struct {
	tp    store.TP
	log   *plog.Log
	epoch int32

	mu        sync.Mutex
	producers map[int64]*ordering
	sweepAt   int
}

// ordering is what a fence remembers of one producer id.
type ordering struct {
	prepare  int64 // the highest offset of a decision
	verified int64 // the highest offset of a registration
	used     time.Duration

	// What became of the marker of prepare: it counts once the log is committed up to until; 0: it was not written.
	until  int64
	fenced bool
}

// of returns the entry of a producer id, under mu.
func (f *fence) of(pid int64, now time.Duration) *ordering {
	p := f.producers[pid]
	if p == nil {
		f.sweep(now)
		p = &ordering{prepare: -1, verified: -1}
		f.producers[pid] = p
	}
	p.used = now
	return p
}

// sweep makes room for an entry, under mu. A producer that was forgotten must be verified before it opens a
// transaction, and that offset keeps its old markers out.
func (f *fence) sweep(now time.Duration) {
	if f.producers == nil {
		f.producers = map[int64]*ordering{}
	}

	before := len(f.producers)
	if before < max(f.sweepAt, fenceSweepMin) {
		return
	}

	// A producer with an open transaction counts as in use, however long it has been silent.
	f.log.OpenTxns(func(pid int64, _ int16, _ int64) bool {
		if p := f.producers[pid]; p != nil {
			p.used = now
		}
		return true
	})

	for pid, p := range f.producers {
		if now-p.used >= fenceIdle {
			delete(f.producers, pid)
		}
	}

	// A verification that admit has passed relies on its producer's entry, so none under way may outlive a removal.
	if len(f.producers) < before {
		f.log.VoidGuards()
	}

	f.sweepAt = 2 * len(f.producers)
}

// admit reports whether a verification lies behind every decision that has arrived. One that arrives between this and
// the append voids the log's guard.
func (f *fence) admit(pid, offset int64, now time.Duration) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	p := f.of(pid, now)
	if offset <= p.prepare {
		return false
	}
	p.verified = max(p.verified, offset)
	return true
}

// write appends a marker, unless it is a copy of the last one or older, and returns what the response waits for. A new
// one is written even if the log seems to need none: only its commit proves that no later leader has more.
func (f *fence) write(e *Engine, m batch.Marker, prepare int64) (ordering, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	p := f.of(m.PID, e.clk.Mono())
	switch {
	case prepare < p.prepare || prepare < p.verified:
		// A later decision has arrived, or a registration of the producer's next transaction (R11).
		return ordering{}, errSuperseded
	case prepare == p.prepare && p.until > 0:
		// This is a copy of the last marker, and waits for the same commit.
		return *p, nil
	}

	p.prepare = prepare
	p.until, p.fenced = 0, false
	m.CoordEpoch = max(m.CoordEpoch, f.log.CoordEpoch(m.PID)) // see sink.Markers
	var out plog.AppendOut
	err := e.st.Needed(func() (err error) {
		out, err = f.log.AppendMarker(f.epoch, m, false)
		return err
	})

	switch {
	case err == nil:
		p.until = out.Until
	case errors.Is(err, pidmap.ErrFenced):
		// The newer epoch that fences the marker counts only once it is committed, so the response waits for the log's end.
		p.until, p.fenced = f.log.Offsets().End, true
	case errors.Is(err, plog.ErrNotLeader):
		return ordering{}, plog.ErrDeposed
	default:
		return ordering{}, err
	}
	return *p, nil
}

// Mark writes a coordinator's marker into a partition, named by its topic's id, that this node leads under the epoch.
// prepare is the offset of the decision in the transaction log. done runs once, on any goroutine, and must not block:
// with nil when the marker is committed and the groups know of it, with coord.ErrFenced if the partition has committed
// a newer epoch of the producer, or with plog.ErrDeposed. After any other error the marker may be sent again.
//
// Mark returns false, and does nothing, under any other role, and while the groups of the partition are loading.
func (e *Engine) Mark(tp coord.TP, epoch int32, m batch.Marker, prepare int64, done func(error)) bool {
	f := e.cluster.fence(tp)
	if f == nil || f.epoch != epoch {
		return false
	}
	if f.tp.Topic == OffsetsTopic {
		if serving, loaded := e.cluster.loaded(&e.cluster.groups, tp.Partition); !loaded || serving != epoch {
			return false
		}
	}

	p, err := f.write(e, m, prepare)
	if err != nil {
		done(err)
		return true
	}

	k := &marking{e: e, tp: coord.TP{Topic: f.tp.Topic, Partition: tp.Partition}, m: m, at: p.until - 1, done: done}
	k.waiter.Fn = k.durable
	if p.fenced {
		k.waiter.Fn = func(err error) {
			if err == nil {
				err = coord.ErrFenced
			}
			done(err)
		}
	}
	f.log.AfterCommitted(epoch, p.until, &k.waiter)
	return true
}

// Together runs a few appends so that they share a commit round.
func (e *Engine) Together(appends func()) {
	e.st.Expect()
	defer e.st.Arrived()
	appends()
}

// partitionKey names a partition by its topic's id.
type partitionKey struct {
	topic     store.TopicID
	partition int32
}

// fence returns nil for a partition that is not led here.
func (c *shards) fence(tp coord.TP) *fence {
	c.fencesMu.RLock()
	defer c.fencesMu.RUnlock()
	return c.fences[partitionKey{tp.ID, tp.Partition}]
}

func (c *shards) raiseFence(tp store.TP, l *plog.Log, epoch int32) {
	c.fencesMu.Lock()
	defer c.fencesMu.Unlock()
	if key := (partitionKey{tp.ID, tp.Partition}); c.fences[key] == nil || c.fences[key].epoch != epoch {
		c.fences[key] = &fence{tp: tp, log: l, epoch: epoch}
	}
}

func (c *shards) dropFence(tp store.TP, epoch int32) {
	c.fencesMu.Lock()
	defer c.fencesMu.Unlock()
	if key := (partitionKey{tp.ID, tp.Partition}); c.fences[key] != nil && c.fences[key].epoch == epoch {
		delete(c.fences, key)
	}
}
