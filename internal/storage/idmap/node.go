package idmap

import (
	"cmp"
	"sync"
	"sync/atomic"
)

// Node is what the id tables of one data directory share. Its fields are set before the first log opens, and its
// methods may be called from any goroutine. The zero value has the default sizes and no bound on memory.
type Node struct {
	MemoryBytes int64 // sekali.dedup.memory.bytes; 0: no bound

	// Permits reports whether the cluster's feature level allows runs, and more ids than a release without runs holds.
	// It takes no lock. Nil: it does.
	Permits func() bool

	// List durably lists the feature in the directory, whatever the level. It may be called while a log opens or closes,
	// and must not wait for one. Nil: there is nothing to list.
	List func() error

	// Pause is called before an append reads from the disk, and Resume afterwards. In between, no commit round waits for
	// that append. Both may be nil.
	Pause, Resume func()

	Sizes Sizes

	held, tables, runs atomic.Int64

	listing sync.Mutex
	listed  atomic.Bool

	makeTurn sync.Once
	turn     chan struct{}
}

// Sizes are numbers of ids that tests lower. Zero is the default.
type Sizes struct {
	FirstRun   int // a partition writes its first run when its table has more settled ids, by up to a quarter
	NextRun    int // and further ones when it has so many
	MergeStep  int // what one step of a merge writes
	DefaultMax int // in the place of MaxIDsDefault
}

// Filled returns the sizes with their defaults.
func (s Sizes) Filled() Sizes {
	return Sizes{
		FirstRun:   cmp.Or(s.FirstRun, MaxIDsDefault),
		NextRun:    cmp.Or(s.NextRun, FileIDs),
		MergeStep:  cmp.Or(s.MergeStep, 1<<15),
		DefaultMax: cmp.Or(s.DefaultMax, MaxIDsDefault),
	}
}

// Usage is what the ids of a node take.
type Usage struct {
	MemoryBytes int64
	Runs        int64 // that are open, each with a descriptor and a mapping
}

// Usage takes no lock. n may be nil.
func (n *Node) Usage() Usage {
	if n == nil {
		return Usage{}
	}
	return Usage{MemoryBytes: n.held.Load() * BytesPerID, Runs: n.runs.Load()}
}

// Resize notes that a table's Held has changed.
func (n *Node) Resize(from, to int64) {
	if from == to {
		return
	}

	n.held.Add(to - from)
	if from == 0 {
		n.tables.Add(1)
	}
	if to == 0 {
		n.tables.Add(-1)
	}
}

// CountRuns notes runs that were opened, or closed if by is negative.
func (n *Node) CountRuns(by int64) { n.runs.Add(by) }

// Exhausted reports whether the tables hold more than MemoryBytes.
func (n *Node) Exhausted() bool { return n.MemoryBytes > 0 && n.Usage().MemoryBytes > n.MemoryBytes }

// Crowded reports whether a table with so many settled ids should move them into a run to free memory. That is asked
// when half of the memory is taken, of each table that has half of its share of that; one of them then always has.
func (n *Node) Crowded(settled int64) bool {
	half := n.MemoryBytes / 2 / BytesPerID
	return n.MemoryBytes > 0 && n.held.Load() > half && settled > half/2/max(n.tables.Load(), 1)
}

// Reading spans the disk reads of one append. Begin may be called before each; End is called once, after the last.
type Reading struct{ paused *Node }

// Begin calls the node's Pause, unless it has.
func (r *Reading) Begin(n *Node) {
	if r.paused == nil && n.Pause != nil {
		r.paused = n
		n.Pause()
	}
}

// End calls Resume if Begin has called Pause.
func (r *Reading) End() {
	if r.paused != nil {
		r.paused.Resume()
		r.paused = nil
	}
}

// Permitted is the answer of Permits.
func (n *Node) Permitted() bool { return n.Permits == nil || n.Permits() }

// Listed reports whether EnsureListed has succeeded.
func (n *Node) Listed() bool { return n.listed.Load() }

// EnsureListed calls List, unless that has succeeded before.
func (n *Node) EnsureListed() error {
	if n.Listed() {
		return nil
	}

	n.listing.Lock()
	defer n.listing.Unlock()
	if n.List != nil && !n.Listed() {
		if err := n.List(); err != nil {
			return err
		}
	}
	n.listed.Store(true)
	return nil
}

// AwaitTurn waits until no other merge of the node makes a step, and returns false if stop is closed first. After true
// the caller calls EndTurn.
func (n *Node) AwaitTurn(stop <-chan struct{}) bool {
	n.makeTurn.Do(func() { n.turn = make(chan struct{}, 1) })
	select {
	case n.turn <- struct{}{}:
		return true
	case <-stop:
		return false
	}
}

// EndTurn lets the next merge make a step.
func (n *Node) EndTurn() { <-n.turn }
