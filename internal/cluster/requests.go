package cluster

import (
	"context"
	"errors"
	"maps"
	"slices"

	"sekali/internal/protect"
	"sekali/meta"
)

// request is something that the node wants of one key. It is decided anew on every view until step returns no change,
// so a conflict or an unknown outcome needs no handling of its own.
type request struct {
	step     func(*View) (*change, error)
	done     func(error) // may be nil
	from     meta.Rev    // older views decide nothing
	finished bool
}

func (r *request) finish(err error) {
	if r.done != nil {
		r.done(err)
	}
}

func (a *Agent) enqueue(step func(*View) (*change, error), done func(error)) {
	a.add(&request{step: step, done: done})
}

func (a *Agent) add(r *request) {
	a.mu.Lock()
	closed := a.ctx.Err() != nil
	if !closed {
		a.requests = append(a.requests, r)
	}
	a.mu.Unlock()

	if closed {
		r.finish(ErrClosed)
	}
	a.wakeRequests.send()
}

// planRequests finishes the requests that a view satisfies, and returns one change for each key that others wait for.
func (a *Agent) planRequests(*View) []*change {
	a.mu.Lock()
	requests, proposals := slices.Clone(a.requests), slices.Collect(maps.Values(a.proposals))
	a.mu.Unlock()
	v := a.view() // read after the queue: at least as new as the one that each caller had

	var changes []*change
	taken := map[string]bool{}
	add := func(c *change) { // a change of a key that is taken waits for the next view
		if slices.ContainsFunc(c.ops, func(op meta.Op) bool { return taken[op.Key] }) {
			return
		}
		for _, op := range c.ops {
			taken[op.Key] = true
		}
		changes = append(changes, c)
	}

	for _, r := range requests {
		if v.rev < r.from {
			continue
		}
		if c, err := r.step(v); c != nil {
			add(c)
		} else {
			r.finished = true
			r.finish(err)
		}
	}

	var settled []*Proposal
	for _, p := range proposals {
		if c := alterISR(v, p); c != nil {
			add(c)
		} else if p.Rev <= v.rev {
			settled = append(settled, p)
		}
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.requests = slices.DeleteFunc(a.requests, func(r *request) bool { return r.finished })
	for _, p := range settled {
		if a.proposals[p.TP] == p { // a newer proposal may have replaced it meanwhile
			delete(a.proposals, p.TP)
		}
	}
	return changes
}

// ProposeISR asks for a change of an ISR (T4), in place of any that is queued for the partition. It always ends with a
// newer revision of the partition's key: members that cannot be added are left out, and none leaves below the floor.
func (a *Agent) ProposeISR(p Proposal) {
	p.ISR, p.Epochs = slices.Clone(p.ISR), maps.Clone(p.Epochs)
	a.mu.Lock()
	a.proposals[p.TP] = &p
	a.mu.Unlock()
	a.wakeRequests.send()
}

// Resign ends this node's term (T8). done, which may be nil and must not block, gets nil once the view shows that the
// node does not lead under that epoch, or ErrNoCandidate.
func (a *Agent) Resign(tp TP, leaderEpoch int32, why Reason, done func(error)) {
	a.enqueue(func(v *View) (*change, error) {
		if p := v.Partition(tp); p != nil {
			return resign(v, p, a.cfg.ID, leaderEpoch, why)
		}
		return nil, nil
	}, done)
}

// GiveUp must precede the discarding of a copy (T2), and follow its last acknowledgement. done, which may be nil and
// must not block, gets nil once the view shows the node outside the ISR under a higher leader epoch, or without the
// replica. Unless the copy is lost already, it gets ErrLastCopy if no other is known to be whole.
func (a *Agent) GiveUp(tp TP, lost bool, done func(error)) {
	a.mu.Lock()
	a.givingUp++ // holds back the node's first unfence: see Start
	a.mu.Unlock()

	before := int32(-1)
	a.enqueue(func(v *View) (*change, error) {
		p := v.Partition(tp)
		if p == nil || !p.HasReplica(a.cfg.ID) {
			return nil, nil
		}

		if before < 0 {
			before = p.LeaderEpoch
		}
		if p.LeaderEpoch > before && !p.InISR(a.cfg.ID) {
			return nil, nil
		}
		return giveUp(v, p, a.cfg.ID, lost)
	}, func(err error) {
		a.mu.Lock()
		a.givingUp--
		a.mu.Unlock()
		a.wakeMember.send()
		if done != nil {
			done(err)
		}
	})
}

// MarkGone records that a group shard has committed the tombstones of a topic in deletion. seen is a revision that has
// the deletion: a shard can learn of one before the view shows it, and reports only once.
func (a *Agent) MarkGone(topic [16]byte, shard int32, seen meta.Rev) {
	a.add(&request{from: seen, step: func(v *View) (*change, error) { return markGone(v, topic, shard), nil }})
}

// Elect gives partitions to their preferred leaders; with unclean, it gives those without a leader to any live replica.
// Each result is nil, ErrUnknownPartition, ErrNotNeeded, ErrNoCandidate, ErrClosed, a *protect.Error or the context's
// error.
func (a *Agent) Elect(ctx context.Context, tps []TP, unclean bool) []error {
	decide := func(v *View, tp TP) (*change, error) {
		if p := v.Partition(tp); p != nil && unclean { // it can lose records, so it covers no partition unasked
			c, err := a.positions.force(v, p)
			return v.unlessProtected(v.TopicByID(tp.Topic), c, err)
		}
		return v.decide(tp, prefer)
	}

	// A step runs again on each view. It remembers what it saw, to recognise the outcome of its own election as success.
	steps := make([]step, len(tps))
	for i, tp := range tps {
		tried := false
		members, recovering := 0, true
		steps[i] = func(v *View) (*change, error) {
			if p := v.Partition(tp); p != nil && unclean {
				if p.Recovering && (len(p.ISR) < members || !recovering) && v.Compares(p) {
					return nil, nil // the controller compares the members that dropAbsent has left
				}
				members, recovering = len(p.ISR), p.Recovering
			}

			c, err := decide(v, tp)
			if tried && errors.Is(err, ErrNotNeeded) {
				return nil, nil
			}
			tried = true
			return c, err
		}
	}
	return a.submit(ctx, steps...)
}

// unlessProtected rejects an unclean election in a protected topic. Any other holds only while the topic's settings
// stay as they are. One that is not needed keeps its own error.
func (v *View) unlessProtected(t *Topic, election *change, err error) (*change, error) {
	switch {
	case t.protected && !errors.Is(err, ErrNotNeeded):
		return nil, protect.Election(t.Name)
	case election != nil:
		election.conds = append(election.conds, v.unchanged(configPrefix+t.Name))
	}
	return election, err
}
