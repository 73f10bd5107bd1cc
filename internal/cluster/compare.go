package cluster

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"sekali/internal/cluster/peer"
)

// stragglerWait is how long a comparison of two copies waits for the positions of further live members.
const stragglerWait = time.Second

// positions holds what replicas have reported of partitions without a leader. Every node gets the reports, so any
// can take over as the controller.
type positions struct {
	mu    sync.Mutex
	polls map[TP]*poll
	down  downSince
	// missing has the nodes of Config.Missing that have not been heard since. The view still shows them live at first.
	missing downSince
}

// poll is the reports for one revision of a partition's key.
type poll struct {
	rev     int64
	latest  time.Duration // when a member was last added
	members map[int32]peer.Position
}

// Positions takes the reports of a node, this one too.
func (a *Agent) Positions(from int32, reports []peer.Position) {
	a.positions.add(a.now(), from, reports)
	a.wakeController.send()
}

func (ps *positions) add(now time.Duration, from int32, reports []peer.Position) {
	ps.mu.Lock()
	defer ps.mu.Unlock()

	if ps.polls == nil {
		ps.polls = map[TP]*poll{}
	}

	for _, r := range reports {
		o := ps.polls[r.TP]
		if o == nil || o.rev < r.Rev {
			o = &poll{rev: r.Rev, members: map[int32]peer.Position{}}
			ps.polls[r.TP] = o
		}

		// A node's first report for a revision stands, unless the node has restarted or has opened its log since.
		known := o.members[from]
		opened := known.NodeEpoch == r.NodeEpoch && known.Closed && !r.Closed
		if o.rev == r.Rev && (known.NodeEpoch < r.NodeEpoch || opened) {
			o.members[from] = r
			o.latest = now
		}
	}
}

// observe notes who is down, and forgets the reports that a view has outdated.
func (ps *positions) observe(v *View, now time.Duration) {
	ps.mu.Lock()
	defer ps.mu.Unlock()

	ps.down = ps.down.next(v, ps.missing, now)
	maps.DeleteFunc(ps.polls, func(tp TP, o *poll) bool {
		p := v.Partition(tp)
		return o.rev <= int64(v.rev) && (p == nil || int64(p.Rev) > o.rev)
	})
}

// elections returns those that the reports so far decide. A topic that allows unclean elections waits for further
// members no longer than patience.
func (ps *positions) elections(v *View, y policy, now, patience time.Duration) (changes []*change) {
	ps.mu.Lock()
	defer ps.mu.Unlock()

	for tp, o := range ps.polls {
		p := v.Partition(tp)
		if p == nil || !v.Compares(p) {
			continue
		}

		// Shortly after the latest report, decide only if no live member's report is still missing.
		if ids := o.reporters(v, p); now-o.latest < stragglerWait {
			if !slices.ContainsFunc(without(p.ISR, ids), v.Live) {
				changes = append(changes, o.elect(v, p, ids, false))
			}
			continue
		}

		t := v.TopicByID(tp.Topic)
		unclean := y.settingsOf(v, t.settings).unclean == "true" && !t.Internal && now-o.latest >= patience
		changes = append(changes, v.bySetting(t, o.conclude(v, p, ps.down.overdue(v, p, now), unclean)))
	}

	return slices.DeleteFunc(changes, func(c *change) bool { return c == nil })
}

// force is the unclean election that an operator asks for. An unproven ISR member comes before any other replica.
func (ps *positions) force(v *View, p *Partition) (*change, error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()

	if o := ps.polls[p.TP]; o != nil && v.Compares(p) {
		if c := o.conclude(v, p, nil, true); c != nil {
			return c, nil
		}
	}

	return force(v, p)
}

// current reports whether a member's report is of its present start and of the present key.
func (o *poll) current(v *View, p *Partition, id int32) bool {
	n := v.Node(id)
	return o.rev == int64(p.Rev) && n != nil && o.members[id].NodeEpoch == n.Epoch
}

// reporters returns the members whose copies can be compared.
func (o *poll) reporters(v *View, p *Partition) []int32 { return o.open(v, p, p.ISR) }

// open returns those of some replicas that have reported an open log.
func (o *poll) open(v *View, p *Partition, ids []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool {
		return !o.current(v, p, id) || o.members[id].Closed
	})
}

// conclude decides without waiting for anybody. It tries a clean election, then one without the overdue nodes, and
// then one among the eligible nodes alone, since the best copy's node may be gone again. Only the last can be unclean.
func (o *poll) conclude(v *View, p *Partition, overdue []int32, unclean bool) *change {
	ids := o.reporters(v, p)
	if c := o.elect(v, p, ids, false); c != nil {
		return c
	}
	if c := o.electRest(v, p, overdue); c != nil {
		return c
	}

	ids = slices.DeleteFunc(ids, func(id int32) bool { return !v.eligible(id) })
	if unclean && !o.conclusive(v, p, ids) {
		if c := o.dropAbsent(v, p, len(ids)); c != nil {
			return c
		}
		if len(ids) == 0 {
			return o.electClosed(v, p)
		}
	}
	return o.elect(v, p, ids, unclean)
}

// dropAbsent begins an unclean election by giving up the nodes for which a closed log waits; or returns nil. That log
// may hold more than the open ones, and is compared with them once it has opened.
func (o *poll) dropAbsent(v *View, p *Partition, open int) *change {
	present := slices.DeleteFunc(slices.Clone(p.ISR), func(id int32) bool {
		return !o.current(v, p, id) || !v.eligible(id)
	})
	tooFew := len(present) <= max(open, 1)
	noneToDrop := len(present) == len(p.ISR) && len(p.outsiders()) == 0
	if tooFew || noneToDrop {
		return nil
	}

	e := v.edit(p)
	e.ISR, e.Recovering = present, true
	e.events |= electedUnclean
	return e.change()
}

