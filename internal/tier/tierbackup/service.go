package tierbackup

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/clock"
	"sekali/internal/tier"
	"sekali/internal/tier/tierformat"
	"sekali/internal/tier/tierstatus"
)

const (
	lookEvery = time.Second
	// retryMax is the longest pause after failures. Each attempt may leave objects for the sweep.
	retryMax = 5 * time.Minute
)

// Config is what New needs.
type Config struct {
	Bucket   blob.Store
	Inside   bool          // the bucket lies in the data directory, so a copy of that must include it
	Interval time.Duration // not positive: no periodic backups
	Clock    clock.Clock
	Log      *slog.Logger

	// Image takes an image of the node or the cluster. With toTier it may omit the uploaded windows of message ids.
	Image func(ctx context.Context, toTier bool) (Image, error)
	// Generation returns that of the claim, or why this node must not write to the bucket.
	Generation func(context.Context) (int64, error)
	// Outdate, if set, is tier.Tier.Outdate.
	Outdate func(context.Context) error
	// Takeover returns, without I/O, the generation of the last takeover. Backups below it are a former owner's.
	Takeover func() int64
	// InCharge reports, without I/O, whether this node takes the periodic backups now.
	InCharge func() bool
	// Claimed reports, without I/O, whether the bucket is or was the cluster's, and so may hold its backups.
	Claimed func() bool
}

// Service takes the backups of a node with tiered storage. Any goroutine may use it.
type Service struct {
	c    Config
	turn chan struct{} // held during a backup into the bucket

	discovered bool // Run owns it

	mu         sync.Mutex
	status     tierstatus.Backup
	generation int64 // of that backup
}

// New starts nothing.
func New(c Config) *Service {
	return &Service{c: c, turn: make(chan struct{}, 1), status: tierstatus.Backup{IntervalMs: c.Interval.Milliseconds()}}
}

