package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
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
	isNew := p.First == 0 && t == nil
	grows := t != nil && t.ID == p.ID && !t.Deleting && len(t.Partitions) == int(p.First)
	if isNew || grows {
		return t, nil
	}
	return nil, fmt.Errorf("topic %q: %w", p.Name, ErrTopicChanged)
}

// seat is a node's position in the replica lists that begin with a preferred leader.
type seat struct {
	leader, node int32
	position     int
}

// seats counts how often each seat is taken. The seat with the leader NoNode counts all replicas of a node.
type seats map[seat]int

func (s seats) add(replicas []int32) {
	for position, id := range replicas {
		s[seat{replicas[0], id, position}]++
		s[seat{leader: NoNode, node: id}]++
	}
}

func (s seats) holds(id int32) int { return s[seat{leader: NoNode, node: id}] }

func (s seats) leads(id int32) int { return s[seat{id, id, 0}] }

func takenSeats(v *View) seats {
	taken := seats{}
	for p := range v.Partitions() {
		taken.add(p.Target())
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
		factor = y.factorOf(v, t)
	}

	rows := p.Assignment
	switch {
	case len(rows) > 0 && !p.Internal:
		if t == nil {
			factor = len(rows[0])
		}
		if err := y.checkAssignment(v, rows, int(p.Count), factor); err != nil {
			return nil, err
		}
	case factor > len(y.hosts(v)):
		return nil, tooFewNodes(factor, len(y.hosts(v)))
	default:
		hosts, err := y.uncordoned(v, p, factor)
		if err != nil {
			return nil, err
		}
		rows = assignAmong(v, hosts, maps.Clone(taken), int(p.Count), factor)
	}

	if p.ids(t).TopicWide() {
		if err := sameRows(t, rows, len(p.Assignment) > 0); err != nil {
			return nil, err
		}
	}

	records := make([]partRecord, len(rows))
	for i, replicas := range rows {
		taken.add(replicas)
		records[i] = firstRecord(v, p.Name, replicas, y.settingsOf(v, own))
	}
	return records, nil
}

func tooFewNodes(factor, nodes int) error {
	return fmt.Errorf("%w: %d replicas need as many nodes, and the cluster has %d", ErrFactor, factor, nodes)
}

// factorOf is the replication factor of further partitions of a topic, which may be nil.
func (y policy) factorOf(v *View, t *Topic) int {
	factor := factorDefault
	if first := t.partition(0); first != nil {
		factor = len(first.Target())
	}
	return max(min(factor, len(y.hosts(v))), 1)
}

func (y policy) checkAssignment(v *View, rows [][]int32, count, factor int) error {
	if len(rows) != count {
		return fmt.Errorf("%w: %d lists of replicas for %d partitions", ErrAssignment, len(rows), count)
	}

	members := y.members(v)
	for _, row := range rows {
		if err := checkReplicas(v, members, row, nil); err != nil {
			return err
		}
		if len(row) != factor {
			return fmt.Errorf("%w: %v does not have %d replicas, as the other partitions do", ErrAssignment, row, factor)
		}
	}
	return nil
}

// checkReplicas tests a list for a partition that has the present replicas.
func checkReplicas(v *View, members, row, present []int32) error {
	switch {
	case len(row) == 0 || len(row) > len(members):
		return fmt.Errorf("%w: a partition has 1 to %d replicas, not %d", ErrAssignment, len(members), len(row))
	case !distinct(row):
		return fmt.Errorf("%w: %v names a node twice", ErrAssignment, row)
	case len(without(row, members)) > 0:
		return fmt.Errorf("%w: %v names an unknown node; the ids are %v", ErrAssignment, row, members)
	case slices.ContainsFunc(without(row, present), v.Vacating):
		return fmt.Errorf("%w: %v names a node that is being removed", ErrAssignment, row)
	}
	return v.checkUncordoned(without(row, present))
}

// rackmates counts the other nodes of a list that are in a node's rack. A node without a rack shares none.
func (v *View) rackmates(ids []int32, id int32) (mates int) {
	if n := v.Node(id); n != nil && n.Rack != "" {
		for _, other := range ids {
			if o := v.Node(other); o != nil && other != id && o.Rack == n.Rack {
				mates++
			}
		}
	}
	return mates
}

// assign deals preferred leaders in turn, beginning with the node that has the fewest. Each leader's followers take
// turns, so that a failed node's partitions spread over the others, and come from as many racks as there are. Nodes
// that are down are used only if the factor needs them.
func (y policy) assign(v *View, taken seats, count, factor int) [][]int32 {
	return assignAmong(v, y.hosts(v), taken, count, factor)
}

// assignAmong is assign over some of the hosts.
func assignAmong(v *View, hosts []int32, taken seats, count, factor int) [][]int32 {
	ring := slices.DeleteFunc(slices.Clone(hosts), func(id int32) bool { return !v.eligible(id) })
	ring = append(ring, without(hosts, ring)[:max(factor-len(ring), 0)]...)
	slices.SortFunc(ring, func(a, b int32) int { return cmp.Or(taken.leads(a)-taken.leads(b), int(a-b)) })

	// Racks keep followers from taking turns, so their load has to be compared.
	racked := one(slices.ContainsFunc(ring, func(id int32) bool { return v.rackmates(ring, id) > 0 }))

	rows := make([][]int32, count)
	for i := range rows {
		leader := ring[i%len(ring)]
		row, free := append(make([]int32, 0, factor), leader), except(ring, leader)
		for position := 1; position < factor; position++ {
			id := slices.MinFunc(free, func(a, b int32) int {
				return cmp.Or(v.rackmates(row, a)-v.rackmates(row, b),
					racked*(taken.holds(a)-taken.leads(a)-taken.holds(b)+taken.leads(b)),
					taken[seat{leader, a, position}]-taken[seat{leader, b, position}],
					one(a < leader)-one(b < leader), int(a-b)) // the next id after the leader's
			})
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
	r.prove(v, r.ISR...)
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
