// Package plog is one partition: the only place where a batch is appended to the log. It joins segments, producer
// state, leader epochs and watermarks, and decides order, deduplication, visibility and waiting.
//
// One mutex per log, Log.mu, is the single writer: check, stamp, write, commit, publish. Nothing that waits for the
// disk runs under it: flushes, Persist, snapshots, sealing and the walk back for old duplicates lie outside. Readers
// take no lock: they load an immutable view of the segments, pin what they use, and bound themselves by limits that
// are stored after the bytes they cover.
//
// Offsets are record offsets; "end" offsets are exclusive. Positions and sizes are bytes. Times named ms are wall clock
// milliseconds since 1970, touch is monotonic milliseconds. Invariants I1 to I16 are those of docs/INVARIANTS.md.
package plog

import (
	"sync"
	"sync/atomic"
	"time"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/base/buf"
	"sekali/internal/base/retention"
	"sekali/internal/clock"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/recycle"
	"sekali/internal/vfs"
	"sekali/pidmap"
	"sekali/segment"
)

// Config is the resolved form of the topic settings a log needs; Configure swaps it in a running log. Negative
// RetainMs and RetainBytes mean no limit, as in Kafka.
type Config struct {
	SegmentBytes  int64 // segment.bytes
	SegmentMs     int64 // segment.ms less this log's jitter
	RetainMs      int64 // retention.ms
	RetainBytes   int64 // retention.bytes
	IndexInterval int   // index.interval.bytes
	IndexBytesMax int   // segment.index.bytes

	DeleteHorizonMs int64 // delete.retention.ms
	CompactLagMinMs int64 // min.compaction.lag.ms
	CompactLagMaxMs int64 // max.compaction.lag.ms; 0: none
	BatchBytesMax   int   // max.message.bytes; the broker tests it

	AppendTime bool // message.timestamp.type=LogAppendTime
	Compact    bool // cleanup.policy has compact
	Delete     bool // cleanup.policy has delete: retention by time and size

	IDs idmap.Config // sekali.dedup.*

	Mirror string // sekali.mirror: if set, only AppendMirrored writes, and retention deletes nothing

	Tier TierConfig
}

// MarkKind names one of the offsets the data directory keeps per log.
type MarkKind uint8

const (
	MarkDurable  MarkKind = iota // known to be fsynced (replication-offset-checkpoint)
	MarkRecovery                 // indexes and snapshot too (recovery-point-offset-checkpoint)
	MarkStart                    // log start: returns when durable
	MarkClean                    // first dirty offset of the cleaner
)

// Events tells what an operator must know. Calls come outside Log.mu, from any goroutine; they must not block, nor call
// Tick, Close, Delete, DeleteBefore or Truncate of the log.
type Events interface {
	Fault(op string, err error)          // of the storage; the log may have gone offline by it (Log.Err)
	Cut(c segment.Cut)                   // recovery removed an unsynced tail
	Rolled(base int64)                   // a new segment begins at base
	Synced(d time.Duration, bytes int64) // one flush: how long, and what it made durable
	Duplicate(old bool)                  // a batch was recognised; old: by the walk back, not by the window
	Reject(v pidmap.Verdict)             // a batch was refused
	Evicted(producers int, early bool)   // the cap on producers; early: one was idle for less than 24 h
	Cleaned(c Cleaned)                   // one call of Clean that did something

	// Deleting runs before a leader that is not tiered raises its start. It alone may read the log, and wait.
	Deleting(l *Log, below int64)
	// Retired reports that retention deleted the offsets [from, to). newest is the largest time of their last segment.
	Retired(from, to, newest int64, by *Config)
}

// Shared is what all logs of a process use together: sealed-index cache, handle LRU, buffer pool. Its maker owns it and
// closes it after the last log.
type Shared struct {
	cache   *index.Cache
	handles *segment.Handles
	pool    *buf.Pool
	buffers *segment.Buffers
}

// NewShared makes a cache of indexBytes for sealed indexes and an LRU of handles descriptors of sealed segments.
func NewShared(indexBytes int64, handles int, pool *buf.Pool) (*Shared, error) {
	cache, err := index.NewCache(indexBytes)
	if err != nil {
		return nil, err
	}
	return &Shared{
		cache: cache, handles: segment.NewHandles(handles), pool: pool, buffers: newBuffers(),
	}, nil
}

// Sweep closes descriptors and mappings of sealed segments nobody used since the last Sweep. Call it about once a
// minute.
func (s *Shared) Sweep() { s.handles.Sweep() }

