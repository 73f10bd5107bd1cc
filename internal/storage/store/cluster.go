package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sekali/meta"
)

// Cluster makes a store one node of a cluster: the metadata store is shared, every topic is in the catalog, and only
// the partitions that this node hosts have a log. Lock needs none of the fields, Open all hooks. Hooks other than
// Place must not block.
type Cluster struct {
	// Prepare is called with each revision before the catalog shows it, state being what holds after c. The first call
	// comes from Open and carries every key; after a gap c is the whole difference.
	Prepare func(state *meta.State, c meta.Change)
	// Hosts reports whether this node has a replica of the partition in the state last prepared. It is called between
	// Prepare and Applied, by the same goroutine. A replica stays until its topic is deleted or it is Removed.
	Hosts func(TP) bool
	// Removed is called as Hosts is, and reports whether the partition is known to have its replicas on other nodes; the
	// copy here is then deleted. It may be nil.
	Removed func(TP) bool
	// Spared, unless nil, reports whether another in-sync replica can make good what this copy lacks.
	Spared func(TP) bool
	// Shares reports whether another node is in the partition's in-sync set. A log with a bad batch above its
	// mark then stays closed until it is healed or Copy.AllowCut is called. Any goroutine calls it; it may be nil.
	Shares func(TP) bool
	// InSync, unless nil, reports whether this node is in the partition's in-sync set. Any goroutine calls it.
	InSync func(TP) bool
	// ProducersLost, unless nil, is told of each log that opens without the state of the producers below an id. Any
	// goroutine calls it.
	ProducersLost func(below int64)
	// Dropped is called as Hosts is, for a copy that is Removed or whose topic is gone. Unless it reports evidence that
	// this was meant, the copy is set aside and not deleted. If it is nil, none is needed.
	Dropped func(TP) bool
	// Applied says that the catalog shows the state last prepared.
	Applied func()
	// Changed names partitions whose log appeared, was replaced or went away, or whose copy is lost. It is called from
	// any goroutine, but not by Open.
	Changed func([]TP)
	// Place assigns replicas to new partitions before their topic shows them; with dry it only validates. guard holds
	// as long as the topics are as they were read. What it returns joins the transaction that shows the partitions. It
	// is called again after a conflict.
	Place func(ctx context.Context, in []Placement, guard []meta.Cond, dry bool) ([]meta.Cond, []meta.Op, error)
	// CheckIDs tests that the cluster can give a topic these settings, which have a window of message ids; nil: it can.
	CheckIDs func(id TopicID, set map[string]string) error
	// Files is how many descriptors the links and the metadata store may take; nil: none.
	Files func() int
	// Confirm, unless nil, asks that the settings be confirmed soon. The store then destroys nothing by a setting until
	// the Freshness of its Timekeeper covers that. Any goroutine calls it.
	Confirm func()
	// Timeout bounds each call that needs the metadata store; 0: 5 s.
	Timeout time.Duration
}

// Placement asks for the replicas of the partitions First to First+Count-1 of a topic.
type Placement struct {
	Topic        string
	ID           TopicID
	Internal     bool
	First, Count int32
	Factor       int16             // 0 or less: the default, or that of the topic's other partitions
	Assignment   [][]int32         // nil, or the replicas of each partition
	Settings     map[string]string // the topic's own
	MinISR       int32             // see TopicConfig.StatedMinISR
}

// The errors of a cluster node.
var (
	// ErrNotHosted says that this node has no log of the partition (NOT_LEADER_OR_FOLLOWER).
	ErrNotHosted = errors.New("store: the partition has no replica on this node")
	// ErrPending is ErrNotHosted for a replica that is being created or replaced.
	ErrPending = fmt.Errorf("%w yet", ErrNotHosted)
	// ErrLost is below the *OfflineError of a partition that Store.Lost lists.
	ErrLost = errors.New("store: this node's copy of the partition is lost")
	// ErrNoQuorum says that the metadata store did not respond in time (REQUEST_TIMED_OUT). A change may still happen.
	ErrNoQuorum = errors.New("store: the cluster's metadata store did not respond in time; a majority of the nodes " +
		"must be running and able to reach each other; if they are, their disks or processors are overloaded")
	// ErrClusterNode rejects the use of a cluster node's directory on its own.
	ErrClusterNode = errors.New("store: the data directory belongs to a node of a cluster")

	errSingleNode = errors.New("store: not a node of a cluster")
)

const (
	clusterTimeout = 5 * time.Second
	watchPause     = 100 * time.Millisecond // before a failed watch is tried again
	viewCopyEvery  = time.Minute
)

// member is what only the store of a cluster node has. Its locks are channels, so that waiting for them can end.
// Lock order: disk, then those of Store.
type member struct {
	Cluster
	life context.Context // ends with the store
	end  context.CancelFunc

	admin chan struct{} // held by one administrative call at a time, which spares conflicts with this node's own
	disk  chan struct{} // held while a replica's directory or log comes or goes
	wake  chan struct{} // of one place: there is work for keepReplicas

	fresh bool
	told  string // the last error of keepReplicas; under disk

	// Under Store.mu.
	state       *meta.State
	rev         meta.Rev
	topicsMoved meta.Rev // the last revision that changed a topic
	due         []*part  // hosted and still to be created
	doomed      []*part  // of deleted topics, still to be removed
	evicted     []*part  // moved to other nodes, still to be removed

	unexplained map[*part]bool // those of doomed and evicted that are to be set aside; under Store.mu

	// Of the copy of the view; under Store.marks.
	copied   meta.Rev
	copiedAt time.Duration
}

func newMember(c *Cluster) *member {
	if c == nil {
		return nil
	}

	m := &member{Cluster: *c, state: &meta.State{}, unexplained: map[*part]bool{},
		admin: make(chan struct{}, 1), disk: make(chan struct{}, 1), wake: make(chan struct{}, 1)}
	if m.Timeout <= 0 {
		m.Timeout = clusterTimeout
	}

	m.life, m.end = context.WithCancel(context.Background())
	return m
}

// Clustered reports whether the store is a node of a cluster.
func (s *Store) Clustered() bool { return s.cl != nil }

// deadline returns a context that ends with parent, with the store, or after Cluster.Timeout.
func (s *Store) deadline(parent context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(parent)
	timer, unlink := s.c.Clock.AfterFunc(s.cl.Timeout, cancel), context.AfterFunc(s.cl.life, cancel)
	return ctx, func() {
		timer.Stop()
		unlink()
		cancel()
	}
}

// metaError names the reason why a call of the metadata store under ctx, which deadline gave, has failed.
func (s *Store) metaError(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case s.cl.life.Err() != nil:
		return ErrClosed
	case errors.Is(err, meta.ErrUnknown):
		return fmt.Errorf("%w (%w)", ErrNoQuorum, meta.ErrUnknown)
	case ctx.Err() != nil:
		return ErrNoQuorum
	}
	return fmt.Errorf("store: metadata: %w", err)
}

// StatedMinISR is min.insync.replicas as the topic or the server's defaults set it; 0 if neither does.
func (c TopicConfig) StatedMinISR() int32 {
	if _, own := c.Set["min.insync.replicas"]; own || c.serverMinISR {
		return c.MinISR
	}
	return 0
}
