package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/base/buf"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/imaging"
	"sekali/internal/cluster/shareroute"
	"sekali/internal/engine"
	"sekali/internal/feature"
	"sekali/internal/node/norecords"
	"sekali/internal/share/queues"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tiering"
	"sekali/internal/vfs"
	"sekali/meta"
)

const (
	indexCacheBytes  = 64 << 20  // sealed indexes in memory, of all logs
	poolBytesDefault = 256 << 20 // of a node that shares no buffer pool with a front end
)

// Config is what Open needs.
type Config struct {
	// Store configures the data directory. A nil FS or Clock is the machine's. Open sets Epoch, Meta, MetaElsewhere,
	// Shared and HoldTxns.
	Store store.Config
	// Engine configures the coordinators. Open sets Store, Meta, FS and Clock.
	Engine engine.Config
	// Meta holds topics, epochs and producer ids. The caller closes it, after the node. Nil: the node opens and closes
	// the metadata store in the data directory.
	Meta meta.MetadataStore
	// Cluster, if set, makes the node one of several. Meta is not used then, and the hooks get a metadata store whose
	// calls end after Cluster.Timeout; MetaOpened and TuneStore run again if that happens.
	Cluster *Cluster
	Pool    *buf.Pool    // nil: one of its own
	Log     *slog.Logger // nil: slog.Default

	IndexCacheBytes int64 // sealed indexes in memory, of all logs; 0: 64 MiB
	BufferBytes     int   // for the buffered appends of all logs; 0: the default

	// Tier returns the present settings of tiered storage; nil: it is off.
	Tier func() tiering.Settings

	// MetaOpened, if set, runs when the directory is locked and the metadata open, before the start epoch is raised.
	// Its error fails Open.
	MetaOpened func(context.Context, meta.MetadataStore) error
	// TuneStore, if set, runs next and may adjust what the store is opened with. Its error fails Open.
	TuneStore func(context.Context, meta.MetadataStore, *store.Config) error
	// StoreOpened, if set, runs when the logs are recovered, before the coordinators load. Its error fails Open.
	StoreOpened func(*store.Store) error
	// AfterTick, if set, runs after each round of the store's housekeeping, on its goroutine.
	AfterTick func()
	// ViewApplied, if set, runs on a goroutine of its own with the first view of a cluster node and after later ones.
	// It may miss some, but never the latest. It reports whether the view's settings are in force. If not, it is
	// called again, and the node destroys nothing by its settings meanwhile.
	ViewApplied func(*cluster.View) bool
}

// Node is an open data directory with its coordinators. Any goroutine may use it; the caller of Open calls Close once.
type Node struct {
	cfg Config
	clk clock.Clock
	log *slog.Logger

	lock      io.Closer
	metaClose io.Closer // nil: the metadata store is the caller's
	epoch     int32
	shared    *plog.Shared
	store     *store.Store
	engine    *engine.Engine
	shares    *shareroute.Router
	tier      *tiering.Service // nil: off
	member    *member          // nil on a single node
	noRecords func() *norecords.Table

	Watchers Watchers         // the parts above the node that have findings
	Trims    imaging.TrimGate // which every request for a trim passes first

	reopened    reopened
	tickers     sync.WaitGroup
	drain       sync.Once
	closeEngine sync.Once
	draining    chan struct{} // closed by Drain
	closing     chan struct{} // closed by Close
	lost        chan struct{}
	lose        sync.Once
	cause       error // set before lost is closed

	settling bool // it was opened by Settle and serves nobody

	opened    time.Duration // monotonic
	finishing atomic.Bool   // FinishDue has left the rest to Close

	fullUntil  atomic.Int64 // monotonic: until when a disk counts as full
	tellFullAt atomic.Int64 // monotonic: when RejectedForSpace next tells the other nodes
}

