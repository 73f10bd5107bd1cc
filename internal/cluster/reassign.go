package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// ErrNoReassignment rejects the cancel of a partition that is not being reassigned.
var ErrNoReassignment = errors.New("no reassignment is in progress")

// Reassignment asks for other replicas. It replaces one that is under way.
type Reassignment struct {
	TP         TP
	Replicas   []int32 // the preferred leader first; nil cancels
	KeepFactor bool    // reject another number of replicas
}

// Reassigning reports whether a reassignment is under way.
func (p *Partition) Reassigning() bool { return len(p.Origin) > 0 }

// Adds reports whether a reassignment is giving the node a copy.
func (p *Partition) Adds(id int32) bool { return slices.Contains(p.Adding, id) }

// Removed reports whether a partition is known to have its replicas on other nodes. That is not so if its key is
// missing or cannot be decoded.
func (v *View) Removed(node int32, tp TP) bool {
	p := v.Partition(tp)
	return p != nil && !p.HasReplica(node)
}

// Target is the replicas once any reassignment has finished.
func (p *Partition) Target() []int32 { return p.record.target() }

// Factor is the replication factor. A reassignment changes it when it finishes.
func (p *Partition) Factor() int {
	if p.Reassigning() {
		return len(p.Origin)
	}
	return len(p.Replicas)
}

func (r *partRecord) target() []int32 {
	return slices.Clip(r.Replicas[:len(r.Replicas)-len(r.Removing)])
}

// movesSoundly reports whether the lists of a reassignment fit the replicas.
func (r *partRecord) movesSoundly() bool {
	if len(r.Origin) == 0 {
		return len(r.Adding)+len(r.Removing) == 0
	}
	return len(r.Removing) < len(r.Replicas) && slices.Equal(r.Replicas[len(r.target()):], r.Removing) &&
		distinct(r.Origin) && without(r.Origin, r.Replicas) == nil && slices.Equal(without(r.target(), r.Origin), r.Adding)
}

// setReplicas replaces the replicas. Dropping one raises the leader epoch, which voids its acknowledgements: it may be
// added again with an empty log (R6).
func (e *edit) setReplicas(replicas []int32) {
	dropped := without(e.Replicas, replicas)
	e.Replicas = replicas
	e.ISR, e.Damaged = among(replicas, e.ISR), among(replicas, e.Damaged)
	e.LackIDs = among(replicas, e.LackIDs)
	e.Recovering = e.Recovering && len(e.ISR) < len(replicas)
	if len(dropped) == 0 {
		return
	}

	if slices.Contains(dropped, e.Leader) {
		e.Leader = NoNode
		e.LeaderNodeEpoch, e.LeaderLive = 0, 0
	}
	if next := e.candidate(e.ISR, NoNode); next != NoNode && e.v.leaderOf(&e.partRecord) == NoNode {
		e.elect(next)
	} else {
		e.LeaderEpoch++
	}
}

// settle ends a reassignment with these replicas.
func (e *edit) settle(replicas []int32, s settings) {
	e.Origin, e.Missing = nil, nil
	e.Adding, e.Removing = nil, nil
	e.Floor = s.floor(len(replicas))
	e.setReplicas(replicas)
}

// whole reports whether a node serves a copy that has every committed record.
func (e *edit) whole(id int32) bool {
	return e.proven(e.v, id) && e.v.eligible(id) && !e.damaged(id)
}

// suffice reports whether these replicas could commit without the others (R8).
func (e *edit) suffice(replicas []int32, s settings) bool {
	return len(slices.DeleteFunc(slices.Clone(replicas), func(id int32) bool { return !e.whole(id) })) >=
		s.floor(len(replicas))
}

// finish ends a reassignment if the added replicas are in sync and the target suffices. A replica that stays does not
// hold it up otherwise.
func (e *edit) finish(s settings) bool {
	if e.keepsMissing() {
		return false
	}
	target := e.target()
	if len(e.Adding)+len(e.Removing) > 0 && (without(e.Adding, e.ISR) != nil || !e.suffice(target, s)) {
		return false
	}

	e.settle(target, s)
	return true
}

// finish returns the last step of a reassignment, or nil while it has to wait.
func finish(v *View, p *Partition, s settings) *change {
	if e := v.edit(p); e.finish(s) {
		return e.move()
	}
	return nil
}

// move is the change of a reassignment; the members that it takes out of the ISR have not fallen behind.
func (e *edit) move() *change {
	c := e.change()
	c.events &^= shrunk
	c.ops = append(c.ops, e.tombstones()...)
	return c
}

// reassign begins the move to a valid target, and finishes it too if nothing has to be copied. The old replicas stay
// until the end, and so does the floor. It returns nil if that is the partition's target already.
func reassign(v *View, p *Partition, target []int32, s settings) (*change, error) {
	return retarget(v, p, target, s, false)
}

