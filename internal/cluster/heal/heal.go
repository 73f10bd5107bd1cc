package heal

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/receipts"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/patch"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

const (
	workersMax = 4 // copies that are healed at a time, and requests that are served

	lookEvery          = 100 * time.Millisecond // whether another attempt could end differently
	retryMin, retryMax = time.Second, time.Minute
	linkPatience       = 2 * time.Second // for the other replicas to be reached, before the copy counts as Stuck
	sweepEvery         = 2 * time.Second
	requestTimeout     = 5 * time.Second

	sweepBytes = 128 << 20 // verified in one sweep, of the copies that are marked as damaged

	historyMax = 32 // findings about ranges that were healed or given up
)

// Verdict is how the healing of a damaged copy stands.
type Verdict int

// The verdicts. Healing goes on under each of them.
const (
	Healing Verdict = iota // the copy keeps its role
	Stuck                  // no replica that responds has the range, so a new copy would be no better
	Replace                // batches from other replicas do not make it whole
)

// Config is what a Service needs.
type Config struct {
	ID    int32
	Store *store.Store
	Agent *cluster.Agent
	Net   peer.Net
	Clock clock.Clock
	Log   *slog.Logger
	View  func() *cluster.View

	Receipts *receipts.Book
}

// Service heals the copies of one node, and serves ranges to the others. Any goroutine may call its methods.
type Service struct {
	cfg              Config
	ctx              context.Context
	cancel           context.CancelFunc
	running          sync.WaitGroup
	started          chan struct{}
	changed          func([]store.TP)
	healing, serving chan struct{} // hold a token for each worker

	found, healed, givenUp, sent, received atomic.Int64

	mu       sync.Mutex
	jobs     map[peer.TP]*job
	history  []status.Finding
	up       map[int32]bool
	links    int // how often one has come up
	sessions int64
	calls    map[int64]call
}

