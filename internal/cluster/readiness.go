package cluster

import "slices"

// OutOfSync counts this node's replicas that speak against stopping another node: those that are outside their ISR or
// unproven. A replica that only waits for another node does not count. That node is unready itself, which holds back
// evictions, and one offline partition must not make every node unready.
func (a *Agent) OutOfSync(v *View) (count int) {
	self := a.cfg.ID
	for p := range v.Partitions() {
		if len(p.ISR) == 0 || !p.HasReplica(self) || v.Proven(p, self) || p.Adds(self) {
			continue
		}
		if p.Leader != NoNode || !a.positions.waitsForOthers(v, p, self) {
			count++
		}
	}
	return count
}

// waitsForOthers reports whether another node keeps a partition without a leader offline. It is false while the
// election is imminent, since the replica may have to catch up after it.
func (ps *positions) waitsForOthers(v *View, p *Partition, self int32) bool {
	if slices.ContainsFunc(p.Replicas, v.down) {
		return true
	}
	if ahead := p.Ahead(); ahead != NoNode {
		return ahead != self
	}

	ps.mu.Lock()
	defer ps.mu.Unlock()
	o := ps.polls[p.TP]
	if o == nil || !o.current(v, p, self) {
		return false
	}

	compared := slices.Concat(p.ISR, p.outsiders())
	closed := without(compared, o.open(v, p, compared))
	if len(closed) == len(compared) { // one unready node is enough
		return closed[0] != self
	}
	return len(closed) > 0 && !slices.Contains(closed, self)
}
