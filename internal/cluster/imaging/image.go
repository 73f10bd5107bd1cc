package imaging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/origin"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier/stored"
	"sekali/meta"
)

var errChanged = errors.New("topics or leaders have changed meanwhile")

// Image is the data of the whole cluster, to be copied while it goes on. One goroutine uses it, and calls Close.
type Image struct {
	s        *Service
	ctx      context.Context
	sources  []*source
	view     *cluster.View // no older than any image
	size     int64
	features []string
	tiered   map[string]bool // topics
	toTier   bool
}

// Take takes an image that holds everything acknowledged before the call. It needs the metadata store, and a leader
// for every partition. ctx also ends the copying. While one image of this node exists the error
// is store.ErrImaged. toTier is for a backup into the tier's bucket, which omits the uploaded windows of message ids.
func (s *Service) Take(ctx context.Context, toTier bool) (*Image, error) {
	s.mu.Lock()
	busy := s.taking
	s.taking = true
	s.mu.Unlock()
	if busy {
		return nil, store.ErrImaged
	}

	m := &Image{s: s, ctx: ctx, toTier: toTier}
	var cause error
	for ends := s.c.Clock.Mono() + retryFor; ; {
		err := m.attempt()
		if err == nil {
			return m, nil
		}
		// The error of an attempt that ctx has cut short says less than the one before.
		if cause == nil || ctx.Err() == nil {
			cause = err
		}

		m.endSessions()
		if s.c.Clock.Mono() >= ends || !clock.SleepUnless(s.c.Clock, retryEvery, ctx.Done()) {
			m.Close()
			return nil, fmt.Errorf("the cluster cannot be copied now: %w; see: sekali cluster status", cause)
		}
	}
}

// attempt has every leader take its images, and fails if the cluster has changed meanwhile in a way that spoils them.
func (m *Image) attempt() error {
	before, err := m.currentView()
	if err != nil {
		return err
	}
	m.tiered = stored.Topics(before.State())
	if err := m.plan(before); err != nil {
		return err
	}

	ctx, cancel := context.WithCancelCause(m.ctx)
	defer cancel(nil)
	go m.s.watchLeaders(ctx, before, cancel)

	m.size, m.features = 0, nil
	for step := peer.BackupBegin; step <= peer.BackupRecords; step++ {
		if err := m.step(ctx, step); err != nil {
			return err
		}
	}

	// A view from now on has a counter of producer ids above all that the images have. It also shows that no other node
	// has been elected, which could have committed records or decisions that they lack. It is read within the hold, so
	// that it has no later trim.
	m.view, err = m.currentView()
	if err != nil {
		return err
	}
	if err := m.step(ctx, peer.BackupRelease); err != nil {
		return err
	}

	if !maps.Equal(leaderEpochs(before), leaderEpochs(m.view)) {
		return errChanged
	}
	return cmp.Or(m.checkOwners(before), m.checkTiered(before))
}

// step returns when every leader has taken a step, so that none begins the next before: see the package comment.
func (m *Image) step(ctx context.Context, step peer.BackupStep) error {
	for _, src := range m.sources {
		src.ask(step)
	}

	for _, src := range m.sources {
		resp, err := src.await(ctx, stepWait)
		if err != nil {
			return err
		}
		m.size += resp.Size
		m.features = append(m.features, strings.Fields(resp.Features)...)
	}
	return nil
}

// watchLeaders cancels an attempt that can no longer succeed. A leader whose link was down before the first request
// never responds, and only its replacement shows that.
func (s *Service) watchLeaders(ctx context.Context, before *cluster.View, cancel context.CancelCauseFunc) {
	for clock.SleepUnless(s.c.Clock, retryEvery, ctx.Done()) {
		if now := s.c.View(); now != before && !maps.Equal(leaderEpochs(before), leaderEpochs(now)) {
			cancel(errChanged)
		}
	}
}

func (m *Image) currentView() (*cluster.View, error) {
	if err := m.s.c.Store.CatchUp(m.ctx); err != nil {
		return nil, err
	}
	return m.s.c.View(), nil
}

func leaderEpochs(v *cluster.View) map[cluster.TP]int32 {
	epochs := map[cluster.TP]int32{}
	for p := range v.Partitions() {
		epochs[p.TP] = p.LeaderEpoch
	}
	return epochs
}

// plan gives each leader of the view a session.
func (m *Image) plan(v *cluster.View) error {
	byNode := map[int32]*source{}
	for _, t := range slices.SortedFunc(v.Topics(), func(a, b *cluster.Topic) int { return cmp.Compare(a.Name, b.Name) }) {
		for n, p := range t.Partitions {
			name := store.TP{Topic: t.Name, ID: t.ID, Partition: int32(n)}
			if p == nil || p.Leader == cluster.NoNode {
				return fmt.Errorf("%s has no leader", name)
			}

			src := byNode[p.Leader]
			if src == nil {
				src = &source{s: m.s, node: p.Leader, toTier: m.toTier, responses: make(chan peer.BackupResponse, window+2)}
				byNode[p.Leader] = src
			}
			src.targets = append(src.targets, peer.Target{TP: p.TP, Epoch: p.LeaderEpoch})
			src.names = append(src.names, name)
			if m.tiered[t.Name] {
				src.tiered = append(src.tiered, peer.Target{TP: p.TP})
			}
		}
	}

	s := m.s
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		s.lastID++
		byNode[node].session = s.lastID
		s.sources[s.lastID] = byNode[node]
		m.sources = append(m.sources, byNode[node])
	}
	return nil
}

// Size is about how many bytes Files puts: those of the segments.
func (m *Image) Size() int64 { return m.size }

// Files calls put for every file of a single node's data directory, as store.Image.Files does. It is called once.
func (m *Image) Files(put plog.PutFile) error {
	into := m.s.c.Store.Collect(put)
	for _, src := range m.sources {
		if err := src.collect(m.ctx, into); err != nil {
			return err
		}
	}

	// The backup's metadata is a single node's: without the cluster's keys, and with a leader epoch above the cluster's.
	state, rev := m.view.State(), m.view.Rev()+1
	ops := append(slices.Concat(cluster.DropKeys(state), cluster.DropThrottles(state)), m.view.RaiseEpoch(0))
	ops = append(ops, origin.Record(m.view))
	return into.Finish(state.With(meta.Change{Rev: rev, Ops: ops}), rev, m.features)
}

// Close lets the leaders go on as before. It is called once.
func (m *Image) Close() {
	m.endSessions()
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	m.s.taking = false
}

func (m *Image) endSessions() {
	for _, src := range m.sources {
		src.ask(peer.BackupEnd)
	}
	m.sources = nil

	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	clear(m.s.sources)
}
