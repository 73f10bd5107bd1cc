package sim

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
	"sekali/segment"
)

// topicSet is the settings of both topics.
func (w *txnWorld) topicSet() map[string]string {
	set := map[string]string{"internal.segment.bytes": fmt.Sprint(w.setup.SegmentBytes), "retention.ms": "-1"}
	if w.setup.Compact {
		set["cleanup.policy"], set["delete.retention.ms"] = "compact", fmt.Sprint(keyHorizon)
	}
	if w.setup.deletes {
		w.setRetention(set)
	}
	return set
}

// txnCleaner is one compaction, beside which the script goes on. It stops before each write to a new segment until an
// operation lets it continue.
type txnCleaner struct {
	p     *txnPart
	rules []*vfs.Active
	goOn  chan struct{}
	out   plog.Cleaned
	err   error

	mu   sync.Mutex // everything below
	held bool       // it stands before a write
	done bool
}

// gate holds the compaction.
func (c *txnCleaner) gate() {
	c.setHeld(true)
	<-c.goOn
	c.setHeld(false)
}

func (c *txnCleaner) setHeld(held bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held = held
}

func (c *txnCleaner) state() (held, done bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.held, c.done
}

// clean begins to compact a partition, or lets a compaction go on. The process may die at any of its changes.
func (w *txnWorld) clean(r *rand.Rand) {
	if w.setup.Deaths > 0 && r.IntN(3) == 0 {
		disarm := w.cutInSwap(r)
		defer disarm()
	}

	if w.cleaner == nil {
		w.node.clk.Advance(time.Second)
		w.keepHouse() // compaction stays below the recovery point
		if p, l := w.dirty(r); l != nil {
			w.beginCleaning(p, l, pick(r, 1, 3, 100, 100))
		}
	}
	if w.setup.Deaths > 0 && r.IntN(3) == 0 {
		w.node.plant(1+r.IntN(pick(r, 5, 60)), pick(r, nil, randomPlan(r)))
	}
	w.compact(pick(r, 1, 3, 10, -1, -1, -1))
}

// swapChanges is about how many changes of files a swap of two segments makes, from its first rename on.
const swapChanges = 30

// cutInSwap plants a power cut once a compaction begins to swap segments, unless disarm is called first.
//
// A death that is counted from the start of a compaction seldom falls among the few renames of a swap. The cut keeps
// half of what is not synced: a missing sync shows only when a rename survives and an earlier one is lost.
func (w *txnWorld) cutInSwap(r *rand.Rand) (disarm func()) {
	n := w.node
	count := 1 + r.IntN(swapChanges)
	plan := randomPlan(r)
	plan.KeepUnsynced = 50

	rule := n.inj.Add(vfs.Rule{Op: "rename", Match: "*" + segment.SwapSuffix, Nth: 1, Do: func() { n.plant(count, plan) }})

	return func() {
		rule.Remove()
		if rule.Hits() > 0 && n.dead() {
			w.stats.SwapCuts++
		}
	}
}

// dirty is a partition in which compaction has something to look at, nil: there is none.
func (w *txnWorld) dirty(r *rand.Rand) (*txnPart, *plog.Log) {
	for _, i := range r.Perm(len(w.parts)) {
		l := w.log(w.parts[i])
		if w.node.dead() {
			return nil, nil
		}
		if l != nil && l.Dirt(w.node.clk.Wall()).Dirty > 0 {
			return w.parts[i], l
		}
	}
	return nil, nil
}

// beginCleaning starts a compaction that looks at about so many keys. All that is durable has been looked at.
func (w *txnWorld) beginCleaning(p *txnPart, l *plog.Log, keys int) {
	w.lookAt(p, l)
	now := w.node.clk.Wall()
	p.keyed.m.Cleaning(l.Offsets().Stable, now)
	c := &txnCleaner{p: p, goOn: make(chan struct{})}
	for _, op := range []string{"writevat", "datasync"} {
		c.rules = append(c.rules, w.node.inj.Add(vfs.Rule{Op: op, Match: "*.cleaned", Do: c.gate}))
	}
	w.cleaner = c
	go func() {
		out, err := l.Clean(plog.CleanIn{Now: now, Keys: keys})
		c.mu.Lock()
		defer c.mu.Unlock()
		c.out, c.err, c.done = out, err, true
	}()
}

// compact lets the compaction do so many writes; negative: all there are.
func (w *txnWorld) compact(writes int) {
	c, done := w.cleaner, false
	if c == nil {
		return
	}
	alive := !w.node.dead()
	w.node.through(func() {
		for w.node.rest(); writes != 0; writes-- {
			held := false
			if held, done = c.state(); !held {
				break
			}
			c.goOn <- struct{}{}
			w.node.rest()
		}
		_, done = c.state()
	})
	if c.p.keyed.stale = true; alive && w.node.dead() {
		w.stats.Interrupted++
	}
	if done {
		w.compacted(c)
	}
}

// compacted takes the outcome of a compaction that has ended.
func (w *txnWorld) compacted(c *txnCleaner) {
	w.cleaner = nil
	for _, r := range c.rules {
		r.Remove()
	}
	w.tell("%s compacted: %+v %v", c.p.key(), c.out, c.err)
	w.stats.Compacted += int(c.out.Removed)
	l := w.log(c.p)
	if l == nil || w.node.dead() {
		return
	}
	if c.err != nil {
		w.fail("%s: compaction: %v", c.p.key(), c.err)
	}
	c.p.keyed.dirty = c.out.FirstDirty
	w.sendAgain(c.p, l)
}