// conclusive reports whether the best of some copies has the committed records. Every member had them all, so two
// copies make up for one bad disk (R15), unless both are suspect (R21). One is enough if its receipt vouches for it.
func (o *poll) conclusive(v *View, p *Partition, ids []int32) bool {
	if o.credible(v, p, ids) {
		return len(ids) >= min(2, len(p.ISR)) || o.receipted(v, ids[0])
	}

	// Suspect copies are enough only if nobody is left to ask: all members and all outsiders have reported.
	outsiders := p.outsiders()
	return len(ids) == len(p.ISR) && len(o.open(v, p, outsiders)) == len(outsiders)
}

// credible reports whether any of these copies is not suspect.
func (o *poll) credible(v *View, p *Partition, ids []int32) bool {
	return slices.ContainsFunc(ids, func(id int32) bool {
		return !v.Suspect(p, id, o.members[id].Shortened) || o.receipted(v, id)
	})
}

// receipted reports whether a copy has all that it has acknowledged, by receipts that its node has kept since the copy
// was last proven. They do not depend on the disk, so whatever a recovery has cut was not committed. They say nothing
// about damage, or about a truncated tail that has come back.
func (o *poll) receipted(v *View, id int32) bool {
	at, n := o.members[id], v.Node(id).record
	return at.MeetsReceipt && n.Boot != "" && !n.Rebooted && !at.Faulty && !at.Surplus
}

// elect proves the copies that hold the most, and elects one of them; or returns nil. Reports that are not conclusive
// decide only an unclean election.
func (o *poll) elect(v *View, p *Partition, ids []int32, unclean bool) *change {
	clean := o.conclusive(v, p, ids)
	mayDecide := clean || unclean
	if len(ids) == 0 || !mayDecide {
		return nil
	}

	e := v.edit(p)
	if !clean {
		e.ISR, e.Recovering = ids, true
		e.events |= electedUnclean
	}

	// If all of these copies are suspect, a replica outside the ISR that is ahead of them leads. An unclean election
	// passes it over if its node is not eligible.
	top := o.top(ids)
	if id := o.ahead(v, p, o.members[top]); id != NoNode && !o.credible(v, p, ids) {
		if !unclean || v.eligible(id) {
			return o.electOutsider(&e, id, o.members[top], unclean)
		}
		e.Recovering = true
		e.events |= electedUnclean
	}

	return o.electEquals(&e, ids, top)
}

func (o *poll) order(a, b int32) int { return comparePositions(o.members[a], o.members[b]) }

// electEquals proves those of ids that hold as much as top, and elects one of them; or returns nil.
func (o *poll) electEquals(e *edit, ids []int32, top int32) *change {
	best := slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return o.order(id, top) != 0 })
	e.prove(e.v, best...)

	winner := e.candidate(best, NoNode)
	if winner == NoNode {
		return nil
	}
	return o.appoint(e, winner)
}

// appoint elects the winner of a comparison, and stores its history.
func (o *poll) appoint(e *edit, winner int32) *change {
	e.elect(winner)
	at := o.members[winner]
	e.History = History{Epoch: e.LeaderEpoch, Start: at.Start, From: max(at.High-1, at.Start), Epochs: at.Epochs}
	return e.change()
}

// top returns the best member, or the next if the best is ahead of it only by the epoch of its last batch, which no
// checksum covers. If that epoch is right, the two differ in this batch, so it is not committed and either may lead. If
// one epoch is wrong, the lower does no harm, whereas a higher one would tell consumers that the log was truncated.
func (o *poll) top(ids []int32) int32 {
	top := slices.MaxFunc(ids, o.order)
	if len(ids) < 2 {
		return top
	}

	second := slices.MaxFunc(except(ids, top), o.order)
	t, s := o.members[top], o.members[second]
	if s.End >= t.End && s.LastEpoch >= max(t.Vouched, 0) && s.LastEpoch < t.LastEpoch {
		return second
	}
	return top
}

// electClosed is the unclean election of a member that waits for the others before it opens its log; or nil.
func (o *poll) electClosed(v *View, p *Partition) *change {
	for _, id := range p.ISR {
		if o.current(v, p, id) && v.eligible(id) {
			e := v.edit(p)
			e.ISR, e.Recovering = []int32{id}, true
			e.events |= electedUnclean
			e.elect(id)
			return e.change()
		}
	}
	return nil
}

// comparePositions is positive if a should lead rather than b. Among equals, that is the copy which brings back neither
// a tail that was cut nor records that were deleted.
func comparePositions(a, b peer.Position) int {
	return cmp.Or(compareEnds(a, b), one(b.Surplus)-one(a.Surplus), cmp.Compare(a.Start, b.Start))
}

// compareEnds is positive if a may have committed records that b lacks.
func compareEnds(a, b peer.Position) int {
	if max(a.LastEpoch, b.LastEpoch) < 0 && a.Surplus && b.Surplus && min(len(a.Epochs), len(b.Epochs)) > 0 {
		// Both end before the stored history begins, so only their whole logs can be compared.
		x, y := a.Epochs[len(a.Epochs)-1], b.Epochs[len(b.Epochs)-1]
		return cmp.Or(cmp.Compare(a.End, b.End), cmp.Compare(x.Epoch, y.Epoch), cmp.Compare(x.End, y.End))
	}

	if a.LastEpoch != b.LastEpoch && min(a.LastEpoch, b.LastEpoch) >= 0 {
		return cmp.Compare(a.LastEpoch, b.LastEpoch)
	}
	return cmp.Compare(a.End, b.End)
}
