package trio

import (
	"slices"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/meta"
)

// watch builds the true view of every revision, and checks each change of a partition's key. In some seeds it builds
// each from scratch, so that the nodes' way to update a view is checked too.
func (w *world) watch() {
	changes, err := w.meta.Watch(w.ctx, 0)
	if err != nil {
		w.failf("the metadata store fails: %v", err)
		return
	}
	state := new(meta.State)
	for c := range changes {
		state = state.With(c)
		old := w.truth()
		v := old.Next(state, c)
		if w.script.seed%8 == 0 {
			v = cluster.NewView(state, c.Rev)
		}
		for _, n := range v.Nodes() {
			if was := old.Node(n.ID); was == nil || was.Epoch != n.Epoch || was.Live != n.Live {
				w.trace.printf("revision %d: node %d has epoch %d; live: %v", c.Rev, n.ID, n.Epoch, n.Live)
			}
		}
		w.mu.Lock()
		w.views = append(w.views, v)
		for key := range v.Partitions() {
			w.compareKeys(place{v.TopicByID(key.TP.Topic).Name, key.TP.Partition}, old, key)
		}
		w.mu.Unlock()
		if w.missingTopic() != "" && len(w.altered) == 0 {
			w.altered <- struct{}{}
		}
	}
}

// compareKeys needs world.mu.
func (w *world) compareKeys(at place, before *cluster.View, key *cluster.Partition) {
	old := before.Partition(key.TP)
	if old != nil && old.Rev == key.Rev {
		return
	}
	w.trace.printf("revision %d: %v has leader %d, epoch %d, ISR %v of %v, damaged %v", key.Rev, at, key.Leader,
		key.LeaderEpoch, key.ISR, key.Replicas, key.Damaged)
	if old == nil {
		if len(w.histories) >= len(w.script.places) && at.partition == 0 {
			w.count(recreations)
		}
		w.histories[key.TP] = newHistory(w, at)
		return
	}
	w.compareReplicaLists(old, key)
	w.compareRebuilds(before, old, key)
	h := w.histories[key.TP]
	switch {
	case key.LeaderEpoch < old.LeaderEpoch:
		h.failf("the leader epoch falls from %d to %d", old.LeaderEpoch, key.LeaderEpoch)
	case key.Leader == cluster.NoNode:
	case key.LeaderEpoch == old.LeaderEpoch && key.Leader != old.Leader:
		h.failf("node %d becomes the leader without a new epoch", key.Leader)
	case !key.InISR(key.Leader) || !old.InISR(key.Leader) && !before.Compares(old): // R21
		h.failf("node %d leads from outside the ISR", key.Leader)
	case key.LeaderEpoch > old.LeaderEpoch:
		w.count(elections)
	}
	for _, id := range w.script.roster().IDs() {
		switch was, is := old.InISR(id), key.InISR(id); {
		case is && !was:
			w.count(expansions)
		case is || !was:
		case len(key.ISR) >= floor:
			w.count(shrinks)
		case slices.Contains(key.Damaged, id):
			w.count(belowFloor)
		default:
			h.failf("node %d leaves the ISR below the floor with its copy", id)
		}
	}
}

// auditView checks that a node's view and catalog are the truth of their revision (R14); under world.mu.
func (w *world) auditView(p *process) {
	v := p.node.View()
	if v == p.audited {
		return
	}
	p.audited = v
	truth, catalog := w.views[v.Rev()], p.node.Store().Catalog()
	for _, at := range w.script.places {
		got, want := at.in(v), at.in(truth)
		topic := catalog.ByName[at.topic]
		if (got == nil) != (want == nil) || (topic == nil) != (want == nil) || want != nil &&
			(got.TP != want.TP || got.Rev != want.Rev || got.Leader != want.Leader || topic.ID != want.TP.Topic) {
			w.failf("the view of node %d at revision %d has %v as %+v, not %+v", p.id, v.Rev(), at, got, want)
		}
	}
	for _, want := range truth.Nodes() {
		if got := v.Node(want.ID); got == nil || got.Epoch != want.Epoch || got.Live != want.Live {
			w.failf("the view of node %d at revision %d has node %d as %+v, not %+v", p.id, v.Rev(), want.ID, got, want)
		}
	}
}

// overhear checks that no follower is rejected by a view older than its own (R14), and gives messages their latency.
func (w *world) overhear(from, to int32, m peer.Message) time.Duration {
	r, ok := m.(*peer.Replication)
	if !ok {
		return 0
	}
	w.checkHistories(to, r)
	w.tally.Lock()
	for _, f := range r.Follows {
		w.follows[followRequest{from, f.Session}] = r.Revision
	}
	var needed int64
	for _, f := range r.Refused {
		if f.Reason != peer.Unavailable {
			needed = max(needed, w.follows[followRequest{to, f.Session}])
		}
	}
	w.tally.Unlock()
	if r.Revision < needed {
		w.failf("node %d rejects a request of revision %d by revision %d", from, needed, r.Revision)
	}
	return upTo(w.rand, 2*ms)
}

// followRequest identifies a follower's session.
type followRequest struct {
	node    int32
	session int64
}
