package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// An operator ends the wait for a node in two steps. Giving the node up lets the remaining ISR members of its
// partitions go on. A partition that has none is stranded, and only a second command elects a stale replica for it.

// ErrAwaited rejects the election of a stale replica while a better copy may return.
var ErrAwaited = errors.New("an in-sync replica may return")

// ErrUnkept rejects an election whose overridden records a node would not set aside.
var ErrUnkept = errors.New("overridden records would not be kept")

// GivenUp reports whether a node is down and no election waits for it: it was given up since its start, or replaced.
func (v *View) GivenUp(id int32) bool {
	if v.Live(id) {
		return false
	}
	return v.marked(lostPrefix, id) || v.roster(0).Member(id).Vacant
}

// marked reports whether a node has got a mark since its latest start.
func (v *View) marked(prefix string, id int32) bool {
	it, exists := v.state.Get(nodeKey(prefix, id))
	n := v.Node(id)
	return exists && n != nil && int64(it.Rev) > n.Epoch
}

// mark returns the change that sets a node's mark under a prefix. It is void if the node starts or is unfenced first.
func (v *View) mark(prefix string, id int32) *change {
	return v.put(nodeKey(prefix, id), []byte("{}"), nodeKey(livePrefix, id), nodeKey(nodePrefix, id))
}

// ignoresGivingUp reports whether a node is live and, as the controller, would wait for nodes that were given up.
func (n *Node) ignoresGivingUp() bool { return n.ranOldRelease() && n.Live }

// ranOldRelease reports whether the latest start of a node was with release 0.3.0 or an earlier one.
func (n *Node) ranOldRelease() bool { return n != nil && n.record.GivesUp != n.Incarnation }

// KeepsNothing reports whether a node would discard the records that an election overrides in its copies, if it
// started again with the release that it ran last.
func (v *View) KeepsNothing(id int32) bool {
	return v.Node(id).ranOldRelease() && !v.roster(0).Member(id).Vacant
}

func keepsNothing(id int32, what string) error {
	return fmt.Errorf("%w: node %d last ran release 0.3.0, and if it returns with that, it deletes %s, and keeps "+
		"no copy. If you will upgrade it or copy its directory before it starts, or if its disk is lost, add "+
		"--accept-data-loss", ErrUnkept, id, what)
}

// Stranded reports whether a partition has no leader, and only a replica outside its ISR can give it one.
func (v *View) Stranded(p *Partition) bool {
	return p.Leader == NoNode &&
		(v.Live(p.Ahead()) || !slices.ContainsFunc(p.ISR, func(id int32) bool { return !v.GivenUp(id) }))
}

// ElectStaleCommand is the command that shows the plan for one stranded partition.
func ElectStaleCommand(topic string, partition int32) string {
	if strings.HasPrefix(topic, "-") {
		return fmt.Sprintf("sekali cluster elect-stale -p %d -- %s", partition, topic)
	}
	return fmt.Sprintf("sekali cluster elect-stale %s -p %d", topic, partition)
}

// GiveUpNode ends every wait for a node that is down, until it is back. Its errors wrap ErrUnknownNode, ErrLive,
// ErrUnkept, ErrClosed or the context's, or name a live node whose release cannot do that.
func (a *Agent) GiveUpNode(ctx context.Context, id int32, acceptLoss bool) error {
	return a.submit(ctx, func(v *View) (*change, error) { return a.policy.markLost(v, id, acceptLoss) })[0]
}

// markLost returns the change that gives a node up, nil if none is needed, or why the node cannot be given up.
func (y policy) markLost(v *View, id int32, acceptLoss bool) (*change, error) {
	if err := v.roster(y.nodes).Check(id); err != nil {
		return nil, err
	}
	if v.Live(id) {
		return nil, fmt.Errorf("%w: nothing waits for node %d", ErrLive, id)
	}
	if i := slices.IndexFunc(v.nodes, (*Node).ignoresGivingUp); i >= 0 {
		return nil, fmt.Errorf("node %d runs release 0.3.0, and as the controller would go on waiting for node %d: "+
			"upgrade every node that runs, one at a time, and then repeat this command", v.nodes[i].ID, id)
	}

	if v.GivenUp(id) || v.Node(id) == nil {
		return nil, nil
	}
	if v.KeepsNothing(id) && !acceptLoss {
		return nil, keepsNothing(id, "the records that only it has in "+v.waitingWith(id))
	}
	return v.mark(lostPrefix, id), nil
}

