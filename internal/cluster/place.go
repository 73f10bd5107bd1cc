package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// Errors of a Placement.
var (
	ErrFactor       = errors.New("invalid replication factor")
	ErrAssignment   = errors.New("invalid replica assignment")
	ErrTopicChanged = errors.New("the topic was created or changed meanwhile")
)

// factorDefault is the replication factor of internal topics, and of others that name none, if there are enough nodes.
const factorDefault = 3

// Placement asks for the partitions First to First+Count-1 of a topic, which is new if First is 0.
type Placement struct {
	Name         string
	ID           [16]byte
	Internal     bool
	First, Count int32
	// Factor is the replication factor; 0 or less is that of the topic's first partition, or the default. Internal
	// topics always get the default.
	Factor       int
	Assignment   [][]int32         // the replicas of each new partition; nil leaves the choice to the cluster
	Settings     map[string]string // of a new topic
	MinISR       int               // min.insync.replicas of a new topic, in place of Settings; 0: not set
	ValidateOnly bool
}

// current tests that the view shows the topic as a placement expects it, and returns it unless it is new.
func (p *Placement) current(v *View) (*Topic, error) {
	t := v.Topic(p.Name)
	if p.First == 0 && t == nil || t != nil && t.ID == p.ID && !t.Deleting && len(t.Partitions) == int(p.First) {
		return t, nil
	}
	return nil, fmt.Errorf("topic %q: %w", p.Name, ErrTopicChanged)
}

// seat is a node's position in the replica lists that begin with a preferred leader.
type seat struct {
	leader, node int32
	position     int
}

// seats counts how often each seat is taken.
type seats map[seat]int

func (s seats) add(replicas []int32) {
	for position, id := range replicas {
		s[seat{replicas[0], id, position}]++
	}
}

func (s seats) leads(id int32) int { return s[seat{id, id, 0}] }

func takenSeats(v *View) seats {
	taken := seats{}
	for p := range v.Partitions() {
		taken.add(p.Replicas)
	}
	return taken
}

// place returns the first records of new partitions (T6), and adds them to taken.
func (y policy) place(v *View, p *Placement, taken seats) ([]partRecord, error) {
	t, err := p.current(v)
	if err != nil {
		return nil, err
	}
	if p.Count < 1 || p.Count > partitionsMax-p.First {
		return nil, fmt.Errorf("%w: a topic has 1 to %d partitions", ErrAssignment, partitionsMax)
	}
	own, factor := parseSettings(p.Settings), p.Factor
	if t != nil {
		own = t.settings
	} else if p.MinISR > 0 {
		own.minISR = p.MinISR
	}
	if factor <= 0 || p.Internal {
		factor = y.factorOf(t)
	}
	rows := p.Assignment
	switch {
	case len(rows) > 0 && !p.Internal:
		if t == nil {
			factor = len(rows[0])
		}
		if err := y.checkAssignment(rows, int(p.Count), factor); err != nil {
			return nil, err
		}
		for _, row := range rows {
			taken.add(row)
		}
	case factor > y.nodes:
		return nil, fmt.Errorf("%w: %d replicas need as many nodes, and the cluster has %d", ErrFactor, factor, y.nodes)
	default:
		rows = y.assign(v, taken, int(p.Count), factor)
	}
	records := make([]partRecord, len(rows))
	for i, replicas := range rows {
		records[i] = firstRecord(v, p.Name, replicas, y.settingsOf(v, own))
	}
	return records, nil
}

// factorOf is the replication factor of further partitions of a topic, which may be nil.
func (y policy) factorOf(t *Topic) int {
	if first := t.partition(0); first != nil {
		return min(len(first.Replicas), y.nodes)
	}
	return min(factorDefault, y.nodes)
}

func (y policy) checkAssignment(rows [][]int32, count, factor int) error {
	if len(rows) != count {
		return fmt.Errorf("%w: %d lists of replicas for %d partitions", ErrAssignment, len(rows), count)
	}
	for _, row := range rows {
		switch {
		case len(row) == 0 || len(row) > y.nodes:
			return fmt.Errorf("%w: a partition has 1 to %d replicas, not %d", ErrAssignment, y.nodes, len(row))
		case len(row) != factor:
			return fmt.Errorf("%w: %v does not have %d replicas, as the other partitions do", ErrAssignment, row, factor)
		case !distinct(row):
			return fmt.Errorf("%w: %v names a node twice", ErrAssignment, row)
		case slices.Min(row) < 1 || int(slices.Max(row)) > y.nodes:
			return fmt.Errorf("%w: %v names an unknown node; ids are 1 to %d", ErrAssignment, row, y.nodes)
		}
	}
	return nil
}

// assign deals preferred leaders in turn, beginning with the node that has the fewest. Each leader's followers take
// turns, so that a failed node's partitions spread over the others. Nodes that are down are used only if the
// factor needs them.
func (y policy) assign(v *View, taken seats, count, factor int) [][]int32 {
	var ring, down []int32
	for id := int32(1); int(id) <= y.nodes; id++ {
		if v.eligible(id) {
			ring = append(ring, id)
		} else {
			down = append(down, id)
		}
	}
	ring = append(ring, down[:max(factor-len(ring), 0)]...)
	slices.SortFunc(ring, func(a, b int32) int { return cmp.Or(taken.leads(a)-taken.leads(b), int(a-b)) })
	rows := make([][]int32, count)
	for i := range rows {
		leader := ring[i%len(ring)]
		row, free := append(make([]int32, 0, factor), leader), except(ring, leader)
		for position := 1; position < factor; position++ {
			// Among equals, the next id after the leader's wins.
			cost := func(id int32) int {
				return taken[seat{leader, id, position}]*y.nodes + (int(id-leader)+y.nodes)%y.nodes
			}
			id := slices.MinFunc(free, func(a, b int32) int { return cost(a) - cost(b) })
			row, free = append(row, id), except(free, id)
		}
		taken.add(row)
		rows[i] = row
	}
	return rows
}

// firstRecord is the state of an empty partition. Every replica is in sync with an empty log; those that are down are
// listed only as far as the floor needs them.
func firstRecord(v *View, name string, replicas []int32, s settings) partRecord {
	r := partRecord{Topic: name, Replicas: replicas, ISR: replicas, Floor: s.floor(len(replicas)), Leader: NoNode,
		LeaderEpoch: v.epochBase() + 1}
	if i := slices.IndexFunc(replicas, v.eligible); i >= 0 {
		r.lead(v.Node(replicas[i]))
		r.shrink(v)
	}
	return r
}

// create writes the key of a partition that is not visible under the topic's present record.
func create(v *View, tp TP, r *partRecord) *change {
	return v.put(partKey(tp), encode(r), topicPrefix+r.Topic)
}
