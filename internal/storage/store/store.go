// Package store is the data directory: its lock, its identity, the topic catalog, all partitions, the workers that
// flush them, and the schedule of housekeeping.
//
// The catalog is a watch on the metadata store: an administrative call is a metadata transaction, and it returns
// when the catalog shows it. What must be on disk before a topic can be seen (directories, ids) is on disk before
// the transaction; what must be gone before a name is free is gone before the transaction that frees it.
//
// Lock order: Store.admin, part.chore, syncer.turn, Store.mu, then the locks of plog; writeAhead.files comes after
// a log's housekeeper and before Store.marks and Store.mu. No lock of the store is held while a callback runs.
package store

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/base/retention"
	"sekali/internal/clock"
	"sekali/internal/kraft"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
)

// Config is what Open needs. It is not changed afterwards.
type Config struct {
	Dir      string
	Syncers  int  // workers that flush; 0: 8
	SyncFS   bool // sekali.flush=syncfs
	Written  bool // durability=written
	UnsafeFS bool // sekali.unsafe.fs
	NoZeros  bool // sekali.zeros.ahead=false
	Recycle  bool // sekali.recycle.segments
	Topic    TopicConfig

	ImportIncomplete bool // sekali.import.incomplete

	Epoch  int32 // start epoch, raised in meta
	Meta   meta.MetadataStore
	Shared *plog.Shared
	FS     vfs.FS
	Clock  clock.Clock
	Events func(tp TP) plog.Events // may be called before Open returns
	Notice func(Notice)            // nil: none; must not block, nor call the store

	// Hold, if set, is plog.Options.Hold for each partition. It may call GroupSettings and State.
	Hold func(topic [16]byte, partition int32, expired []int64) (below int64)

	MetaElsewhere   bool          // the metadata store is not in Dir: Lock does not look for its file
	HoldTxns        bool          // who hears NoticeReopened reconciles, then plog.Log.HoldTxns(false)
	NodeID          int32         // 0: as meta.properties says, else 1
	NewNodeID       *int32        // with NodeID 0: the id of a directory that has none, in place of 1
	ProducersMax    int           // per partition; of pidmap.Options
	ProducerExpire  time.Duration // producer.id.expiration.ms; of pidmap.Options
	RecoveryThreads int           // partitions opened at a time; 0: 2
	FilesMax        int           // limit of open files; 0: unknown
	MapsMax         int           // limit of memory mappings; 0: unknown
	AddressMax      int64         // bytes of address space that are free before Open; 0: unknown
	Conns           func() int    // connections there are, which take files too; nil: none. It must not call the store
	Rand            io.Reader     // source of ids; nil: crypto/rand
	IDBytesMax      int64         // sekali.dedup.memory.bytes; 0: IDBytesDefault
	IDSizes         idmap.Sizes   // for tests: when message ids move into runs
	Clean           CleanConfig
	Scrub           ScrubConfig

	// WAL lets the logs of a commit round share one flush through a write-ahead log of WALBytes (0: WALBytesDefault),
	// unless Written or SyncFS is set. Open replays the one that it finds either way.
	WAL      bool
	WALBytes int64

	// LateWAL leaves the creation of the write-ahead log to the first Tick, or to an earlier moment if many flushes are
	// made without it. A process that ends before then spends no flushes on creating and removing it.
	LateWAL bool

	// KeepFree rejects records while the disk still has space for consumer groups, deletions and a cluster's metadata.
	// The caller then calls Disks.Tend several times a second.
	KeepFree bool

	// Import is called before a directory of Apache Kafka is first opened, again after a crash during that. It stores
	// the ACLs and users, and removes from the broker settings those that are not to be stored. With nil only the
	// defaults of topic settings are imported.
	Import func(*kraft.Metadata) error

	// AdmitTiered says why no topic can become tiered now, if so. With nil none ever can. It must not call the store.
	AdmitTiered func() error

	// Cluster makes the store a node of a cluster; nil: a single node. Epoch is then ignored and Written rejected.
	Cluster *Cluster
}

func (c *Config) threads() int {
	if c.RecoveryThreads <= 0 {
		return recoverersUsual
	}
	return c.RecoveryThreads
}

func (c *Config) notice(n Notice) {
	if c.Notice != nil {
		c.Notice(n)
	}
}

// NoticeKind tells what a Notice is about.
type NoticeKind uint8

