package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali/meta"
)

// Reasons why a node cannot be emptied, besides ErrLastCopy.
var (
	ErrUnknownNode = errors.New("unknown node")
	ErrNoRoom      = errors.New("too few nodes would remain")
)

// vacateMoves is how many partitions leave nodes at a time. Their copies share the throttle, so more would only end
// later and take more room meanwhile.
const vacateMoves = 32

func vacateKey(id int32) string { return nodeKey(vacatePrefix, id) }

// Vacating reports whether a node gets no new replicas, and the controller moves its replicas away.
func (v *View) Vacating(id int32) bool {
	_, ok := v.state.Get(vacateKey(id))
	return ok
}

// Hosted counts the partitions that list the node as a replica.
func (v *View) Hosted(id int32) (n int) {
	for p := range v.Partitions() {
		n += one(p.HasReplica(id))
	}
	return n
}

// CheckVacate says why a node's replicas cannot be moved to the other registered nodes, or returns nil.
func (v *View) CheckVacate(id int32) error {
	rest := 0
	for _, n := range v.nodes {
		rest += one(n.ID != id && !v.Vacating(n.ID))
	}
	if rest == 0 {
		return fmt.Errorf("%w: node %d is the last one", ErrNoRoom, id)
	}

	for _, t := range v.sortedTopics() {
		for _, p := range t.Partitions {
			switch {
			case p == nil || !p.HasReplica(id):
			case !t.Internal && len(p.Target()) > rest:
				return fmt.Errorf("%w: topic %q has %d replicas, and %d nodes would be left; add a node, or give the topic "+
					"fewer replicas with `sekali topic move`", ErrNoRoom, t.Name, len(p.Target()), rest)
			case !v.Live(id) && len(p.Replicas) == 1: // no other replica could win an unclean election
				return fmt.Errorf("%w: node %d is down, and has the only replica of partition %d of topic %q; start the node. "+
					"If its disk is lost, it needs a successor; run: sekali cluster replace %[2]d",
					ErrLastCopy, id, p.TP.Partition, t.Name)
			case len(p.ISR) == 0, v.Stranded(p) && !v.Live(p.Ahead()): // it could never move
				return fmt.Errorf("%w: partition %d of topic %q is offline, and no in-sync copy is left; run: %s",
					ErrLastCopy, p.TP.Partition, t.Name, ElectStaleCommand(t.Name, p.TP.Partition))
			case !v.Live(id) && len(except(p.ISR, id)) == 0:
				return fmt.Errorf("%w: node %d is down, and no other is in sync with partition %d of topic %q; start the "+
					"node. If its disk is lost, run: sekali cluster give-up %[2]d", ErrLastCopy, id, p.TP.Partition, t.Name)
			}
		}
	}
	return nil
}

// Vacate has the controller move a node's replicas away, and returns once the view shows that order. Its errors wrap
// ErrUnknownNode, those of View.CheckVacate, ErrClosed or the context's error.
func (a *Agent) Vacate(ctx context.Context, id int32) error {
	return a.submit(ctx, func(v *View) (*change, error) { return a.policy.markVacating(v, id) })[0]
}

func (y policy) markVacating(v *View, id int32) (*change, error) {
	members := y.members(v)
	if !slices.Contains(members, id) && v.Node(id) == nil {
		return nil, fmt.Errorf("%w %d; the ids are %v", ErrUnknownNode, id, members)
	}
	if err := v.CheckVacate(id); err != nil || v.Vacating(id) {
		return nil, err
	}

	var others []string // two nodes that are emptied at once must not count on each other
	for _, other := range except(members, id) {
		others = append(others, vacateKey(other))
	}
	return v.put(vacateKey(id), []byte("{}"), others...), nil
}

// vacate begins the next moves off the nodes that are being emptied, internal topics first.
func (y policy) vacate(v *View) (changes []*change) {
	var leaving []int32
	v.state.Range(vacatePrefix, func(it meta.Item) bool {
		if id, ok := parseNumber(it.Key[len(vacatePrefix):]); ok && v.Hosted(id) > 0 { // the key outlives a removal
			leaving = append(leaving, id)
		}
		return true
	})
	if len(leaving) == 0 {
		return nil
	}

	// Each move under way takes one of the places, unless it is stuck without a leader.
	hosts, free := y.hosts(v), vacateMoves
	for p := range v.Partitions() {
		free -= one(p.Leader != NoNode && len(among(p.Removing, leaving)) > 0)
	}
	if free <= 0 || len(hosts) == 0 {
		return nil
	}

	l := newLayout(v, slices.DeleteFunc(slices.Clone(hosts), func(id int32) bool { return !v.eligible(id) }))
	for _, r := range l.rows {
		if len(changes) == free {
			break
		}

		factor := len(r.replicas)
		if r.topic.Internal {
			factor = min(factor, len(hosts))
		}
		if r.unit[0].Leader == NoNode || len(among(r.replicas, leaving)) == 0 {
			continue
		}
		l.resize(r, factor, leaving)
		if len(r.replicas) < factor {
			continue // until another node is up
		}

		s := y.settingsOf(v, r.topic.settings)
		c, _ := r.unit.decide(v, func(v *View, p *Partition) (*change, error) { return reassign(v, p, r.replicas, s) })
		if c != nil { // otherwise a later view may allow it
			changes = append(changes, c)
		}
	}
	return changes
}