// Status describes the newest backup that this node knows.
func (s *Service) Status() tierstatus.Backup {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

func (s *Service) note(newest listed, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if newest.finished {
		s.status.Name, s.status.TimeMs = newest.String(), min(newest.TimeMs, s.c.Clock.Wall())
		s.generation = newest.Generation
	}

	s.status.Error = ""
	if err != nil {
		s.status.Error = err.Error()
	}
}

// Run takes the periodic backups until ctx ends. A takeover gets one at once. A start does not, or a node that keeps
// restarting would push out the backups from before its trouble.
func (s *Service) Run(ctx context.Context) {
	longest := retryMax
	if s.c.Interval > 0 {
		longest = min(longest, s.c.Interval)
	}
	usual := min(longest, lookEvery)

	for pause := usual; clock.SleepUnless(s.c.Clock, pause, ctx.Done()); {
		if err := s.tend(ctx); err != nil && ctx.Err() == nil {
			pause = min(2*pause, longest)
			s.c.Log.Warn("backups in the bucket are failing", "err", err, "retry", pause)
		} else {
			pause = usual
		}
	}
}

func (s *Service) tend(ctx context.Context) error {
	unread := s.discover(ctx)
	if s.c.Interval <= 0 || !s.c.InCharge() {
		s.note(listed{}, nil)
		return unread
	}

	s.mu.Lock()
	newest := tierformat.Stamp{Generation: s.generation, TimeMs: s.status.TimeMs}
	s.mu.Unlock()
	if !s.due(newest) {
		return unread
	}

	_, err := s.take(ctx, true, func(int64, int64) {})
	return err
}

// discover learns, once, of the newest backup from before this start.
func (s *Service) discover(ctx context.Context) error {
	if s.discovered || !s.c.Claimed() {
		return nil
	}
	if err := s.await(ctx); err != nil {
		return err
	}
	defer func() { <-s.turn }()

	all, err := list(ctx, s.c.Bucket)
	all = finished(all)
	if len(all) > 0 {
		s.note(all[len(all)-1], nil)
	}
	s.discovered = err == nil
	return err
}

// due reports whether a backup is to follow the last one: there is none, a takeover came after it, or the interval has
// passed. A time far ahead counts too, since a clock that was once wrong must not end the backups.
func (s *Service) due(last tierformat.Stamp) bool {
	age := s.c.Clock.Wall() - last.TimeMs
	return last.TimeMs == 0 || last.Generation < s.c.Takeover() || max(age, -age) >= s.c.Interval.Milliseconds()
}

// Take puts a backup into the bucket and returns its name. progress gets the bytes read, and about how many there are.
// ErrLacking comes with a name.
func (s *Service) Take(ctx context.Context, progress func(done, total int64)) (string, error) {
	return s.take(ctx, false, progress)
}

// take stores a backup, one at a time, and notes the outcome for Status. With ifDue it takes none if the bucket has a
// recent one, and returns that one's name.
func (s *Service) take(ctx context.Context, ifDue bool, progress func(done, total int64)) (_ string, err error) {
	if err := s.await(ctx); err != nil {
		return "", err
	}
	defer func() { <-s.turn }()
	var newest listed
	defer func() { s.note(newest, err) }()

	generation, err := s.c.Generation(ctx)
	if err != nil {
		return "", err
	}
	all, err := list(ctx, s.c.Bucket)
	if err != nil {
		return "", err
	}

	nameMs := max(s.c.Clock.Wall(), tierformat.BackupTimeMin) // above all others, whatever the clocks say
	for _, b := range all {
		if b.Generation == generation {
			nameMs = max(nameMs, b.TimeMs+1)
		}
		if b.finished {
			newest = b
		}
	}

	if ifDue && !s.due(newest.Stamp) { // another node has taken it
		return newest.String(), nil
	}

	stamp := tierformat.Stamp{Generation: generation, TimeMs: nameMs}
	err = s.upload(ctx, stamp, progress)
	if err != nil && !errors.Is(err, ErrLacking) {
		return "", err
	}
	newest = listed{stamp, true}
	return stamp.String(), err
}

func (s *Service) upload(ctx context.Context, stamp tierformat.Stamp, progress func(done, total int64)) error {
	image, err := s.image(ctx, true)
	if err != nil {
		return err
	}
	defer image.Close()

	// No snapshot from before the image must get the claim. But a full disk, which fails the renewal, needs its backups.
	if s.c.Outdate != nil {
		if err := s.c.Outdate(ctx); errors.Is(err, tier.ErrNotOwner) {
			return err
		}
	}

	name := stamp.String()
	to := backup.Location{Bucket: s.c.Bucket, Prefix: tierformat.BackupsPrefix + name + "/",
		Serial: clock.Simulated(s.c.Clock)}
	taken := time.UnixMilli(s.c.Clock.Wall()).UTC().Format(time.RFC3339)
	began := s.c.Clock.Mono()

	var done int64
	count := func(n int64) {
		done += n
		progress(done, image.Size())
	}
	files := &referring{Image: image, ctx: ctx, bucket: s.c.Bucket, stamp: stamp, count: count}
	if _, err := to.Upload(ctx, files, taken, count); err != nil {
		return err
	}

	s.c.Log.Info("a backup was stored in the bucket", "name", name, "bytes", done-files.reused,
		"took", s.c.Clock.Mono()-began)
	return Lacks(image)
}

// Image takes an image for a backup that goes elsewhere. It waits for one that is on its way into the bucket.
func (s *Service) Image(ctx context.Context) (Image, error) {
	if err := s.await(ctx); err != nil {
		return nil, err
	}
	defer func() { <-s.turn }()
	return s.image(ctx, false)
}

func (s *Service) image(ctx context.Context, toTier bool) (Image, error) {
	image, err := s.c.Image(ctx, toTier)
	if err != nil {
		return nil, err
	}
	return Wrap(ctx, image, s.c.Bucket, s.c.Inside && !toTier)
}

// await takes the turn, which the caller gives back by receiving from it.
func (s *Service) await(ctx context.Context) error {
	select {
	case s.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Progress is a line of JSON in the response to a request for a backup. The last has a Name, an Error or both.
type Progress struct {
	Done  int64  `json:"done"`
	Total int64  `json:"total"`
	Name  string `json:"name,omitempty"`
	URL   string `json:"url,omitempty"` // of the bucket
	Error string `json:"error,omitempty"`
}
