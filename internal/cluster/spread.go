package cluster

import (
	"errors"
	"fmt"
	"math"
	"slices"
)

// ErrNodeDown rejects a plan that would have to wait for a node.
var ErrNodeDown = errors.New("a node is down")

// Move is a step of a plan: a partition and the replicas that it is to have.
type Move struct {
	Topic    string
	Internal bool
	TP       TP
	From, To []int32
	Together bool // the topic's moves must be asked for in one request
}

// Spread plans the moves, internal topics first, after which replicas and preferred leaders are even over all nodes
// and each partition is in as many racks as it can be. Every topic gets factor replicas; with 0 it keeps its number.
// Internal topics get at least the default. Reassignments that are under way count as finished, so a plan that was
// carried out, or begun, is not planned again. Errors: ErrFactor, ErrNodeDown, ErrAssignment for a cordoned node.
func (a *Agent) Spread(factor int) ([]Move, error) { return a.policy.spread(a.view(), factor) }

func (y policy) spread(v *View, factor int) ([]Move, error) {
	l, err := y.resized(v, factor)
	if err != nil {
		return nil, err
	}

	l.balance(holds)
	l.balance(leads)
	return l.moves(), nil
}

// resized returns a layout in which every unit has its number of replicas, in as many racks as it can.
func (y policy) resized(v *View, factor int) (*layout, error) {
	hosts := y.hosts(v)
	if factor < 0 || factor > len(hosts) || len(hosts) == 0 {
		return nil, tooFewNodes(factor, len(hosts))
	}
	if i := slices.IndexFunc(hosts, func(id int32) bool { return !v.eligible(id) }); i >= 0 {
		return nil, fmt.Errorf("%w: start node %d, or remove it from the cluster", ErrNodeDown, hosts[i])
	}
	if err := v.checkUncordoned(hosts); err != nil {
		return nil, err
	}

	l := newLayout(v, hosts)
	for _, r := range l.rows {
		want := factor
		if want == 0 {
			want = len(r.replicas)
		}
		if r.topic.Internal {
			want = max(want, factorDefault)
		}
		l.resize(r, min(want, len(hosts)), without(r.replicas, hosts))
		l.separate(r)
	}
	return l, nil
}

// moves lists where the layout differs from its view.
func (l *layout) moves() (moves []Move) {
	for _, r := range l.rows {
		for _, p := range r.unit {
			if !slices.Equal(p.Target(), r.replicas) {
				moves = append(moves, Move{r.topic.Name, r.topic.Internal, p.TP, p.Target(), r.replicas, len(r.unit) > 1})
			}
		}
	}
	return moves
}

// separate moves replicas of a row to racks that have fewer of them.
func (l *layout) separate(r *row) {
	for {
		from := l.worst(r)
		rest := except(r.replicas, from)
		to := l.best(r, rest)
		if l.v.rackmates(rest, to) >= l.v.rackmates(rest, from) {
			return
		}
		l.set(r, swapped(r.replicas, from, to))
	}
}

// balance evens a role out within each topic, and over all topics as far as that leaves each of them even. Every step
// lowers a topic's sum of squares, or the total's and no topic's rises, so it ends.
func (l *layout) balance(what role) {
	for again := true; again; {
		for _, rows := range l.topics {
			l.even(rows, what, rows[0].tally[what], false)
		}
		again = l.even(l.rows, what, l.total[what], true)
	}
}

// even passes a role from node to node until no two counts differ by more than one, or nothing can be passed. To keep
// the moves few it first serves the pairs that are surely above and below their shares.
func (l *layout) even(rows []*row, what role, count map[int32]int, overall bool) (changed bool) {
	sum := 0
	for _, id := range l.nodes {
		sum += count[id]
	}
	low, high := sum/len(l.nodes), (sum+len(l.nodes)-1)/len(l.nodes)

	for _, bound := range [][2]int{{high, low}, {high, high}, {low, low}, {0, math.MaxInt}} {
		wanted := func(from, to int32) bool {
			return count[from] > bound[0] && count[to] < bound[1] && count[from] > count[to]+1
		}
		// A replica that the plan itself has added moves for nothing.
		for l.pass(rows, what, overall, wanted, true) || l.pass(rows, what, overall, wanted, false) {
			changed = true
		}
	}

	for l.relay(rows, what, count, overall) {
		changed = true
	}
	return changed
}

