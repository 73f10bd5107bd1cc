package cluster

import (
	"slices"

	"sekali/internal/cluster/peer"
)

// A node cannot know what its disk has forgotten. So an ISR member's copy is unproven after a start, and is not elected
// until it has caught up with a leader or won a comparison with another member (R15). A proof is the node's Lineage in
// the partition's key; a registration thus voids all proofs of a node without a write for each partition.

// History is the log with which a leader began its epoch. A copy's batches of earlier epochs that it does not cover
// are not committed, whatever their epoch or offset (R16).
type History struct {
	Epoch int32 `json:"epoch"`
	Start int64 `json:"start,omitzero"`
	// Epochs begins at the last batch that the leader knew to be committed, which holds the offset From.
	Epochs []peer.EpochEnd `json:"epochs,omitempty"`
	From   int64           `json:"from,omitzero"`
}

// Verifies reports whether the feature level asks for proofs.
func (v *View) Verifies() bool { return v.Level() >= LevelVerified }

// History is the latest one that was stored, or zero.
func (p *Partition) History() History { return p.record.History }

// HasProof reports whether the key holds a proof for the node of that Lineage.
func (p *Partition) HasProof(lineage int64) bool { return slices.Contains(p.record.Proofs, lineage) }

// Proven reports whether a node is in the ISR with a copy that may be elected without a comparison.
func (v *View) Proven(p *Partition, id int32) bool { return p.record.proven(v, id) }

