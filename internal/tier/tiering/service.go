// Package tiering runs tiered storage in a node. It gives package tier its goroutines and timers, and the partitions
// that the node leads.
//
// Service.run (rounds.go) starts each job that is due, and limits how many run at once. Service.upload decides whether
// an upload begins, and paced.go keeps the transfers within their rates. Package tier names the tests.
package tiering

import (
	"context"
	"errors"
	"log/slog"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/blob"
	"sekali/internal/blob/bucket"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/feature"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier"
	"sekali/internal/tier/rebuild"
	"sekali/internal/tier/stored"
	"sekali/internal/tier/tierbackup"
	"sekali/internal/tier/tierread"
	"sekali/internal/tier/tierstatus"
	"sekali/internal/tier/whole"
	"sekali/internal/vfs"
	"sekali/meta"
)

// Config is what Open needs.
type Config struct {
	Settings func() Settings // the present ones
	Store    *store.Store
	Meta     meta.MetadataStore
	View     func() *cluster.View // returns nil on a single node
	FS       vfs.FS
	Clock    clock.Clock
	Log      *slog.Logger
	Image    func(ctx context.Context, toTier bool) (tierbackup.Image, error) // of what the disks hold

	ScrubEvery time.Duration // between two passes over a partition's objects

	Deleting func(log whole.Log, below int64) // as in tier.Config
}

// Service is the tiered storage of one node. Any goroutine may use it.
type Service struct {
	c      Config
	bucket *tierstatus.Meter
	ctx    context.Context
	stop   context.CancelFunc
	tasks  sync.WaitGroup
	meta   store.TierMeta
	core   *tier.Tier
	reader *tierread.Reader

	uploads atomic.Int32 // under way
	paged   atomic.Bool  // the directory lists feature.TierPages

	backups   *tierbackup.Service
	manifests *rebuild.Watcher
	mend      job

	work                    atomic.Pointer[map[*plog.Log]*work] // replaced by each round
	probe, sweep, complaint job
	watch                   job                   // asks a bucket that is unused, or not known to fail
	verified                atomic.Bool           // the claim was found, and not missed since
	notOwner                atomic.Pointer[error] // why it is missing
	readErrors              atomic.Int64

	claiming            chan struct{} // has an element while a claim by command is under way
	protest, renewal    job
	renewedAt           progress                         // the renewal owns it
	claimRev            meta.Rev                         // run owns it
	unreached           atomic.Bool                      // the last check of the claim has failed
	asking              atomic.Bool                      // tier.ErrAsking
	swept               atomic.Pointer[tierstatus.Sweep] // by the last sweep that succeeded
	gone                map[string]*gone                 // the sweep owns it
	scrubbing           debt
	scrubbed, reuploads atomic.Int64
}

// Off returns why a node with these settings has no tiered storage, or nil.
func (s Settings) Off(clustered bool) error {
	switch {
	case !s.Enabled:
		return errors.New("tiered storage is off on this node: start it with remote.log.storage.system.enable=true")
	case clustered && s.URL == "":
		return errors.New("a cluster needs a bucket that all nodes reach: set sekali.tier.url on each, and if the first " +
			"was a single node, copy the content of its " + store.RemoteDir + " there")
	}
	return nil
}

// Open makes no request to the bucket, and the service writes nothing there until a topic is tiered.
func Open(c Config) (_ *Service, err error) {
	var objects blob.Store = blob.NewDir(c.FS, path.Join(c.Store.Dir(), store.RemoteDir))
	if set := c.Settings(); set.URL != "" {
		objects, err = bucket.Open(set.Config, c.FS, c.Clock)
		if err != nil {
			return nil, err
		}
	}
	home, err := homeOf(c)
	if err != nil {
		return nil, err
	}

	s := &Service{c: c, bucket: tierstatus.NewMeter(objects), meta: store.TierMeta{MetadataStore: c.Meta, Store: c.Store}}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.claiming = make(chan struct{}, 1)

	s.manifests = &rebuild.Watcher{Store: stored.Bucket(c.FS, c.Store.Dir(), s.bucket)}
	up := new(debt)
	pace := func(downRate func(Settings) int64) blob.Store {
		return &paced{Store: s.manifests, settings: c.Settings, clk: c.Clock, up: up, downRate: downRate}
	}
	objects = pace(func(set Settings) int64 { return set.FetchRate })
	// What was uploaded is read back at the rate of uploads, or a low limit for readers would fill the disk.
	copyRate := func(set Settings) int64 { return set.CopyRate }

	s.backups = s.newBackups(objects)
	s.core = tier.New(tier.Config{Bucket: pace(copyRate), ReleaseFrom: pace(copyRate),
		Meta: s.meta, Topics: topicsIn, Now: s.meta.Now,
		Passed: c.Store.Timekeeper().Calm().Passed, Retained: s.noteRetained, AllowPages: s.allowPages,
		Confirm: c.Store.Timekeeper().Freshness().Await, Deleting: s.deleting,
		ClusterID: c.Store.ClusterID(), Node: c.Store.NodeID(), Home: home, Mono: c.Clock.Mono, Rest: s.rest,
		Delay: func() time.Duration { return c.Settings().DeleteDelay }, Deleted: s.noteDeleted, ReadBackup: s.readBackup})

	s.reader, err = tierread.New(tierread.Config{Context: s.ctx, Bucket: objects, Clock: c.Clock, Failed: s.readFailed,
		CacheBytes: c.Settings().CacheBytes, Readers: c.Settings().Readers, Go: func(download func()) { go download() },
		IsLoss: stored.IsLoss})
	if err != nil {
		s.stop()
		return nil, err
	}

	s.sweep.slow = true
	s.work.Store(new(map[*plog.Log]*work))
	s.tasks.Go(s.run)
	return s, nil
}

// allowPages is tier.Config.AllowPages. While the feature cannot be listed, manifests merely stay in one piece.
func (s *Service) allowPages() bool {
	if v := s.c.View(); !s.paged.Load() && (v == nil || v.Level() >= cluster.Level5) {
		s.paged.Store(s.c.Store.UseFeature(feature.TierPages) == nil)
	}
	return s.paged.Load()
}

// Bucket returns the object store.
func (s *Service) Bucket() blob.Store { return s.bucket }

// Settings returns the present settings.
func (s *Service) Settings() Settings { return s.c.Settings() }

// Context ends with Stop.
func (s *Service) Context() context.Context { return s.ctx }

// Stop fails all requests to the bucket from now on, without waiting.
func (s *Service) Stop() { s.stop() }

// Close is Stop, and returns when no log is in use any more.
func (s *Service) Close() {
	s.stop()
	s.tasks.Wait()
	s.reader.Close()
}
