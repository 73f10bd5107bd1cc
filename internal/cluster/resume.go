package cluster

import (
	"cmp"
	"slices"
	"time"
)

// Suspect copies wait for all other replicas, in case several disks have ignored the same flushes (R21). That helps
// only if the others return, and against one bad disk two ISR members are enough (R15). So the wait has an end. A
// replica that returns later with more keeps those records and reports them (R24).

// ResumeSetting limits that wait.
const ResumeSetting = "sekali.cluster.resume.after.ms"

// ResumeAfter is how long two ISR members of a partition wait for a replica that is down; 0: until it is given up. The
// most careful setting of the replicas' nodes applies. A registration of 0.3.0 or earlier has no such setting.
func (v *View) ResumeAfter(p *Partition) (wait time.Duration) {
	if len(slices.DeleteFunc(slices.Clone(p.ISR), v.down)) < 2 {
		return 0
	}

	for _, id := range p.Replicas {
		n := v.Node(id)
		if n == nil || v.GivenUp(id) {
			continue
		}
		hasSetting := n.record.GivesUp == n.Incarnation
		if (hasSetting && n.record.ResumeMs <= 0) || v.Forked(id) {
			return 0
		}
		wait = max(wait, time.Duration(n.record.ResumeMs)*time.Millisecond)
	}
	return wait
}

// Forked reports whether a node that is down has shown another history of the metadata.
func (v *View) Forked(id int32) bool { return v.marked(forkedPrefix, id) }

// markForked stores that nodes have come back with another history of the metadata. Such a node exits and so seems
// down, but it proves that a majority has forgotten committed writes, and it may have their only copy.
func (a *Agent) markForked(v *View) (changes []*change) {
	if a.cfg.MetaDiffering == nil {
		return nil
	}
	for _, id := range a.cfg.MetaDiffering() {
		if n := v.Node(id); n != nil && !n.Live && !v.Forked(id) {
			changes = append(changes, v.mark(forkedPrefix, id))
		}
	}
	return changes
}

// downSince is since when this process has seen each node down.
type downSince map[int32]time.Duration

// next dates a node that is newly down from now, or from when it went missing, so that nobody is awaited twice.
func (d downSince) next(v *View, missing downSince, now time.Duration) downSince {
	next := downSince{}
	for _, n := range v.nodes {
		if !n.Live {
			next[n.ID] = cmp.Or(d[n.ID], missing[n.ID], now)
		}
	}
	return next
}

// heard begins the wait anew for a node that was missing at the start, and is now starting too.
func (ps *positions) heard(id int32) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if _, was := ps.missing[id]; was {
		delete(ps.missing, id)
		delete(ps.down, id)
	}
}

// overdue returns the replicas of a partition that are down, not given up, and have been awaited for long enough.
func (d downSince) overdue(v *View, p *Partition, now time.Duration) (ids []int32) {
	wait := v.ResumeAfter(p)
	for _, id := range p.Replicas {
		if since, seen := d[id]; seen && wait > 0 && now-since >= wait && !v.Live(id) && !v.GivenUp(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// showsLoss reports whether there is evidence that the members lack committed records: all miss their receipts, or an
// overdue node has shown more before it went down. Only an operator accepts such a loss.
func (o *poll) showsLoss(v *View, p *Partition, members, overdue []int32) bool {
	end := o.members[o.top(members)].End
	return !slices.ContainsFunc(members, func(id int32) bool { return o.members[id].MeetsReceipt }) ||
		slices.ContainsFunc(overdue, func(id int32) bool {
			if id == p.Ahead() {
				return true
			}
			return o.current(v, p, id) && o.members[id].High > end
		})
}

// Overdue reports whether two ISR members of a partition may go on without all of these nodes.
func (a *Agent) Overdue(p *Partition, ids []int32) bool {
	a.positions.mu.Lock()
	defer a.positions.mu.Unlock()
	return without(ids, a.positions.down.overdue(a.view(), p, a.now())) == nil
}

// Absence is a node that may hold committed records, and that others went on without when their wait was over.
type Absence struct {
	Node       int32
	Partitions int // how many of those that this node has in sync
}

// WentOnWithout returns the nodes that this node's start or its partitions have stopped waiting for, and that are
// neither back nor given up.
func (a *Agent) WentOnWithout(v *View) (all []Absence) {
	for _, n := range v.nodes {
		if n.Live || v.GivenUp(n.ID) {
			continue
		}

		absent := Absence{Node: n.ID}
		for p := range v.Partitions() {
			leftOut := p.HasReplica(n.ID) && p.MayHoldOverridden(n.ID)
			if leftOut && !p.Unclean() && p.InISR(a.cfg.ID) {
				absent.Partitions++
			}
		}
		if absent.Partitions > 0 || a.positions.missedAtStart(n.ID) {
			all = append(all, absent)
		}
	}
	return all
}

func (ps *positions) missedAtStart(id int32) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	_, missed := ps.missing[id]
	return missed
}
