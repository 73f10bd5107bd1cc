package cluster

import (
	"cmp"
	"slices"
)

// layout is where units are to be, in the making. Each step prefers, in this order: different racks for the replicas
// of a unit, an even spread of each topic, an even spread of all topics together.
type layout struct {
	v      *View
	nodes  []int32 // that take replicas
	rows   []*row  // internal topics first
	topics [][]*row
	total  *tally

	cordoned []int32 // among nodes; chosen only if no other is left
}

// row is one unit of a layout.
type row struct {
	unit     unit
	topic    *Topic
	tally    *tally  // of the topic
	replicas []int32 // replaced, never written to
}

// role is what is counted for a node.
type role int

const (
	holds role = iota
	leads      // as the preferred leader
	roles
)

type tally [roles]map[int32]int

func newTally() *tally { return &tally{{}, {}} }

func (t *tally) add(replicas []int32, n int) {
	for i, id := range replicas {
		t[holds][id] += n
		t[leads][id] += n * one(i == 0)
	}
}

// sortedTopics returns the topics by name, the internal ones first.
func (v *View) sortedTopics() []*Topic {
	return slices.SortedFunc(v.Topics(), func(a, b *Topic) int {
		return cmp.Or(one(b.Internal)-one(a.Internal), cmp.Compare(a.Name, b.Name))
	})
}

// newLayout returns the layout of a view, in which the reassignments that are under way count as finished.
func newLayout(v *View, nodes []int32) *layout {
	l := &layout{v: v, nodes: nodes, total: newTally()}
	l.cordoned = slices.DeleteFunc(slices.Clone(nodes), func(id int32) bool { return !v.Cordoned(id) })

	for _, t := range v.sortedTopics() {
		own, first := newTally(), len(l.rows)
		for u := range t.units {
			r := &row{unit: u, topic: t, tally: own}
			l.set(r, u[0].Target())
			l.rows = append(l.rows, r)
		}
		if len(l.rows) > first {
			l.topics = append(l.topics, l.rows[first:])
		}
	}
	return l
}

func (l *layout) set(r *row, replicas []int32) {
	for _, t := range []*tally{r.tally, l.total} {
		t.add(r.replicas, -1)
		t.add(replicas, 1)
	}
	r.replicas = replicas
}

// compare orders nodes by how much they have of a row's topic, and then of all.
func (l *layout) compare(r *row, what role, a, b int32) int {
	return cmp.Or(r.tally[what][a]-r.tally[what][b], l.total[what][a]-l.total[what][b])
}

// best returns the node that should join some replicas of a row, or NoNode. It prefers the rack with the fewest of
// them, then a node that is in sync already, and then the one that holds least.
func (l *layout) best(r *row, replicas []int32) int32 {
	free := without(l.nodes, replicas)
	if len(free) == 0 {
		return NoNode
	}
	if open := without(free, l.cordoned); len(open) > 0 {
		free = open
	}

	p := r.unit[0]
	return slices.MinFunc(free, func(a, b int32) int {
		return cmp.Or(l.v.rackmates(replicas, a)-l.v.rackmates(replicas, b), one(p.InISR(b))-one(p.InISR(a)),
			l.compare(r, holds, a, b))
	})
}

// worst returns the replica that a row can best do without, by the reverse of the order of best. Among equals the
// leader stays.
func (l *layout) worst(r *row) int32 {
	p := r.unit[0]
	return slices.MaxFunc(r.replicas, func(a, b int32) int {
		return cmp.Or(l.v.rackmates(r.replicas, a)-l.v.rackmates(r.replicas, b), one(p.InISR(b))-one(p.InISR(a)),
			l.compare(r, holds, a, b), one(b == p.Leader)-one(a == p.Leader))
	})
}

// resize takes a row off some nodes and gives it so many replicas, as far as there are nodes. A node that comes for
// another takes its place in the order.
func (l *layout) resize(r *row, factor int, leaving []int32) {
	for _, id := range among(r.replicas, leaving) {
		rest := except(r.replicas, id)
		if next := l.best(r, rest); next != NoNode && len(without(rest, leaving)) < factor {
			rest = swapped(r.replicas, id, next)
		}
		l.set(r, rest)
	}

	for len(r.replicas) > factor {
		l.set(r, except(r.replicas, l.worst(r)))
	}
	for len(r.replicas) < min(factor, len(l.nodes)) {
		l.set(r, including(r.replicas, l.best(r, r.replicas)))
	}
}

// swapped returns a new list in which two ids have changed places; one of them may be absent.
func swapped(ids []int32, a, b int32) []int32 {
	out := slices.Clone(ids)
	for i, id := range out {
		switch id {
		case a:
			out[i] = b
		case b:
			out[i] = a
		}
	}
	return out
}