// New makes a Service, which heals nothing before Start.
func New(c Config) *Service {
	s := &Service{
		cfg: c, started: make(chan struct{}), sessions: c.Clock.Wall() << 20, // above those of an earlier process
		healing: make(chan struct{}, workersMax), serving: make(chan struct{}, workersMax),
		jobs: map[peer.TP]*job{}, up: map[int32]bool{}, calls: map[int64]call{},
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Start begins the work. changed, which must not block, is called when a copy is whole or has another Verdict.
func (s *Service) Start(changed func([]store.TP)) {
	s.changed = changed
	close(s.started)
	s.running.Go(func() {
		for s.sleep(sweepEvery) {
			s.sweep()
		}
	})
}

// Close waits for the goroutines of the service.
func (s *Service) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
}

func (s *Service) sleep(d time.Duration) bool { return clock.SleepUnless(s.cfg.Clock, d, s.ctx.Done()) }

// work runs fn as one of a bounded set of workers, unless the service closes first.
func (s *Service) work(workers chan struct{}, fn func()) {
	select {
	case workers <- struct{}{}:
		fn()
		<-workers
	case <-s.ctx.Done():
	}
}

// bounded returns a context that ends after requestTimeout.
func (s *Service) bounded() (context.Context, func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	timer := s.cfg.Clock.AfterFunc(requestTimeout, cancel)
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

// Enabled reports whether every node of the cluster serves ranges. s may be nil.
func (s *Service) Enabled() bool { return s != nil && s.cfg.View().Level() >= cluster.LevelVerified }

// Verdict has a copy healed that is damaged or does not open, and says how that stands, at once. s may be nil.
func (s *Service) Verdict(place store.TP) Verdict {
	if s == nil {
		return Replace
	}

	tp := peer.TP{Topic: place.ID, Partition: place.Partition}
	s.mu.Lock()
	defer s.mu.Unlock()

	j := s.jobs[tp]
	if j == nil {
		j = &job{Service: s, tp: tp, place: place, text: "the copy is damaged", known: map[int64]int64{}}
		c := j.damagedCopy()
		beyondHealing := c != nil && !healable(c)
		if !s.Enabled() || beyondHealing {
			j.verdict = Replace
		}

		s.jobs[tp] = j
		if s.ctx.Err() == nil {
			s.running.Go(j.run)
		}
	}
	return j.verdict
}

func placeOf(v *cluster.View, tp peer.TP) store.TP {
	return store.TP{Topic: v.TopicByID(tp.Topic).Name, ID: tp.Topic, Partition: tp.Partition}
}

// sweep takes marks and losses out of the keys once this node's copy shows that they are out of date. After a failure
// the next sweep tries again.
func (s *Service) sweep() {
	if !s.Enabled() {
		return
	}

	ctx, done := s.bounded()
	defer done()

	v, budget := s.cfg.View(), int64(sweepBytes)
	for p := range v.Partitions() {
		marked := slices.Contains(p.Damaged, s.cfg.ID) && p.InISR(s.cfg.ID)
		if !marked && len(p.Losses()) == 0 {
			continue
		}
		l, err := s.cfg.Store.Partition(placeOf(v, p.TP))
		if err != nil || l.Err() != nil {
			continue
		}

		for _, loss := range p.Losses() {
			start := l.Offsets().Start
			deleted := loss.Next <= start
			turnedUp := !deleted && readable(l, max(loss.First, start)) && !loss.Accepted
			if deleted || turnedUp {
				_ = s.cfg.Agent.UnlistLoss(ctx, p.TP, loss)
			}
		}

		if marked && !l.Damaged() && budget > 0 { // the mark does not say where, and a reopened log does not know
			_ = l.Scrub(0, func(_, n int64) bool { // after an error the bytes stay unverified
				budget -= n
				return budget > 0 && ctx.Err() == nil
			})
		}
		if unverified, _ := l.Unverified(); marked && !l.Damaged() && unverified == 0 {
			_ = s.cfg.Agent.Healed(ctx, p.TP)
		}
	}
}

// readable verifies the batch at an offset. Damage marks the log.
func readable(l *plog.Log, offset int64) bool {
	var f plog.Fetch
	defer f.Release()
	return l.Read(plog.ReadIn{From: offset, AtLeast1: true, Later: true, Verify: true}, &f) == nil && f.Size > 0
}

// healable reports whether the fault of a copy is one of its batches.
func healable(c *store.Copy) bool {
	if c.Fault == nil {
		return true
	}
	return patch.Concerns(c.Fault) && !errors.Is(c.Fault, store.ErrMissing)
}

// Stats counts what a node has healed since its start.
type Stats struct {
	Damaged                  int64 // copies that are not whole now
	Found, Healed, GivenUp   int64 // ranges
	BytesSent, BytesReceived int64 // of batches
}

// Stats returns the counters.
func (s *Service) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Stats{
		Damaged: int64(len(s.jobs)), Found: s.found.Load(), Healed: s.healed.Load(), GivenUp: s.givenUp.Load(),
		BytesSent: s.sent.Load(), BytesReceived: s.received.Load(),
	}
}

// DecidingHelp is the next step for a loss that cannot be accepted.
const DecidingHelp = "the range may hold the outcome of a transaction, so it cannot be skipped; " + manualHelp

// manualHelp is the next step where healing needs an operator.
const manualHelp = "keep every node's directory and see \"Damaged records\" in docs/cluster-operations.md"

// Findings lists the copies that are damaged, the ranges that no replica has, and the latest that were healed.
func (s *Service) Findings() (all []status.Finding) {
	v := s.cfg.View()
	s.mu.Lock()
	defer s.mu.Unlock()

	for p := range v.Partitions() {
		add := func(f status.Finding) {
			f.Partition = placeOf(v, p.TP).String()
			all = append(all, f)
		}

		for _, l := range p.Losses() {
			help := "to see what skipping it would do, run: sekali cluster accept-loss"
			if l.Deciding {
				help = DecidingHelp
			}
			if !l.Accepted && p.HasReplica(s.cfg.ID) {
				add(status.Finding{Kind: status.KindLost, Text: "no replica can read " + offsets(l.First, l.Next), Help: help})
			}
		}

		if j := s.jobs[p.TP]; j != nil {
			add(status.Finding{Kind: status.KindDamaged, Text: j.text, Help: j.help})
		} else if slices.Contains(p.Damaged, s.cfg.ID) && p.InISR(s.cfg.ID) {
			add(status.Finding{Kind: status.KindDamaged, Text: "the copy was found damaged and is not verified since"})
		}
	}

	slices.SortStableFunc(all, func(a, b status.Finding) int { return strings.Compare(a.Partition, b.Partition) })
	return append(all, s.history...)
}

func offsets(first, next int64) string {
	if next-first == 1 {
		return fmt.Sprint("offset ", first)
	}
	return fmt.Sprintf("offsets %d to %d", first, next-1)
}