// Open locks the data directory, raises the start epoch, recovers the store, loads the coordinators and starts their
// timers. A cluster node waits for the quorum of the metadata store until ctx ends, and returns before it is Ready. An
// error leaves nothing open.
func Open(ctx context.Context, c Config) (*Node, error) {
	n := newNode(c)
	if err := n.assemble(ctx); err != nil {
		n.StartFailed()
		return nil, errors.Join(err, n.Close(ctx))
	}

	n.opened = n.clk.Mono()
	n.Watchers.Add(n.clockFindings)
	n.tickers.Go(n.housekeep)
	n.tickers.Go(n.tickEngine)
	n.watchStrays()
	n.watchDamage()
	if c.Store.Written {
		n.tickers.Go(n.noteHighs)
	}
	if c.Store.KeepFree {
		_ = n.store.Disks().Tend() // holds the spare blocks before the node serves; tendDisks reports a failure
		n.tickers.Go(n.tendDisks)
	}
	if n.tier != nil {
		n.tickers.Go(func() { n.tier.Backups().Run(n.tier.Context()) })
	}
	n.tickers.Go(n.reload)
	return n, nil
}

// StartFailed comes before the Close of a node that has served nobody. Without it, a loop of failing starts would use
// up the running time in which clients may come back for their ids and offsets.
func (n *Node) StartFailed() {
	if n.store != nil {
		n.store.Timekeeper().Calm().ForgetRuns()
	}
}

func newNode(c Config) *Node {
	if c.Store.FS == nil {
		c.Store.FS = vfs.OS()
	}
	if c.Store.Clock == nil {
		c.Store.Clock = clock.Real()
	}
	if c.Pool == nil {
		c.Pool = buf.New(poolBytesDefault)
	}
	if c.Tier == nil {
		c.Tier = func() tiering.Settings { return tiering.Settings{} }
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}

	return &Node{
		cfg: c, clk: c.Store.Clock, log: c.Log,
		draining: make(chan struct{}), closing: make(chan struct{}), lost: make(chan struct{}),
	}
}

// assemble opens the parts in the order in which they need one another.
func (n *Node) assemble(ctx context.Context) (err error) {
	c := n.cfg.Store
	c.HoldTxns = n.cfg.Cluster == nil // a cluster node reconciles nothing, so nothing would end the hold
	c.Notice, c.Events = n.notice, n.logEvents
	n.noRecords = sync.OnceValue(n.newNoRecords)
	c.MetaElsewhere = n.cfg.Meta != nil
	c.AdmitTiered = n.admitTiered
	if n.cfg.Cluster != nil {
		return n.assembleMember(ctx, c)
	}

	n.lock, err = store.Lock(c)
	if err != nil {
		return err
	}

	if n.cfg.Meta == nil {
		n.cfg.Meta, n.metaClose, err = meta.Open(c.Dir, c.FS, n.clk)
		if err != nil {
			return err
		}
		if cut := meta.Cut(n.cfg.Meta); cut != nil {
			n.log.Warn("recovery cut the torn or damaged last change of the metadata", "err", cut)
		}
		meta.WhenFailed(n.cfg.Meta, n.metadataFailed)
	}

	if err := n.prepareStore(ctx, &c); err != nil {
		return err
	}
	n.epoch, err = store.RaiseEpoch(ctx, c, n.cfg.Meta)
	if err != nil {
		return err
	}
	if err := n.share(&c); err != nil {
		return err
	}

	c.Epoch, c.Meta = n.epoch, n.cfg.Meta
	n.store, err = store.Open(c)
	if err != nil {
		return err
	}
	if f := n.cfg.StoreOpened; f != nil {
		if err := f(n.store); err != nil {
			return err
		}
	}

	n.openShares(shareroute.Config{})
	if err := n.openTier(); err != nil {
		return err
	}
	return n.loadEngine(ctx, c)
}

// prepareStore runs the hooks that come before the store is opened.
func (n *Node) prepareStore(ctx context.Context, c *store.Config) error {
	if f := n.cfg.MetaOpened; f != nil {
		if err := f(ctx, n.cfg.Meta); err != nil {
			return err
		}
	}
	if f := n.cfg.TuneStore; f != nil {
		return f(ctx, n.cfg.Meta, c)
	}
	return nil
}