// Close ends the cache's goroutines.
func (s *Shared) Close() { s.cache.Close() }

// Options are fixed while the log is open, except Config.
type Options struct {
	Dir     string // <topic>-<partition>, exists
	TopicID [16]byte
	Epoch   int32 // of this start; enters the epoch cache, synced, before the first append
	Config  Config
	Pids    pidmap.Options
	Written bool // durability=written
	Ahead   bool // zeros are written ahead of small appends (segment.Options), unless Written
	FS      vfs.FS
	Clock   clock.Clock
	Shared  *Shared
	Load    *Load  // of the device; nil: none
	Events  Events // nil: none
	// Dirty is called outside every lock after each write that waits for a flush; it must not block. Nil: none.
	Dirty func()
	// Lazy is called in place of Dirty after a write for whose flush nobody waits: some time later is soon enough. Nil: as
	// Dirty.
	Lazy func()
	// Hurry, in written mode, is called like Dirty after a roll: the high watermark stands still until the rolled segment
	// is flushed, so the log should have a round now. Also each time the log has grown by 2 MiB. Nil: none.
	Hurry func()
	// Void, if set, says that rounds may go through a write-ahead log (Round.Staged). It is called, without Log.mu, before
	// bytes of segments are cut or replaced, and returns when the log's files are flushed (SyncFiles) and no entry from
	// before the call can be replayed. It excludes Written.
	Void func(*Log) error

	// Replicated makes the log one replica of a partition. It opens without a role (Lead, Follow), Epoch is ignored, the
	// high watermark moves by Commit alone, and no offset above it is told to Persist (R9). It excludes Written.
	Replicated bool
	LeadFrom   int32 // the lowest epoch that Lead accepts: above the last role of a log that is opened anew (R4)
	KeepTail   bool  // see segment.Scan
	Needed     bool  // a coordinator's log: its appends and copies go on when a full disk has stopped the others

	// For an Open that finds no producer snapshot of the deleted records. With Replaceable it fails, so that the replica
	// is seeded. Otherwise producers with an id below NextProducerID may get ErrProducerLost; nil: none does.
	Replaceable    bool
	NextProducerID func() (int64, error)

	// For message ids. IDGroup is called, under Log.mu, when the log gets a window; nil: its ids count for itself alone.
	Partition int32
	IDGroup   func() *IDGroup
	IDNode    *idmap.Node // shared by the logs of a directory; nil: one of its own
	Calm      *clock.Calm // by which records and ids age; nil: the wall clock is believed

	// Freshness, on a cluster node, says up to which moment Config and ProducerExpire are the cluster's. Nothing is
	// destroyed by them that was not due by then. Nil: they are always current.
	Freshness *retention.Freshness
	// ProducerExpire, if set, returns the present value of Pids.ExpireAfter. It must take no lock.
	ProducerExpire func() time.Duration

	// Tier, if set, returns the mark of the partition's tier. It may be called under any lock, and must take none.
	Tier func() TierMark

	// Hold, if set, has a say in retention by time. It gets the ends of the segments or objects that have expired, which
	// may be none, and returns the offset below which they may go. It must not block, nor call the log.
	Hold func(expired []int64) (below int64)

	// What the data directory knows; the files are the caller's. Unknown offsets are 0, an unknown LogStart is -1: the
	// first segment then begins the log. A known one is exact, and a first segment above it is corruption.
	Recovery, LogStart, Mark, FirstDirty int64
	Clean                                bool // the last stop was clean
	// Replayed, if its Size is above 0, is a segment file whose cached pages up to that size are known to be flushed.
	Replayed struct{ Base, Size int64 }
	// Adopt: Kafka wrote the directory, which makes a transaction index only where there is something to put into it.
	// Open adds the empty ones.
	Adopt bool
	// Transactions says that a log without an AbortedFile may have aborts of which only its batches tell.
	Transactions bool
	// Gaps: Kafka wrote the directory, now or once, whose compaction leaves holes between segments too. In a log of ours
	// such a hole is a segment that was cut short, or one that is missing.
	Gaps bool
	// Persist stores an offset in the data directory's files. It is never called under Log.mu and never twice at once
	// for one log. MarkStart returns when durable, with every MarkRecovery told before it; MarkDurable, and a MarkRecovery
	// that rises, may return before. A log start may be told again. Values only rise.
	Persist func(kind MarkKind, offset int64) error

	interrupt hook // runs wherever a read takes shared state
}