// Unproven returns the live ISR members whose copies are not proven.
func (v *View) Unproven(p *Partition) (ids []int32) {
	for _, id := range p.ISR {
		if v.Live(id) && !v.Proven(p, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// lacksProof reports whether any ISR has an unproven copy of a node.
func (v *View) lacksProof(id int32) bool {
	for p := range v.Partitions() {
		if p.InISR(id) && !v.Proven(p, id) {
			return true
		}
	}
	return false
}

// Suspect reports whether there is a reason to think that a member's copy has lost its tail: it is torn, was cut or
// misses its receipt, or its node has lost the receipts. One cause can do that to several copies, so suspect ones show
// where the committed records end only if all replicas take part (R21).
func (v *View) Suspect(p *Partition, id int32, shortened bool) bool {
	n := v.Node(id)
	rebooted := n != nil && n.record.Rebooted
	return !v.Proven(p, id) && (shortened || rebooted)
}

// Spared reports whether a partition has an undamaged ISR member beside a node, from which that can be healed.
func (v *View) Spared(node int32, tp TP) bool {
	p := v.Partition(tp)
	return p != nil && v.Verifies() && without(except(p.ISR, node), p.Damaged) != nil
}

// Shares reports whether a partition has an ISR member beside a node, which can tell it a torn batch from damage.
func (v *View) Shares(node int32, tp TP) bool {
	p := v.Partition(tp)
	return p != nil && v.Verifies() && len(except(p.ISR, node)) > 0
}

// Compares reports whether a partition gets its next leader by a comparison of copies.
func (v *View) Compares(p *Partition) bool {
	return p.Leader == NoNode && v.Verifies() && len(p.ISR) > 0 && !p.record.alone() &&
		!slices.ContainsFunc(p.ISR, func(id int32) bool { return v.eligible(id) && v.Proven(p, id) })
}

// Awaited returns the replicas that are down, and not given up, while the live ISR members have not been enough for a
// comparison.
func (v *View) Awaited(p *Partition) []int32 {
	if !v.Compares(p) || !slices.ContainsFunc(p.ISR, v.Live) {
		return nil
	}

	for _, ids := range [][]int32{p.ISR, p.outsiders()} {
		ids = slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return v.Live(id) || v.GivenUp(id) })
		if len(ids) > 0 {
			return ids
		}
	}
	return nil
}

func (v *View) down(id int32) bool { return !v.Live(id) }

// alone reports whether the user has chosen to rely on the one ISR member, by the floor or by an unclean election.
func (r *partRecord) alone() bool {
	return len(r.ISR) == 1 && (r.Floor == 1 || r.unclean() || len(r.Replicas) == 1)
}

// proven needs no stored proof of a member that is alone, nor of a leader that was elected below the feature level.
func (r *partRecord) proven(v *View, id int32) bool {
	if member := slices.Contains(r.ISR, id); !member || !v.Verifies() || r.alone() {
		return member
	}

	n := v.Node(id)
	if n == nil {
		return false
	}
	leads := r.Leader == id && r.LeaderNodeEpoch == n.Epoch
	return slices.Contains(r.Proofs, n.Lineage) || leads
}

// prove stores proofs for these nodes, and drops those of earlier starts and of nodes outside the ISR.
func (r *partRecord) prove(v *View, ids ...int32) {
	if !v.Verifies() {
		return
	}

	proofs := make([]int64, 0, len(r.ISR))
	for _, id := range r.ISR {
		if n := v.Node(id); n != nil && (slices.Contains(ids, id) || slices.Contains(r.Proofs, n.Lineage)) {
			proofs = append(proofs, n.Lineage)
		}
	}
	r.Proofs = proofs
}

// grant stores the history and the proofs of a leader's proposal.
func (e *edit) grant(proposal *Proposal) {
	if !e.v.Verifies() {
		return
	}

	e.History = proposal.History
	for _, id := range e.ISR {
		n := e.v.Node(id)
		if n == nil {
			continue
		}
		leads := id == e.Leader && n.Epoch == e.LeaderNodeEpoch
		if n.Epoch == proposal.Epochs[id] || leads {
			e.prove(e.v, id)
		}
	}
}

// withdraw ends the term of a node, if it has one, and raises the leader epoch, which voids its acknowledgements.
func (e *edit) withdraw(id int32) {
	if e.Leader == id {
		e.Leader = NoNode
		e.LeaderNodeEpoch, e.LeaderLive = 0, 0
	}
	if next := e.candidate(e.ISR, id); next != NoNode && e.v.leaderOf(&e.partRecord) == NoNode {
		e.elect(next)
	} else {
		e.LeaderEpoch++
	}
}

// disprove voids the proof of a registered node.
func disprove(v *View, p *Partition, id int32) *change {
	e := v.edit(p)
	e.Proofs = slices.DeleteFunc(slices.Clone(e.Proofs), func(proof int64) bool { return proof == v.Node(id).Lineage })
	e.withdraw(id)
	return e.change()
}

// Disprove voids this node's proof of a copy that has become shorter while the node ran. The copy must have no role
// until done is called. done must not block, and gets nil once the view shows the change.
func (a *Agent) Disprove(tp TP, done func(error)) {
	id, before := a.cfg.ID, int32(-1)
	a.enqueue(func(v *View) (*change, error) {
		p, n := v.Partition(tp), v.Node(id)
		if p == nil || n == nil || !p.HasReplica(id) {
			return nil, nil
		}

		// The request is done once the epoch has risen above the one that it first saw, and no stored proof is left.
		if before < 0 {
			before = p.LeaderEpoch
		}
		if p.LeaderEpoch > before && (p.record.alone() || !v.Proven(p, id)) {
			return nil, nil
		}
		return disprove(v, p, id), nil
	}, done)
}

// depose takes a leader that lacks committed records out of the ISR. Only a proven member is believed: an unproven one
// may be the one whose files are wrong.
func depose(v *View, p *Partition, witness, leaderEpoch int32) (*change, error) {
	if p == nil || p.Leader == NoNode || p.LeaderEpoch != leaderEpoch || !v.Verifies() || !v.Proven(p, witness) {
		return nil, nil
	}
	return giveUp(v, p, p.Leader, true)
}

// Depose reports that the leader of an epoch lacks records that are committed on this node.
func (a *Agent) Depose(tp TP, leaderEpoch int32) {
	a.enqueue(func(v *View) (*change, error) { return depose(v, v.Partition(tp), a.cfg.ID, leaderEpoch) }, nil)
}
