package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/storage/store"
	"sekali/meta"
)

// View is the latest metadata that the node has applied (R14); nil on a single node.
func (n *Node) View() *cluster.View {
	if n.member == nil {
		return nil
	}
	return n.member.view.Load()
}

// prepare builds the view of a change before the store applies it. publish shows that view afterwards.
func (m *member) prepare(state *meta.State, c meta.Change) {
	if m.next.Load() == nil || cluster.ChangesSettings(c) {
		m.configured.Store(int64(c.Rev))
	}

	m.next.Store(m.next.Load().Next(state, c))
	m.pids.observe(state)
	if m.joined.Load() {
		m.book.NoteRevision(c.Rev)
	}
}

func (m *member) hosts(tp store.TP) bool {
	return m.next.Load().Hosts(m.NodeID, keyOf(tp))
}

func (m *member) publish() {
	m.view.Store(m.next.Load())
	if m.joined.Load() {
		m.replicas.Wake()
		m.agent.Wake()
		m.txns.Wake()
		m.queues.Wake()
	}
	m.changed.send()
}

func (m *member) logsChanged(tps []store.TP) {
	if m.joined.Load() {
		for _, tp := range tps {
			m.ends.compareLate(keyOf(tp))
		}
		m.replicas.Changed(tps)
	}
	m.changed.send()
}

// place gives new partitions their replicas (T6).
func (m *member) place(ctx context.Context, in []store.Placement, _ []meta.Cond, dry bool) (
	[]meta.Cond, []meta.Op, error) {
	placements := make([]cluster.Placement, len(in))
	for i, p := range in {
		placements[i] = cluster.Placement{Name: p.Topic, ID: p.ID, Internal: p.Internal, First: p.First, Count: p.Count,
			Factor: int(p.Factor), Assignment: p.Assignment, Settings: p.Settings, MinISR: int(p.MinISR), ValidateOnly: dry}
	}

	ops, err := m.agent.PlaceAll(ctx, placements)
	if bad, ok := errors.AsType[*cluster.PlacementError](err); ok {
		err = &store.TopicError{Topic: bad.Topic, Err: bad.Err}
	}
	return nil, ops, err
}

func (m *member) checkIDs(store.TopicID, map[string]string) error { return m.view.Load().CheckIDs() }

// CatchUp waits at most so long until the view has every change that was acknowledged before the call, and reports
// whether it has. It is for cluster nodes, as is the rest of this file.
func (n *Node) CatchUp(limit time.Duration) bool {
	ctx, cancel := clock.WithTimeout(context.Background(), n.clk, limit)
	defer cancel()
	return n.store.CatchUp(ctx) == nil
}

// Await waits at most so long until ok holds, and reports whether it does. It tests ok again whenever the view or the
// role of a log changes.
func (n *Node) Await(limit time.Duration, ok func(*cluster.View) bool) bool {
	ctx, cancel := clock.WithTimeout(context.Background(), n.clk, limit)
	defer cancel()

	for {
		// The channel is taken before the test, so that a change in between is not missed.
		changed := n.member.changed.next()
		if ok(n.View()) {
			return true
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return false
		case <-n.draining:
			return false
		}
	}
}

// Current reports whether the view is fit to be shown to clients.
func (n *Node) Current() bool {
	select {
	case <-n.Ready():
		return !n.Outdated()
	default:
		return false
	}
}

// Outdated reports whether the view has been current and no longer is.
func (n *Node) Outdated() bool { return n.member.agent.Outdated() }

// Progress is how far another node has applied the metadata.
type Progress struct {
	Rev meta.Rev
	At  time.Duration // on the node's clock, when it was reported
}

// Progress returns another node's latest report; false: it has sent none.
func (n *Node) Progress(id int32) (Progress, bool) {
	report, _ := n.member.progress.Load(id)
	p, ok := report.(Progress)
	return p, ok
}

// broadcast wakes everybody who waits. The zero value is ready for use.
type broadcast struct {
	mu sync.Mutex
	ch chan struct{}
}

// next returns a channel that the next send closes.
func (b *broadcast) next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

func (b *broadcast) send() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}