// Log is one open partition. Its methods may be called from any goroutine; those of the commit round (BeginSync to
// EndSync) by one syncer at a time. Log.mu owns everything below it; the fields above are read without it.
type Log struct {
	o     Options
	epoch int32        // of a replicated log: under mu
	rep   *replication // nil unless Options.Replicated

	spares *recycle.Spares

	view    atomic.Pointer[view]
	down    atomic.Pointer[down] // nil while the log serves
	epochs  atomic.Pointer[[]epochStart]
	entered atomic.Bool   // the epoch of this start is in the cache
	readers atomic.Int64  // fetches not yet released
	drained chan struct{} // told when there are none any more, once the log is down

	_   [cacheLine]byte
	lim limits
	_   [cacheLine]byte
	end atomic.Int64
	_   [cacheLine]byte

	late lateFaults
	wary wariness
	ids  idSlot

	firstDirty atomic.Int64 // of compaction; above 0 there may be holes. The holder of cleaner stores
	horizon    atomic.Int64 // the earliest of the tombstones below firstDirty. The holder of cleaner stores
	holes      atomic.Int64 // Holes.Below: from here on offsets are dense. The holder of chore stores
	lists      offsetLists
	quit       quitters // how many want no compaction: it ends, and none begins

	foreignEnd atomic.Int64 // batches below it were found at open or copied from a leader: any may be empty

	intact atomic.Pointer[[]offsetRange] // what IntactUntil has found

	// Taken in this order, each before mu: one compaction, one housekeeper (Tick, Close, Delete, Truncate), one Persist,
	// one writer of the epoch checkpoint, one change of the epoch cache. The last is never held while mu is taken: a
	// replicated log takes it under mu.
	cleaner     slowLock
	chore       slowLock
	marks       sync.Mutex
	epochWriter sync.Mutex
	epochMu     sync.Mutex

	filing sync.Mutex // one SyncFiles; after chore, before mu

	epochsSaved int64 // below this offset the epoch checkpoint agrees with the cache; under epochMu

	mu      sync.Mutex
	stopped bool // Close has begun: no more writes
	holding bool // HoldTxns
	todo    todo // what must happen once mu is free
	cfg     Config
	pids    *pidmap.Map

	segs     []*segment.Segment // the view's, for the owner
	active   *segment.Segment
	from     int64              // position in active up to which it is flushed
	unsynced []*segment.Segment // rolled, or recovered past the durable mark, not flushed since
	unsealed []*segment.Segment // rolled, indexes not complete on disk
	dirDirty bool               // a file was created since the last flush of the directory
	born     time.Duration      // monotonic: since when active is

	inherited *segment.Segment // active as Open found it, until born has its age

	inRound   bool  // between BeginSync and EndSync
	owed      int   // rolled segments not flushed
	durable   int64 // fsynced end; equals high unless Options.Written or Options.Replicated
	unflushed int64 // bytes written and not flushed
	tail      peak  // largest timestamp of active
	top       peak  // the same below high
	grown     int64 // bytes appended since the last checkpoint began

	staging staging

	waiting    list // AfterDurable, by offset
	highWait   list // AfterReadable, read_uncommitted
	stableWait list // AfterReadable, read_committed

	subscribers subscribers

	ck     checkpoint   // of the housekeeper; ck.begun under mu
	run    []batch.View // scratch of replicateRun
	marker [batch.MarkerLen]byte

	tierRelease tierRelease
	verdict     verdict
	arrivals    arrivals
}

// todo collects what may only happen outside mu: waiters to fire, events to tell.
type todo struct {
	any     bool
	fire    list // with nil
	fail    list // with err
	durable int  // of both, how many came from AfterDurable
	err     error
	fault   string // op of err, to be told
	rolled  []int64
	hurry   bool   // Options.Hurry
	dirty   bool   // Options.Dirty, of what no append has written
	changes Change // for the watcher of a replicated log
}

// unlock gives mu back and does what was put off until now.
func (l *Log) unlock() {
	if !l.todo.any {
		l.mu.Unlock()
	} else {
		t := l.todo
		l.todo = todo{}
		l.mu.Unlock()
		l.do(&t)
	}
	if l.late.some.Load() {
		for _, f := range l.late.take() {
			l.o.Events.Fault(f.op, f.err)
		}
	}
}

