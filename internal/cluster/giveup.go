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
// ErrClosed or the context's.
func (a *Agent) GiveUpNode(ctx context.Context, id int32) error {
	return a.submit(ctx, func(v *View) (*change, error) { return a.policy.markLost(v, id) })[0]
}

// markLost returns the change that gives a node up, nil if none is needed, or why the node cannot be given up.
func (y policy) markLost(v *View, id int32) (*change, error) {
	if err := v.roster(y.nodes).Check(id); err != nil {
		return nil, err
	}
	if v.Live(id) {
		return nil, fmt.Errorf("%w: nothing waits for node %d", ErrLive, id)
	}

	if v.GivenUp(id) || v.Node(id) == nil {
		return nil, nil
	}
	return v.mark(lostPrefix, id), nil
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
// has seen. Its errors wrap ErrUnknownPartition, ErrNotNeeded, ErrAwaited, ErrNoCandidate, ErrClosed or the context's.
func (a *Agent) ElectStale(ctx context.Context, tp TP, leaderEpoch, id int32) error {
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

		e := v.edit(p)
		e.overrule(id)
		tried = true
		return e.change(), nil
	})[0]
}
