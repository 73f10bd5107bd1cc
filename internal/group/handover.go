package group

import "github.com/twmb/franz-go/pkg/kerr"

// Some clients send a transaction's offsets without a generation, so nothing says which member commits. After a
// rebalance, a partition's former and present owner may both hold the same records. This file lets one of them commit.
//
// For example, A reads the offsets 0 to 9 and pauses. B gets the partition, and reads 0 to 19. If B commits 20 first,
// A's 10 is rejected. If A commits 10 first, B's 20 is rejected, and B reads again from 10.
//
// A producer is not tied to a member by its host or client id, since proxies and defaults make both meaningless.

// handover is what a group remembers of the commits without a generation in one partition. It is not stored.
type handover struct {
	pid    int64 // of the last commit that was accepted
	offset int64 // the last one that such a transaction has committed, or -1
	passed int   // how many silent members had left by then; see workers

	owner      string // the member that had the partition then
	generation int32  // the group's generation or epoch then

	contested bool // since the last rebalance, no producer was rejected: one may still hold old records
	rejected  bool // a producer was rejected since the last commit that was accepted
}

// losesHandover reports whether a commit without a generation may repeat the work of another producer. Otherwise it
// notes the commit as the last one in its partitions.
func (g *group) losesHandover(in *CommitIn, codes []*kerr.Error) bool {
	// A worker may send the offsets of idle partitions along with one in which it has worked.
	advances := false
	for i, tp := range in.TPs {
		advances = advances || codes[i] == nil && in.Offsets[i].Offset > g.bookedUpTo(tpKey{tp.Topic, tp.Partition})
	}

	lost := -1
	for i, tp := range in.TPs {
		if codes[i] == nil && g.losesPartition(in, tp, in.Offsets[i].Offset, advances) {
			lost = i
		}
	}
	if lost >= 0 {
		g.offsets.workers.note(in, g.ownerOf(in.TPs[lost], ""), true, g.s.wall())
		return true
	}

	for i, tp := range in.TPs {
		if codes[i] == nil {
			g.noteWinner(in, tp)
		}
	}
	return false
}

// losesPartition judges one offset of such a commit, and notes a rejection.
func (g *group) losesPartition(in *CommitIn, tp TP, offset int64, advances bool) bool {
	k := tpKey{tp.Topic, tp.Partition}
	h, known := g.offsets.handovers[k]
	if !known || h.pid == in.PID { // a producer may also go back behind its own commits
		return false
	}

	owner, booked := g.ownerOf(tp, h.owner), g.bookedUpTo(k)
	moved := owner != "" && owner != h.owner
	comesSecond := !moved && (h.contested || h.generation != g.generation())

	// The first producer after a rebalance need not be one of the last two owners.
	stale := g.offsets.workers.mayHoldOld(in, owner, h.passed, g.s.wall())

	// Where the partition has changed hands, a producer that comes back after its rejection has read again.
	repeats := offset < booked || offset == booked && !advances
	if h.rejected && owner != h.owner {
		repeats = false
	}

	// The other's transaction may yet commit, and clients without a generation do not wait for that before they read.
	_, undecided := g.offsets.staged[h.pid][k]

	if !comesSecond && !stale && !repeats && !undecided {
		return false
	}
	h.generation, h.contested, h.rejected = g.generation(), false, true
	g.offsets.handovers[k] = h
	return true
}

// noteWinner makes a producer the last one in a partition, if a member has ever had that partition.
func (g *group) noteWinner(in *CommitIn, tp TP) {
	k := tpKey{tp.Topic, tp.Partition}
	h, known := g.offsets.handovers[k]
	if !known {
		h.offset = -1
	}

	if g.noteOwner(&h, tp); h.owner == "" {
		return
	}
	h.pid, h.rejected = in.PID, false
	g.offsets.workers.note(in, h.owner, false, g.s.wall())

	if g.offsets.handovers == nil {
		g.offsets.handovers = map[tpKey]handover{}
	}
	g.offsets.handovers[k] = h
}

// noteBooked is called when a transaction's offset takes effect. If the partition has moved since the offset was
// sent, its new owner may have read from the offset before, and so comes second.
func (g *group) noteBooked(k tpKey, offset int64) {
	if h, known := g.offsets.handovers[k]; known {
		h.offset, h.passed = offset, g.offsets.workers.silent
		g.noteOwner(&h, TP{Topic: k.topic, Partition: k.partition})
		g.offsets.handovers[k] = h
	}
}

// noteOwner brings the owner and the generation of h up to date.
func (g *group) noteOwner(h *handover, tp TP) {
	if owner := g.ownerOf(tp, h.owner); owner != "" && owner != h.owner {
		h.owner, h.contested = owner, true
	}
	if generation := g.generation(); generation != h.generation {
		h.generation, h.contested = generation, true
	}
}

// bookedUpTo returns the offset below which transactions have processed a partition, or -1 if that is not known. A
// reset lowers it. A commit outside a transaction does not raise it, since auto-commit runs ahead of the work.
func (g *group) bookedUpTo(k tpKey) int64 {
	h, known := g.offsets.handovers[k]
	live, committed := g.offsets.live[k]
	if !known || !committed {
		return -1
	}
	return min(h.offset, live.offset)
}

// generation returns a number that changes with each rebalance.
func (g *group) generation() int32 {
	if g.consumer != nil {
		return g.consumer.state.epoch
	}
	return g.classic.generation
}