func (l *Log) do(t *todo) {
	fireAll(t.fire, nil)
	fireAll(t.fail, t.err)
	if t.dirty {
		l.o.Dirty()
	}
	if t.changes != 0 {
		l.rep.notify(t.changes)
	}
	if t.hurry {
		l.o.Hurry()
	}
	if t.fault != "" {
		l.o.Events.Fault(t.fault, t.err)
	}
	for _, base := range t.rolled {
		l.o.Events.Rolled(base)
	}
}

// takeDown ends the service for good; under mu. The first cause stays, except that a close or deletion follows an
// offline log. All waiters are fired with the error once mu is free.
func (l *Log) takeDown(d *down, op string) {
	l.subscribers.deliver()
	if old := l.down.Load(); old == nil || op == "" {
		l.down.Store(d)
	} else {
		d, op = old, ""
	}
	l.failWaiters(d.err)
	l.todo.fault = op
	l.changed(Down)
	l.o.Load.Bytes.Add(-l.unflushed)
	l.unflushed = 0
}

// fail takes the log offline because of a storage fault; mu is free. It returns the error that callers get from now on.
func (l *Log) fail(op string, err error) error {
	l.mu.Lock()
	l.takeDown(offline(op, err), op)
	l.unlock()
	return l.down.Load().err
}

// Err is nil while the log serves, else the reason: it wraps ErrOffline (with the cause), ErrClosed or ErrDeleted.
func (l *Log) Err() error {
	if d := l.down.Load(); d != nil {
		return d.err
	}
	return nil
}

// Configure swaps the settings of a running log. They hold for the next append, read and Tick; a larger segment size
// holds from the next segment on.
func (l *Log) Configure(c Config) {
	l.mu.Lock()
	l.cfg = c
	if l.down.Load() == nil {
		l.active.Limit(c.SegmentBytes, c.SegmentMs)
	}
	load := l.configureIDs(c.IDs)
	l.mu.Unlock()
	if load {
		l.loadIDs()
	}
}

// config is the present settings.
func (l *Log) config() Config {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cfg
}

// segOptions is how segments of this log are made under settings c.
func (l *Log) segOptions(c *Config) segment.Options { return l.segOptionsOfSize(c, l.segmentBytes(c)) }

func (l *Log) segOptionsOfSize(c *Config, size int64) segment.Options {
	return segment.Options{
		Size: size, RollMs: c.SegmentMs, IndexEvery: c.IndexInterval, IndexBytes: c.IndexBytesMax,
		FS:    l.spares.Wrap(l.o.Load.Space.ForRecords(l.o.FS), size),
		Cache: l.o.Shared.cache, Handles: l.o.Shared.handles, Pool: l.o.Shared.pool,
		Fault: l.segFault, Ahead: l.o.Ahead && !l.o.Written, Buffers: l.o.Shared.buffers, Wall: l.wall,
	}
}

// segFault passes on what a segment could not do by the way. Some of its calls run under mu, where nobody may be told:
// then whoever gives mu back does it.
func (l *Log) segFault(op string, err error) {
	l.late.put(op, err)
	if l.mu.TryLock() {
		l.unlock()
	}
}

// lateFaults are storage errors that wait to be told. Any goroutine puts, unlock takes.
type lateFaults struct {
	some atomic.Bool
	mu   sync.Mutex
	list []lateFault
}

type lateFault struct {
	op  string
	err error
}

func (f *lateFaults) put(op string, err error) {
	f.mu.Lock()
	f.list = append(f.list, lateFault{op, err})
	f.mu.Unlock()
	f.some.Store(true)
}

func (f *lateFaults) take() []lateFault {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.some.Store(false)
	list := f.list
	f.list = nil
	return list
}

// fault tells of a storage error that did not take the log offline; mu is free.
func (l *Log) fault(op string, err error) { l.o.Events.Fault(op, err) }

// touch is the monotonic clock in milliseconds, as the producer map wants it.
func (l *Log) touch() int64 { return l.o.Clock.Mono().Milliseconds() }

// Epoch is the leader epoch stamped into batches: that of this start, or a larger one a copied directory brought along.
// Of a replicated log it is that of the latest role.
func (l *Log) Epoch() int32 {
	if l.rep != nil {
		return l.rep.role.Load().Epoch
	}
	return l.epoch
}

// Size is the published bytes of all segments.
func (l *Log) Size() (n int64) {
	for _, s := range l.view.Load().segs {
		n += s.Size()
	}
	return n
}

// ProducerCount is the number of producers the log remembers.
func (l *Log) ProducerCount() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pids.Len()
}