// waitingWith names the partitions without a leader of which a node has a copy.
func (v *View) waitingWith(id int32) string {
	const namedMax = 10
	var names []string
	for p := range v.Partitions() {
		if p.Leader == NoNode && p.HasReplica(id) {
			names = append(names, fmt.Sprint(v.TopicByID(p.TP.Topic).Name, "-", p.TP.Partition))
		}
	}

	slices.Sort(names)
	names = append(names[:min(len(names), namedMax)], "any other partition that goes on without it")
	return strings.Join(names, ", ")
}

// unmarkLost takes the marks off the nodes that are back.
func unmarkLost(v *View) (changes []*change) {
	for _, n := range v.nodes {
		for _, key := range []string{nodeKey(lostPrefix, n.ID), nodeKey(forkedPrefix, n.ID)} {
			if _, marked := v.state.Get(key); marked && n.Live {
				changes = append(changes, v.put(key, nil, nodeKey(livePrefix, n.ID)))
			}
		}
	}
	return changes
}

// electRest decides a comparison that lacks only nodes that were given up or are overdue; or returns nil. It elects an
// ISR member or nobody. The partition is Recovering afterwards, since those nodes may return with more.
func (o *poll) electRest(v *View, p *Partition, overdue []int32) *change {
	gone := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return !v.GivenUp(id) })
	gone = append(gone, overdue...)
	members, outsiders := without(p.ISR, gone), without(p.outsiders(), gone)
	absent := func(id int32) bool { return !o.current(v, p, id) || o.members[id].Closed || !v.eligible(id) }
	if len(gone) == 0 || len(members) == 0 || slices.ContainsFunc(members, absent) {
		return nil
	}

	e, top := v.edit(p), o.top(members)
	if overdue != nil && o.showsLoss(v, p, members, overdue) {
		return nil
	}
	if !o.credible(v, p, members) { // then the remaining outsiders must all have reported, and none may have more
		if len(o.open(v, p, outsiders)) < len(outsiders) {
			return nil
		}
		if id := o.ahead(v, p, o.members[top]); id != NoNode && !slices.Contains(gone, id) {
			return e.leaveToOperator(id)
		}
	}

	for _, id := range gone {
		e.guards = append(e.guards, nodeKey(livePrefix, id))
	}
	e.ISR, e.Recovering = members, true
	e.Compared = len(members) > 1 && !p.Unclean()
	e.events |= electedRest
	return o.electEquals(&e, members, top)
}

// ElectStale gives a stranded partition to a live replica, provided that its leader epoch is the one that the operator
// has seen. Its errors wrap ErrUnknownPartition, ErrNotNeeded, ErrAwaited, ErrNoCandidate, ErrUnkept, ErrClosed or the
// context's.
func (a *Agent) ElectStale(ctx context.Context, tp TP, leaderEpoch, id int32, acceptLoss bool) error {
	tried := false
	return a.submit(ctx, func(v *View) (*change, error) {
		p := v.Partition(tp)
		switch {
		case p == nil:
			return nil, ErrUnknownPartition
		case tried && p.LeaderEpoch > leaderEpoch && p.InISR(id): // this request's own election has taken effect
			return nil, nil
		case p.Leader != NoNode || p.LeaderEpoch != leaderEpoch:
			return nil, ErrNotNeeded
		case !v.Stranded(p):
			return nil, ErrAwaited
		case !p.HasReplica(id) || !v.eligible(id):
			return nil, ErrNoCandidate
		}

		if i := slices.IndexFunc(p.Replicas, v.KeepsNothing); i >= 0 && !acceptLoss {
			return nil, keepsNothing(p.Replicas[i], fmt.Sprintf("the records that it has beyond node %d's", id))
		}

		e := v.edit(p)
		e.overrule(id)
		tried = true
		return e.change(), nil
	})[0]
}