// handovers yields the pairs of nodes between which a row can pass a role. With overall, it yields only those that do
// not make the row's topic less even.
func (l *layout) handovers(r *row, what role, overall bool, yield func(from, to int32)) {
	givers, takers := r.replicas, l.nodes
	if what == leads {
		givers, takers = r.replicas[:1], r.replicas[1:]
	}

	for _, from := range givers {
		for _, to := range takers {
			if overall && r.tally[what][from] <= r.tally[what][to] {
				continue
			}
			if what == leads || (!slices.Contains(r.replicas, to) && l.keepsRacks(r, from, to)) {
				yield(from, to)
			}
		}
	}
}

func (l *layout) keepsRacks(r *row, from, to int32) bool {
	joins := l.v.rackmates(r.replicas, to) - l.v.rackmates([]int32{from}, to)
	return joins <= l.v.rackmates(r.replicas, from)
}

// pass lets each row make the best of its wanted handovers; with free, only one that copies nothing more.
func (l *layout) pass(rows []*row, what role, overall bool, wanted func(from, to int32) bool, free bool) (moved bool) {
	for _, r := range rows {
		giver, taker := NoNode, NoNode
		l.handovers(r, what, overall, func(from, to int32) {
			if !wanted(from, to) {
				return
			}
			if free && r.unit[0].HasReplica(from) && !r.unit[0].HasReplica(to) {
				return
			}

			betterGiver := giver == NoNode || l.compare(r, what, from, giver) > 0
			betterTaker := from == giver && l.compare(r, what, to, taker) < 0
			if betterGiver || betterTaker {
				giver, taker = from, to
			}
		})

		if giver != NoNode {
			l.set(r, swapped(r.replicas, giver, taker))
			moved = true
		}
	}
	return moved
}

// relay passes a role along the shortest chain of handovers, for two nodes that no single row connects.
func (l *layout) relay(rows []*row, what role, count map[int32]int, overall bool) bool {
	least := math.MaxInt
	for _, id := range l.nodes {
		least = min(least, count[id])
	}
	if !slices.ContainsFunc(l.nodes, func(id int32) bool { return count[id] > least+1 }) {
		return false
	}

	type hop struct {
		row      *row
		from, to int32
	}

	// able has, for each pair of nodes, rows that can pass the role between them. A chain has fewer hops than there are
	// nodes, so that many rows are enough.
	able := map[[2]int32][]*row{}
	for _, r := range rows {
		l.handovers(r, what, overall, func(from, to int32) {
			if pair := [2]int32{from, to}; len(able[pair]) < len(l.nodes) {
				able[pair] = append(able[pair], r)
			}
		})
	}

	// Search breadth first from each node for one that has at least two fewer. A chain uses no row twice.
	for _, start := range l.nodes {
		chains := map[int32][]hop{start: nil}
		for queue := []int32{start}; len(queue) > 0; queue = queue[1:] {
			from := queue[0]
			if count[start] > count[from]+1 {
				for _, h := range chains[from] {
					l.set(h.row, swapped(h.row.replicas, h.from, h.to))
				}
				return true
			}

			for _, to := range l.nodes {
				i := slices.IndexFunc(able[[2]int32{from, to}], func(r *row) bool {
					return !slices.ContainsFunc(chains[from], func(h hop) bool { return h.row == r })
				})
				if _, reached := chains[to]; !reached && i >= 0 {
					chains[to] = append(slices.Clip(chains[from]), hop{able[[2]int32{from, to}][i], from, to})
					queue = append(queue, to)
				}
			}
		}
	}
	return false
}
