package peer

import (
	"maps"
	"slices"
)

// Members is what a node knows of its cluster.
type Members struct {
	Cluster string           // names one founding; empty before it
	Addrs   map[int32]string // host:port of every node, this one too
	Removed []int32
}

// directory is Members with the other nodes' ends. It is immutable.
type directory struct {
	Members
	remotes map[int32]*remote
}

// sorted returns the other nodes by id.
func (d *directory) sorted() []*remote {
	var all []*remote
	for _, id := range slices.Sorted(maps.Keys(d.remotes)) {
		all = append(all, d.remotes[id])
	}
	return all
}

func (t *TCP) remote(id int32) *remote { return t.dir.Load().remotes[id] }

// SetMembers links to new nodes, dials changed addresses from now on, and drops the nodes that are no longer listed.
// The caller must not change m afterwards.
func (t *TCP) SetMembers(m Members) {
	t.mu.Lock()
	defer t.mu.Unlock()

	old, next := t.dir.Load(), &directory{Members: m, remotes: map[int32]*remote{}}
	var added []*remote
	for id, addr := range m.Addrs {
		if id == t.cfg.NodeID {
			continue
		}
		r := old.remotes[id]
		if r == nil {
			r = newRemote(t, id)
			added = append(added, r)
		}
		r.at.Store(&addr)
		next.remotes[id] = r
	}
	t.dir.Store(next)

	for id, r := range old.remotes {
		if next.remotes[id] == nil {
			r.cancel()
		}
	}
	if t.handler.Load() != nil && t.ctx.Err() == nil {
		t.dialAll(added)
	}
}

// dialAll starts the links to some nodes; under mu. Each node dials the connection that carries its heartbeats; the
// lower id dials the link.
func (t *TCP) dialAll(remotes []*remote) {
	for _, r := range remotes {
		t.wg.Go(func() { r.keepDialed(forHeartbeats, beatsOut) })
		if t.cfg.NodeID < r.id {
			t.wg.Go(func() { r.keepDialed(forLink, link) })
		}
	}
}