// share creates what all logs have in common.
func (n *Node) share(c *store.Config) (err error) {
	n.shared, err = plog.NewShared(cmp.Or(n.cfg.IndexCacheBytes, indexCacheBytes), store.SealedMax(c.FilesMax), n.cfg.Pool)
	if err == nil && n.cfg.BufferBytes > 0 {
		n.shared.LimitBuffers(n.cfg.BufferBytes)
	}

	c.Shared = n.shared
	return err
}

func (n *Node) loadEngine(ctx context.Context, c store.Config) error {
	e := n.cfg.Engine
	e.Store, e.Meta = n.store, n.cfg.Meta
	e.FS, e.Clock = c.FS, n.clk
	e.Groups.Queues.UseDelays = func() error { return n.store.UseFeature(feature.QueueDelays) }
	n.engine = engine.New(e)

	n.engine.Groups().Queues().Hook(func(h *queues.Hooks) {
		h.Notice = n.shares.Notify
		h.DiskFull = n.AnyDiskFull
		h.Delays = n.queuesDelay
	})
	return n.engine.Load(ctx)
}

// notice passes a notice of the store on, and queues a partition that serves again for the engine.
func (n *Node) notice(notice store.Notice) {
	if notice.Kind == store.NoticeReopened && n.cfg.Cluster == nil {
		n.reopened.put(notice.TP)
	}
	if notice.Kind == store.NoticeStray && n.member != nil {
		n.member.strays.stale.Store(true)
	}
	if f := n.cfg.Store.Notice; f != nil {
		f(notice)
	}
}

// Store holds the topics and their logs.
func (n *Node) Store() *store.Store { return n.store }

// Engine holds the coordinators and appends transactional batches.
func (n *Node) Engine() *engine.Engine { return n.engine }

// Epoch is the leader epoch of this start; 0 on a cluster node, where each partition has its own.
func (n *Node) Epoch() int32 { return n.epoch }

// Lost is closed when the data directory or its lock was removed, moved or replaced, or the cluster has no place for
// this process any more. The process must then end without Close, which would write to that directory.
func (n *Node) Lost() <-chan struct{} { return n.lost }

// Err says why the cluster has no place for this process. It is nil until Lost is closed, and for a lost directory.
func (n *Node) Err() error {
	select {
	case <-n.lost:
		return n.cause
	default:
		return nil
	}
}

func (n *Node) fail(cause error) {
	n.lose.Do(func() {
		n.cause = cause
		close(n.lost)
	})
}

// Drain ends the store's housekeeping without waiting for it. The coordinators keep their timers until Close, so that
// requests under way get their responses.
func (n *Node) Drain() {
	n.drain.Do(func() { close(n.draining) })
	if n.tier != nil {
		n.tier.Stop()
	}
}

// CloseEngine closes the coordinators ahead of Close and so fails every request that waits for them. A second call
// waits for the first.
func (n *Node) CloseEngine() { n.closeEngine.Do(n.engine.Close) }

// Close stops the timers, flushes and closes what Open opened, and unlocks the directory last. It runs to its end even
// if ctx is cancelled.
func (n *Node) Close(ctx context.Context) error {
	n.Drain()
	if n.tier != nil {
		n.tier.Leave(ctx)
	}

	n.leave(ctx)
	close(n.closing)
	n.tickers.Wait()
	if n.tier != nil {
		n.tier.Close()
	}

	var errs []error
	keep := func(what string, err error) {
		if err != nil {
			errs = append(errs, fmt.Errorf("close %s: %w", what, err))
		}
	}

	if n.engine != nil {
		n.CloseEngine()
	}
	if n.finishing.Load() {
		store.FinishDue(ctx, n.store, finishLogs)
	}
	if n.store != nil {
		keep("store", n.store.Close(context.WithoutCancel(ctx)))
	}
	if n.shared != nil {
		n.shared.Close()
	}
	if n.metaClose != nil {
		keep("metadata", n.metaClose.Close())
	}
	if n.lock != nil {
		keep("lock", n.lock.Close())
	}
	return errors.Join(errs...)
}