const (
	NoticeFileSystem  NoticeKind = iota // the file system is accepted with a warning
	NoticeForeign                       // a name in the data directory that is not ours; left alone
	NoticeStray                         // a partition directory of no known topic; set aside
	NoticeRemoved                       // a leftover was removed
	NoticeAdopted                       // a topic written by Apache Kafka was taken over
	NoticeCheckpoint                    // an offset file was unreadable or could not be written
	NoticeSetting                       // a stored setting that this version does not take was left out
	NoticeLoss                          // durability=written: records that had been visible are gone
	NoticeOffline                       // a partition does not serve
	NoticeReopened                      // a partition serves again
	NoticeFault                         // background work failed and will be tried again
	NoticeClock                         // the wall clock stepped, which ages nothing
	NoticeNoEffect                      // a setting was stored that does nothing here
	NoticeImported                      // a run-time setting of Apache Kafka was imported
	NoticeKept                          // imported records are kept because Kafka's settings for them are not known
	NoticeNotImported                   // something that Apache Kafka had does not come along
	NoticeWAL                           // the write-ahead log is damaged or out of use
	NoticeRestarted                     // a log did not continue its tier, and is replaced by an empty one
	NoticeCutFiles                      // the .cut files of a removed replica went to CutDir
	NoticeBriefRun                      // a run has ended before a compaction that is due
	NoticeProtected                     // a protected topic's own setting may be a copy of a default
)

// Notice is something an operator should read. Which fields are set depends on the kind.
type Notice struct {
	Kind NoticeKind
	TP   TP
	Path string
	Text string
	N    int64 // of NoticeLoss: records lost, at least
	Err  error
}

// Topic is immutable, with its partitions and settings as they were when the catalog was made.
type Topic struct {
	ID         TopicID
	Name       string
	Internal   bool
	Mirrored   bool // it belongs, or once belonged, to a mirror
	Config     TopicConfig
	Partitions []*plog.Log // nil: the partition could not be opened
	Faults     []error     // why; nil where the log is there

	parts []*part
}

// Catalog is immutable; Store swaps the whole of it. Topics whose deletion has begun are not in it.
type Catalog struct {
	ByName map[string]*Topic
	ByID   map[TopicID]*Topic
}

// Recovery is what opening the directory cost and found.
type Recovery struct {
	Logs, Offline         int
	ScannedBytes, Batches int64
	CutBytes, CutBatches  int64
	Clean                 bool // the last stop was clean
	Took                  time.Duration
	ReplayedBytes         int64 // from the write-ahead log
}

// Store is one open data directory. All methods may be called from any goroutine; Tick from one at a time.
type Store struct {
	c       Config
	cl      *member // nil on a single node
	id      Identity
	cat     atomic.Pointer[Catalog]
	load    plog.Load
	reserve reserve
	disks   Disks
	rooms   rooms
	ids     idTopics
	tiers   tiers
	epochs  newEpochs

	mirrorSeen, mirrorListed atomic.Bool // feature.Mirror is needed; it is in the features of the directory

	time     *retention.Timekeeper
	calm     *clock.Calm // its clock
	sync     *syncer
	wal      writeAhead
	adopting bool // written by Apache Kafka, not yet ours
	gaps     bool // some topic was: its compaction left holes between segments
	aborts   bool // mayHideAborts, as of the start
	clean    bool // the last stop was clean
	renewed  int64
	tuning   atomic.Pointer[tuning]
	retuned  chan struct{} // wakes the cleaner
	recovery Recovery

	recoveryFile, startFile, cleanerFile *offsetFile

	deleting sync.Mutex // keeps a deletion for the call that began it; taken before admin

	admin sync.Mutex // one administrative transaction at a time
	marks sync.Mutex // the durable marks and HighFile: one writer
	highs Offsets    // what HighFile holds, nil: unknown; under marks

	filedRev int64 // revision of the metadata in their file; under marks

	mu       sync.Mutex // everything below
	applied  meta.Rev   // the catalog shows this revision
	moved    chan struct{}
	defaults TopicConfig
	past     pastDefaults
	records  map[string]record            // by name: what meta says
	sets     map[string]map[string]string // topic settings by name
	servers  map[string]map[string]string // server settings by node, "": of all
	groups   groupSets
	prepared map[TopicID][]*part  // opened before their topic can be seen, from the first new partition on
	leaving  map[TopicID]*leaving // deletions that have begun
	watchers []func(names []string)

	stop      chan struct{}  // closed by Close
	loops     sync.WaitGroup // watch, rounds, reopening
	helpers   sync.WaitGroup // of the syncer
	stopWatch func()
	closing   atomic.Bool
	imaged    atomic.Bool  // an Image is held
	risen     atomic.Int64 // how often a recovery point rose
	filed     atomic.Int64 // the same, as of the file
	sched     schedule

	codecWarned atomic.Bool // the warning about a default compression.type was given
}

