package queues

import (
	"cmp"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

// Router finds the tables of a node.
type Router interface {
	// On runs fn on the shard of a group, or else reject.
	On(group string, reject func(*kerr.Error), fn func(*Table))
	// Each runs fn on every loaded shard, perhaps at the same time, and then done.
	Each(fn func(*Table), done func())
}

// Service serves the share groups of a node. Its methods do not block. Every done runs exactly once, on a shard or
// inside the call, and must not block either.
type Service struct {
	cfg    Config
	router Router
	listed atomic.Bool // Config.UseFeature has succeeded
	delays atomic.Bool // and Config.UseDelays

	kept   atomic.Pointer[[]KeptRecords] // as of the last Tend
	cached atomic.Int64                  // the CacheWeight of all partitions; Tend takes out that of those which have gone

	mu    sync.Mutex // of Hook
	hooks atomic.Pointer[Hooks]
}

// NewService returns a Service without hooks.
func NewService(c Config, r Router) *Service {
	if c.Settings == nil {
		c.Settings = func(string) share.Settings { return share.Defaults() }
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))

	s := &Service{cfg: c, router: r}
	s.listed.Store(c.UseFeature == nil)
	s.delays.Store(c.UseDelays == nil)
	s.hooks.Store(&Hooks{})
	s.kept.Store(new([]KeptRecords))
	return s
}

// Hook lets edit change the hooks.
func (s *Service) Hook(edit func(*Hooks)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	hooks := *s.hooks.Load()
	edit(&hooks)
	s.hooks.Store(&hooks)
}

func (s *Service) useFeature() error { return untilSuccess(&s.listed, s.cfg.UseFeature) }
func (s *Service) useDelays() error  { return untilSuccess(&s.delays, s.cfg.UseDelays) }

func untilSuccess(succeeded *atomic.Bool, fn func() error) error {
	if succeeded.Load() {
		return nil
	}

	err := fn()
	if err == nil {
		succeeded.Store(true)
	}
	return err
}

// request is one request on its shard.
type request struct {
	*Table
	respond  Respond
	rejected func() // if set, runs before the request's caller hears of a failure
	reject   func(*kerr.Error)
}

// fail responds with an error. A deposed coordinator must not give a final one (R12).
func (r *request) fail(code *kerr.Error) { r.respond(!code.Retriable, func() { r.reject(code) }) }

// on runs fn with a group, which is nil only if the request creates one.
func (s *Service) on(id string, creates bool, reject func(*kerr.Error), fn func(*request, *group)) {
	if id == "" || len(id) > math.MaxInt16 {
		reject(kerr.InvalidGroupID)
		return
	}

	s.router.On(id, reject, func(t *Table) {
		// The directory must list the feature before its first group exists. That may block, so it runs beside the shard,
		// and the request then begins again.
		if creates && !s.listed.Load() && !t.shard.Taken(id) {
			t.shard.Aside(s.useFeature, func(err error) {
				if err != nil {
					t.warn("cannot list share groups among the directory's features", "err", err)
					reject(kerr.CoordinatorNotAvailable)
					return
				}
				s.on(id, creates, reject, fn)
			})
			return
		}

		r := &request{Table: t}
		r.reject = func(code *kerr.Error) {
			if r.rejected != nil {
				r.rejected()
			}
			reject(code)
		}
		r.respond = t.shard.Accept(r.reject)

		switch g := t.groups[id]; {
		case g == nil && (!creates || t.shard.Taken(id)):
			r.fail(kerr.GroupIDNotFound)
		case g == nil && !t.shard.Admit(groupCost+2*len(id)), g != nil && g.altering:
			r.fail(kerr.CoordinatorNotAvailable)
		default:
			fn(r, g)
		}
	})
}

// Describe is a ShareGroupDescribe of one group.
func (s *Service) Describe(id string, done func(Info, *kerr.Error)) {
	s.on(id, false, func(code *kerr.Error) { done(Info{Group: id}, code) }, func(r *request, g *group) {
		info := g.info()
		r.respond(true, func() { done(info, nil) })
	})
}

// Progress reports the partitions in which a group has a state.
func (s *Service) Progress(id string, done func(share.Queue, *kerr.Error)) {
	s.on(id, false, func(code *kerr.Error) { done(share.Queue{Group: id}, code) }, func(r *request, g *group) {
		q := g.progress()
		r.respond(true, func() { done(q, nil) })
	})
}

// All reports the groups of the loaded shards, by id. It is for metrics, and waits for no other node.
func (s *Service) All(done func([]share.Queue)) {
	collect(s, func(g *group) []share.Queue { return []share.Queue{g.progress()} }, done)
}

// Dead lists the records of the loaded shards that wait for their dead letters.
func (s *Service) Dead(done func([]DeadRecords)) { collect(s, (*group).dead, done) }

// collect calls of for each group on its shard, and gives done the results in the order of the groups' ids.
func collect[T any](s *Service, of func(*group) []T, done func([]T)) {
	var mu sync.Mutex
	found := map[string][]T{}
	s.router.Each(func(t *Table) {
		for _, id := range sortedKeys(t.groups) {
			if items := of(t.groups[id]); len(items) > 0 {
				mu.Lock()
				found[id] = items
				mu.Unlock()
			}
		}
	}, func() {
		var all []T
		for _, id := range sortedKeys(found) {
			all = append(all, found[id]...)
		}
		done(all)
	})
}
