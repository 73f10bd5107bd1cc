package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"sekali/internal/clock"
	"sekali/internal/vfs"
	"sekali/meta"
)

// State returns the metadata that the catalog of a cluster node shows, without waiting; nil on a single node.
func (s *Store) State() (*meta.State, meta.Rev) {
	if s.cl == nil {
		return nil, 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cl.state, s.cl.rev
}

// Await returns when the catalog shows a revision and Cluster.Applied has returned for it. Errors: that of ctx,
// ErrClosed.
func (s *Store) Await(ctx context.Context, rev meta.Rev) error {
	return s.until(ctx, func() bool { return s.applied >= rev })
}

// CatchUp returns when the catalog shows every change that any node had made before the call. Errors: ErrNoQuorum,
// ErrClosed.
func (s *Store) CatchUp(ctx context.Context) error {
	if s.cl == nil {
		return nil
	}
	ctx, done := s.deadline(ctx)
	defer done()
	return s.catchUp(ctx)
}

func (s *Store) catchUp(ctx context.Context) error {
	rev, err := s.c.Meta.Barrier(ctx)
	if err == nil {
		err = s.Await(ctx, rev)
	}
	return s.metaError(ctx, err)
}

// until waits for a change of the catalog that makes holds true; holds is called under mu.
func (s *Store) until(ctx context.Context, holds func() bool) error {
	for {
		s.mu.Lock()
		done, moved := holds(), s.moved
		s.mu.Unlock()
		if done {
			return nil
		}

		select {
		case <-moved:
		case <-s.stop:
			return ErrClosed
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// signal wakes those who wait in until; under mu.
func (s *Store) signal() {
	close(s.moved)
	s.moved = make(chan struct{})
}

// follow is the watch of a cluster node. It outlasts every error but the end of either store.
func (s *Store) follow(ctx context.Context) {
	told, idle := "", false
	for ctx.Err() == nil {
		_, before := s.State()
		err := s.followOnce(ctx, before)
		if errors.Is(err, meta.ErrClosed) || ctx.Err() != nil {
			return
		}
		if err != nil && err.Error() != told {
			told = err.Error()
			s.report("watching the metadata", err)
		}

		// After two watches in a row without progress there is a pause, so that a lasting failure does not spin.
		_, after := s.State()
		if after > before {
			told = ""
		} else if idle {
			clock.SleepUnless(s.c.Clock, watchPause, ctx.Done())
		}
		idle = after == before
	}
}

// followOnce applies changes until the watch ends, or the whole difference if some were missed.
func (s *Store) followOnce(ctx context.Context, after meta.Rev) error {
	changes, err := s.c.Meta.Watch(ctx, after)
	if errors.Is(err, meta.ErrCompacted) {
		ctx, done := s.deadline(ctx)
		defer done()
		state, rev, err := s.c.Meta.Snapshot(ctx)
		if err == nil && rev > after {
			old, _ := s.State()
			s.advance(state, meta.Change{Rev: rev, Ops: state.Since(old)})
		}
		return s.metaError(ctx, err)
	}
	if err != nil {
		return err
	}

	for c := range changes {
		old, _ := s.State()
		s.advance(old.With(c), c)
	}
	return nil
}

// advance takes the node to the next state (R14). The disk follows beside it.
func (s *Store) advance(state *meta.State, c meta.Change) {
	names := s.absorb(state, c)
	s.evict(s.newlyRemoved())
	s.host(s.newlyHosted())
	s.cl.Applied()

	s.mu.Lock()
	s.applied = c.Rev
	s.signal()
	watchers := s.watchers
	s.mu.Unlock()

	s.wakeKeeper()
	if len(names) > 0 {
		for _, fn := range watchers {
			fn(names)
		}
	}
}

// absorb shows a state in the catalog and returns the names of the topics that came, went or grew.
func (s *Store) absorb(state *meta.State, c meta.Change) []string {
	s.cl.Prepare(state, c)
	sets, topics := s.decode(c)
	names := slices.Sorted(maps.Keys(topics))

	s.mu.Lock()
	defer s.mu.Unlock()
	s.followLevel(state)
	maps.Copy(s.sets, sets)
	for _, name := range names {
		s.absorbTopic(name, topics[name])
		s.cl.topicsMoved = c.Rev
	}
	s.tiers.apply(c.Ops)
	s.reconfigure(maps.Keys(sets))
	s.cl.state, s.cl.rev = state, c.Rev
	return names
}

// absorbTopic is applyTopic without a look at the disk: new partitions are not hosted so far; under mu.
func (s *Store) absorbTopic(name string, r *record) {
	active, have := r != nil && r.State == stateActive, 0
	if t := s.cat.Load().ByName[name]; t != nil && active && t.ID == r.id {
		have = len(t.parts)
	} else if t != nil {
		s.drop(t)
		for _, p := range t.parts {
			if p.hosted || p.evicted {
				s.cl.doomed = append(s.cl.doomed, p)
				p.evicted = false
				s.cl.weigh(p)
			}
		}
		s.cl.evicted = slices.DeleteFunc(s.cl.evicted, func(p *part) bool { return !p.evicted })
		s.cl.due = slices.DeleteFunc(s.cl.due, func(p *part) bool { return p.tp.ID == t.ID })
	}

	for n := int32(have); active && n < r.Partitions; n++ {
		p := s.newPart(name, r.id, n)
		p.fault = ErrNotHosted
		p.away.Store(true)
		s.prepared[r.id] = append(s.prepared[r.id], p)
	}
	s.applyTopic(name, r)
	clear(s.leaving) // no call ends a deletion here: every node removes its own replicas
}

// newlyHosted lists the partitions that have become this node's. The watch's goroutine calls it.
func (s *Store) newlyHosted() (parts []*part) {
	for _, t := range s.cat.Load().ByID {
		for _, p := range t.parts {
			if !p.hosted && s.cl.Hosts(p.tp) {
				parts = append(parts, p)
			}
		}
	}
	slices.SortFunc(parts, comparePlaces)
	return parts
}

// host queues partitions for their creation. The watch's goroutine calls it.
func (s *Store) host(parts []*part) {
	if len(parts) == 0 {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range parts {
		p.hosted = true
		if !p.evicted { // else it is due once its old copy is gone
			p.fault = ErrPending
			s.cl.due = append(s.cl.due, p)
		}
	}
	s.refresh(parts)
}

// refresh shows the logs and faults that partitions have now, in one new catalog; under mu.
func (s *Store) refresh(parts []*part) {
	topics := map[TopicID]*Topic{}
	for _, p := range parts {
		t := topics[p.tp.ID]
		if old := s.cat.Load().ByID[p.tp.ID]; t == nil && old != nil {
			t = s.makeTopic(old.Name, s.records[old.Name], old.parts)
			topics[t.ID] = t
		}
		if l := p.log.Load(); l != nil && t != nil {
			l.Configure(t.Config.forLog(p.tp)) // the settings may have changed while it was being opened
		}
	}

	s.swap(slices.Collect(maps.Values(topics))...)
	s.signal()
}

// copyView stores the metadata in the files of a single node's, for offline tools; a node never reads them. Unless
// forced it does so once a minute, and when topics have changed.
func (s *Store) copyView(force bool) error {
	s.marks.Lock()
	defer s.marks.Unlock()

	m, now := s.cl, s.c.Clock.Mono()
	s.mu.Lock()
	state, rev := m.state, m.rev
	topicsMoved := m.topicsMoved
	s.mu.Unlock()

	due := force || topicsMoved > m.copied || now-m.copiedAt >= viewCopyEvery
	if rev == m.copied || !due {
		return nil
	}

	log, snapshot := meta.Image(state, rev)
	err := vfs.WriteFileAtomic(s.c.FS, s.c.Dir, meta.SnapshotName, snapshot) // first: the log may lag behind it
	if err == nil {
		err = vfs.WriteFileAtomic(s.c.FS, s.c.Dir, meta.LogName, log)
	}
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}

	m.copied, m.copiedAt = rev, now
	return nil
}