// retarget is reassign for an operator, or for a rebuild.
func retarget(v *View, p *Partition, target []int32, s settings, rebuild bool) (*change, error) {
	if slices.Equal(target, p.Target()) {
		return nil, nil
	}

	e := v.edit(p)
	e.Missing = p.Missing()
	if rebuild {
		// Note the replicas that go only because their nodes are down: see keepsMissing.
		e.Missing = append(e.Missing, slices.DeleteFunc(slices.Clone(p.Target()), v.Live)...)
	}
	if !p.Reassigning() {
		e.Origin = p.Replicas
	}

	// What an earlier target added and this one does not want goes at once, unless commits count on it.
	e.Adding = without(target, e.Origin)
	e.Removing = without(slices.Concat(e.Origin, without(p.ISR, e.Origin)), target)
	e.Missing = among(e.Missing, e.Removing)

	// Old replicas are dropped only if the target has a whole copy, or can get one.
	switch {
	case e.Removing == nil || slices.ContainsFunc(target, e.whole):
	case !slices.ContainsFunc(target, v.Live):
		return nil, fmt.Errorf("%w: all of the nodes %v are down; start one, or choose others", ErrLastCopy, target)
	case len(p.ISR) == 0:
		return nil, fmt.Errorf("%w: every in-sync copy of the partition is lost; run: %s", ErrLastCopy,
			ElectStaleCommand(e.Topic, p.TP.Partition))
	case p.Leader == NoNode && len(among(target, p.ISR)) == 0:
		return nil, fmt.Errorf("%w: the partition has no leader to copy from; start a node of its ISR %v", ErrLastCopy, p.ISR)
	}

	for _, id := range without(target, p.Replicas) {
		e.guards = append(e.guards, vacateKey(id), nodeKey(nodePrefix, id))
	}
	e.setReplicas(slices.Concat(target, e.Removing))
	e.finish(s)
	return e.move(), nil
}

// cancel returns a partition to the replicas that it had, unless commits count on one that was added.
func cancel(v *View, p *Partition, s settings) (*change, error) {
	if !p.Reassigning() {
		return nil, ErrNoReassignment
	}

	e := v.edit(p)
	if without(p.ISR, p.Origin) != nil && !e.suffice(p.Origin, s) {
		return nil, fmt.Errorf("%w: fewer than %d of the old replicas %v are live and in sync; start them, or let the "+
			"reassignment finish", ErrLastCopy, s.floor(len(p.Origin)), p.Origin)
	}
	e.settle(p.Origin, s)
	return e.move(), nil
}

// alter decides a request.
func (y policy) alter(v *View, p *Partition, r *Reassignment) (*change, error) {
	s := y.settingsOf(v, v.TopicByID(p.TP.Topic).settings)
	if r.Replicas == nil {
		return cancel(v, p, s)
	}

	if err := checkReplicas(v, y.members(v), r.Replicas, p.Target()); err != nil {
		return nil, err
	}
	if have := len(p.Target()); r.KeepFactor && len(r.Replicas) != have {
		return nil, fmt.Errorf("%w: the request forbids changing it from %d to %d", ErrFactor, have, len(r.Replicas))
	}
	return reassign(v, p, r.Replicas, s)
}

// alterUnit decides a request, one of all that came together, for the unit of its partition.
func (y policy) alterUnit(v *View, r *Reassignment, all []Reassignment) (*change, error) {
	if err := checkWhole(v, r, all); err != nil {
		return nil, err
	}
	return v.decide(r.TP, func(v *View, p *Partition) (*change, error) { return y.alter(v, p, r) })
}

// Reassign begins or cancels reassignments; the controller finishes them. Each result is nil once the view shows the
// change, or wraps ErrUnknownPartition, ErrAssignment, ErrFactor, ErrNoReassignment, ErrLastCopy, ErrClosed or the
// context's error.
func (a *Agent) Reassign(ctx context.Context, requests []Reassignment) []error {
	steps, requests := make([]step, len(requests)), slices.Clone(requests)
	for i, r := range requests {
		r.Replicas = slices.Clone(r.Replicas)
		requests[i] = r

		var origin []int32 // that a cancel was decided for
		steps[i] = func(v *View) (*change, error) {
			if p := v.Partition(r.TP); p != nil && r.Replicas == nil {
				if p.Reassigning() {
					origin = p.Origin
				} else if slices.Equal(p.Replicas, origin) {
					return nil, nil // this request's cancel has taken effect
				}
			}
			return a.policy.alterUnit(v, &r, requests)
		}
	}
	return a.submit(ctx, steps...)
}
