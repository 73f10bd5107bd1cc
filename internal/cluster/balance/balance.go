// Package balance chooses nodes for replicas by rack, size and free space. It does no I/O and reads no clock, and the
// same input gives the same plan. Whether a replica may be moved at all is for the caller to decide.
package balance

import "slices"

// Node is one that runs.
type Node struct {
	ID     int32
	Rack   string // empty: a rack of its own
	Free   int64  // bytes that are left for copies
	Closed bool   // it takes no new copy
}

// Unit is partitions that move together.
type Unit struct {
	Disk     int64   // bytes of one copy
	Replicas []int32 // a plan replaces the list, and never writes to it
	Holders  []int32 // the nodes whose Free already allows for a copy
	Leaving  []int32 // the replicas that Replace is to move
}

// Plan changes the replicas of its units. It never counts on the space that a move frees, so its moves can be made in
// any order.
type Plan struct {
	hosts []*host
	byID  map[int32]*host
	units []*Unit
}

// host is a node with what the plan has put on it.
type host struct {
	Node
	bytes         int64
	copies, added int64
}

// New begins a plan with the units where their Replicas are.
func New(nodes []Node, units []*Unit) *Plan {
	p := &Plan{byID: map[int32]*host{}, units: units}
	for _, n := range nodes {
		p.byID[n.ID] = &host{Node: n}
		p.hosts = append(p.hosts, p.byID[n.ID])
	}
	for _, u := range units {
		for _, id := range u.Replicas {
			p.count(u, id, 1)
		}
	}
	return p
}

// Bytes is the size of the replicas that the plan gives one of its nodes.
func (p *Plan) Bytes(id int32) int64 { return p.byID[id].bytes }

// Overfull returns the nodes that lack the disk space for their new copies. Only the Replicas given to New can cause
// that.
func (p *Plan) Overfull() (ids []int32) {
	for _, h := range p.hosts {
		if h.added > 0 && h.Free < 0 {
			ids = append(ids, h.ID)
		}
	}
	return ids
}

// count adds n copies of a unit to a node; -1 takes one away. It ignores a node that is not in the plan.
func (p *Plan) count(u *Unit, id int32, n int64) {
	h := p.byID[id]
	if h == nil {
		return
	}

	h.bytes += n * u.Disk
	h.copies += n
	if !slices.Contains(u.Holders, id) {
		h.Free -= n * u.Disk
		h.added += n
	}
}

// move gives one node the place of another in the order of the replicas.
func (p *Plan) move(u *Unit, from, to int32) {
	u.Replicas = slices.Clone(u.Replicas)
	u.Replicas[slices.Index(u.Replicas, from)] = to
	p.count(u, from, -1)
	p.count(u, to, 1)
}

func (h *host) takes(u *Unit) bool {
	if h.Closed || slices.Contains(u.Replicas, h.ID) || slices.Contains(u.Leaving, h.ID) {
		return false
	}
	return slices.Contains(u.Holders, h.ID) || u.Disk <= h.Free
}

// rackmates counts the replicas, other than skip, in a node's rack.
func (p *Plan) rackmates(u *Unit, skip int32, h *host) (n int) {
	for _, id := range u.Replicas {
		if other := p.byID[id]; other != nil && id != skip && h.Rack != "" && other.Rack == h.Rack {
			n++
		}
	}
	return n
}