// part is one partition for as long as its topic lives: its log comes and goes with storage faults, what the offset
// files say about it stays.
type part struct {
	s   *Store
	tp  TP
	dir string

	epoch int32 // on a single node: its leader epoch

	log  atomic.Pointer[plog.Log] // nil: not open
	flag atomic.Uint32            // of the syncer: idle, queued, queued again
	out  atomic.Bool              // the syncer leaves it alone
	lazy atomic.Bool              // in the syncer's lazy

	tier     atomic.Pointer[tierformat.Key] // nil: it has no key
	tierCopy tierCopy

	imaged atomic.Bool // an Image needs its directory
	logged atomic.Bool // it is among the owners of the write-ahead log
	behind atomic.Bool // it waits for writeBehind, or is being written

	round  plog.Round // of the syncer
	begun  error      // of StartWrite, for EndSync
	picked bool       // in the batch; under syncer.turn

	since   uint64 // failed SyncAlls when its round began; under syncer.turn
	trusted uint64 // failed SyncAlls when the last round ended by its own flush began; under syncer.turn

	durable  atomic.Int64 // known to be fsynced
	recovery atomic.Int64
	rose     atomic.Int64 // Store.risen when recovery last rose
	start    atomic.Int64 // -1: not known, the first segment begins the log
	cleaned  atomic.Int64 // first dirty offset of the cleaner
	seen     int64        // durable, a second ago; under Store.marks
	filed    int64        // durable mark in the file; under Store.marks

	chore sync.Mutex // opening, reopening and taking away of the log
	gone  bool       // deleted; under chore
	laid  bool       // its directory was made by this process, for a topic that is not yet there

	// On a cluster node.
	away      atomic.Bool // no copy of it is here, and none was: not hosted, or not yet created
	hosted    bool        // written by the watch, under Store.mu
	marked    bool        // as lost, by a repair; under member.disk
	undecided undecided
	shortened atomic.Bool // see Store.Shortened
	best      atomic.Bool // while it is opened: no other replica has a better copy
	leadFrom  int32       // plog.Options.LeadFrom; under member.disk

	evicted   bool         // its copy is to be removed; under Store.mu
	evictions atomic.Int64 // how often it was
	owners    atomic.Int64 // how often its files were opened or replaced

	fault   error         // why log is nil; under Store.mu
	told    bool          // NoticeOffline was given; of the ticker
	retries int           // of the ticker
	retryAt time.Duration // of the ticker
	badAt   time.Duration // when it was last seen not to serve; of the ticker

	cleanAfter time.Duration // monotonic: compaction leaves it alone until then; of the cleaner
	pulse      mirrorPulse
	scrubAfter time.Duration // the same of the scrub
	doubted    time.Duration // when it began to verify all of it anew; of the scrub
}

// Catalog returns the present catalog.
func (s *Store) Catalog() *Catalog { return s.cat.Load() }

// topic finds a topic by id if there is one, else by name.
func (s *Store) topic(tp TP) (*Topic, error) {
	cat := s.cat.Load()
	if tp.ID != (TopicID{}) {
		t, ok := cat.ByID[tp.ID]
		if !ok || tp.Topic != "" && tp.Topic != t.Name {
			return nil, ErrUnknownTopicID
		}
		return t, nil
	}
	t, ok := cat.ByName[tp.Topic]
	if !ok {
		return nil, ErrUnknownTopic
	}
	return t, nil
}

// Partition returns the log of a partition that serves. Errors: ErrUnknownTopic, ErrUnknownTopicID,
// ErrUnknownPartition, *OfflineError. A zero id means whatever topic bears the name; with an id the name may be
// empty.
func (s *Store) Partition(tp TP) (*plog.Log, error) {
	t, err := s.topic(tp)
	if err != nil {
		return nil, err
	}
	return t.Partition(tp.Partition)
}

// Partition returns the log of one partition. Errors: ErrUnknownPartition, *OfflineError, and on a cluster node
// ErrNotHosted.
func (t *Topic) Partition(n int32) (*plog.Log, error) {
	if n < 0 || int(n) >= len(t.Partitions) {
		return nil, ErrUnknownPartition
	}
	l := t.Partitions[n]
	if l == nil {
		if errors.Is(t.Faults[n], ErrNotHosted) {
			return nil, t.Faults[n]
		}
		return nil, &OfflineError{TP: TP{t.Name, t.ID, n}, Err: t.Faults[n]}
	}
	return l, nil
}

// Log is Partition for callers that need no reason.
func (s *Store) Log(tp TP) (*plog.Log, bool) {
	l, err := s.Partition(tp)
	return l, err == nil
}

// ClusterID is the cluster's id, 22 characters, the same for the life of the directory.
func (s *Store) ClusterID() string { return s.id.ClusterID }

// NodeID is the id of this node.
func (s *Store) NodeID() int32 { return s.id.NodeID }

// Epoch is the leader epoch of this start.
func (s *Store) Epoch() int32 { return s.c.Epoch }

// Dir is the data directory.
func (s *Store) Dir() string { return s.c.Dir }

// Recovery tells what opening the directory cost and found.
func (s *Store) Recovery() Recovery { return s.recovery }

// parts calls fn with every partition of the catalog; on a cluster node with those that have or had a copy here.
func (s *Store) parts(fn func(*part)) {
	for _, t := range s.cat.Load().ByID {
		for _, p := range t.parts {
			if !p.away.Load() {
				fn(p)
			}
		}
	}
}
