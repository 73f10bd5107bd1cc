package tiering

import (
	"errors"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier"
	"sekali/meta"
)

const (
	tickMax     = time.Second // so soon a node acts on new settings and leaderships
	backoffMax  = 30 * time.Second
	slowBackoff = 15 * time.Second // the first pause of a slow job
	deleteWait  = 15 * time.Second
	maintainers = 8 // partitions whose keys are maintained at a time
)

// job is recurring work that runs once at a time.
type job struct {
	slow bool // a run is costly, so its pauses after failures grow up to its interval

	mu      sync.Mutex
	running bool
	due     time.Duration
	backoff time.Duration
	err     error // of the last run
}

// begin reports whether the job is to run now. If so, end must follow.
func (j *job) begin(now time.Duration) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.running || now < j.due {
		return false
	}
	j.running = true
	j.due = now + 1 // not 0, so that end can tell whether hasten was called meanwhile
	return true
}

// end schedules the next run: after an interval, or after a failure with a growing pause. It reports whether the error
// is the first since a success.
func (j *job) end(now, interval time.Duration, err error) (first bool) {
	j.mu.Lock()
	defer j.mu.Unlock()

	least, most := min(interval, tickMax), backoffMax
	if j.slow {
		least, most = min(interval, slowBackoff), interval
	}
	j.backoff = min(max(2*j.backoff, least), most)
	if err == nil {
		j.backoff = 0
	} else {
		interval = j.backoff
	}
	if j.due != 0 { // not hastened meanwhile
		j.due = now + interval
	}

	first = err != nil && j.err == nil
	j.running = false
	j.err = err
	return first
}

// hasten makes the job due.
func (j *job) hasten() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.due = 0
}

func (j *job) lastError() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.err
}

// work is the jobs of one led partition. Retention does not wait for an upload, which may take long or hang.
type work struct {
	topic                     *store.Topic // as of the last round
	maintain, upload, release job
	copies
}

// run starts the jobs that are due, until Stop.
func (s *Service) run() {
	// Each channel has a slot for each step of its kind that may run at a time.
	var copiers chan struct{}
	keepers, releasers := make(chan struct{}, maintainers), make(chan struct{}, maintainers)
	auditors, scrubber := make(chan struct{}, maintainers), make(chan struct{}, 1)

	for wait := time.Duration(0); clock.SleepUnless(s.c.Clock, wait, s.ctx.Done()); {
		set := s.Settings()
		wait = min(set.Interval, tickMax)
		if cap(copiers) != set.Copiers {
			copiers = make(chan struct{}, set.Copiers)
		}

		old, now := *s.work.Load(), map[*plog.Log]*work{}
		for t, l := range s.led() {
			w := old[l]
			if w == nil {
				w = &work{copies: copies{audit: job{slow: true}, scrub: job{slow: true}, flaws: s.notedFlaws(idOf(l))}}
			}
			now[l] = w
			if w.topic != t { // it is new here, or its settings may have changed
				w.topic = t
				w.maintain.hasten()
				w.upload.hasten()
			}

			s.startFor(t, l, &w.maintain, set.Interval, "retention in the bucket", keepers, s.maintain)
			if plog.Tiered(l).Mark().Known {
				s.startFor(t, l, &w.upload, set.Interval, "upload", copiers, s.upload)
			}
			if _, waits := plog.Tiered(l).Expired(); waits || w.release.lastError() != nil {
				if w.release.lastError() == nil {
					w.release.hasten() // the disk does not wait for the task interval
				}
				s.startFor(t, l, &w.release, set.Interval, "local retention", releasers, s.releaseFor(t, w))
			}
			s.watchCopies(t, l, w, set, auditors, scrubber)
		}

		if s.c.View() != nil && !s.paged.Load() && s.InUse() {
			s.allowPages() // any node may write pages, which this one's backup or detached directory then needs
		}
		s.work.Store(&now)
		s.start(&s.mend, wait, func() error { return s.mendManifests(s.manifests) }, "rebuilding a manifest")
		s.tendBucket(set, len(now) > 0)
	}
}

// step is one piece of a partition's job; more asks for another.
type step func(*meta.State, *plog.Log) (more bool, err error)

// startFor runs a partition's job if it is due. Each step waits for a slot anew, so that partitions take turns.
func (s *Service) startFor(t *store.Topic, l *plog.Log, j *job, interval time.Duration, what string,
	slots chan struct{}, do step,
) {
	s.start(j, interval, func() (err error) {
		for more := true; more && err == nil && s.ctx.Err() == nil; <-slots {
			slots <- struct{}{}
			var state *meta.State
			state, err = s.state()
			if err == nil {
				more, err = do(state, l)
			}
		}
		return err
	}, what, "topic", t.Name, "partition", idOf(l).Partition)
}

// start runs a job on a goroutine of its own if it is due, and logs the first failure after a success.
func (s *Service) start(j *job, interval time.Duration, do func() error, what string, about ...any) {
	if !j.begin(s.c.Clock.Mono()) {
		return
	}

	s.tasks.Go(func() {
		err := do()
		s.noteClaim(err)
		told := errors.Is(err, errFlawed) || errors.Is(err, tier.ErrCopy) // audit and noteClaim have logged these
		if j.end(s.c.Clock.Mono(), interval, err) && s.ctx.Err() == nil && !expected(err) && !told {
			s.c.Log.Warn("a task of tiered storage failed and will be repeated", append(about, "task", what,
				"bucket", s.bucket.String(), "err", err, "help", "sekali tier status")...)
		}
	})
}

// expected reports whether an error ends by itself, and says nothing about the bucket.
func expected(err error) bool {
	return errors.Is(err, plog.ErrNotLeader) || errors.Is(err, plog.ErrDeleted) || errors.Is(err, tier.ErrAsking)
}

func (s *Service) maintain(state *meta.State, l *plog.Log) (bool, error) {
	return false, s.core.Maintain(s.ctx, state, s.partition(l))
}

func (s *Service) releaseFor(t *store.Topic, w *work) step {
	return func(_ *meta.State, l *plog.Log) (bool, error) {
		from := l.Offsets().Start
		below, waits := plog.Tiered(l).Expired()
		err := s.core.Release(s.ctx, l)
		if f, ok := errors.AsType[tier.Flaw](err); ok {
			w.suspect(f)
		} else if err == nil && waits {
			s.c.Log.Info("segments leave the disk, since their copies in the bucket are verified", "topic", t.Name,
				"partition", idOf(l).Partition, "first_offset", from, "last_offset", below-1)
		}
		return false, err
	}
}

// rest is tier.Config.Rest. It does not sleep while several uploads run, which is a backlog, nor under a simulated
// clock, which nobody might advance.
func (s *Service) rest() {
	if s.uploads.Load() == 1 && !clock.Simulated(s.c.Clock) {
		clock.SleepUnless(s.c.Clock, 500*time.Microsecond, s.ctx.Done())
	}
}

func (s *Service) upload(state *meta.State, l *plog.Log) (more bool, err error) {
	p := s.partition(l)
	if !s.core.Due(state, p).Ready {
		return false, nil
	}

	s.uploads.Add(1)
	defer s.uploads.Add(-1)
	before := plog.Tiered(l).Mark().End
	_, err = s.core.Upload(s.ctx, p)
	return plog.Tiered(l).Mark().End > before, err
}
