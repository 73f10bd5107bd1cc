package group

import "github.com/twmb/franz-go/pkg/kerr"

// Some clients send a transaction's offsets without a generation, so nothing says which member commits. After a
// rebalance, a partition's former and present owner may both hold the same records. This file lets one of them commit.
//
// For example, A reads the offsets 0 to 9 and pauses. B gets the partition, and reads 0 to 19. If B commits 20 first,
// A's 10 is rejected. If A comes first, it is rejected if it was the partition's last producer. Otherwise A's 10
// counts, B's 20 is rejected, and B reads again from 10.
//
// A producer is not tied to a member by its host or client id, since proxies and defaults make both meaningless.

// handover is what a group remembers of the commits without a generation in one partition. It is not stored.
type handover struct {
	pid    int64 // of the last commit that was accepted, or -1
	offset int64 // the last one that such a transaction has committed, or -1
	passed int   // how many silent members had left by then; see workers

	owner      string // the member that had the partition then
	generation int32  // the group's generation or epoch then

	// The first commit of a generation may be for records that its worker has read before the rebalance, in spite of the
	// drain. That worker then reads them again, so its next commit must go beyond them.
	bookedIn int32 // the generation in which offset was committed
	overlap  int64 // how many records below offset are in such doubt

	contested bool // since the last rebalance, no producer was rejected: one may still hold old records
	rejected  bool // a producer was rejected since the last commit that was accepted
}

// losesHandover reports whether a commit without a generation may repeat the work of another producer. Otherwise it
// notes the commit as the last one in its partitions.
func (g *group) losesHandover(in *CommitIn, codes []*kerr.Error) bool {
	g.offsets.workers.drain.busyAt = g.s.now()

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
	h, known := g.handoverOf(k)
	booked := g.bookedUpTo(k)
	repeats := offset < booked || offset == booked && !advances

	owner := g.ownerOf(tp, h.owner)
	moved := owner != "" && owner != h.owner
	if !known && !moved {
		return false
	}

	// The first producer after a rebalance need not be one of the last two owners.
	stale := h.pid >= 0 && g.offsets.workers.mayHoldOld(in, owner, h.passed, g.s.wall())

	// The last producer may go on, and may go back behind its own commits, unless a rebalance has come in between.
	if h.pid == in.PID {
		last, sameRun := g.offsets.workers.find(in)

		// A late worker reads its batch again. The batch itself counts, or long batches might never be committed.
		readAgain := last.late && h.bookedIn == g.generation()

		lost := sameRun && (moved && stale || readAgain) || repeats && offset > booked-h.overlap
		if lost {
			h.overlap = 0
			g.keepHandover(k, h)
		}
		return lost
	}

	comesSecond := !moved && (h.contested || h.generation != g.generation())

	// Where the partition has changed hands, a producer that comes back after its rejection has read again.
	if h.rejected && owner != h.owner {
		repeats = false
	}

	// The other's transaction may yet commit, and clients without a generation do not wait for that before they read.
	undecided := g.offsets.stagedByOther(in.PID, k)

	if !comesSecond && !stale && !repeats && !undecided {
		return false
	}
	h.generation, h.contested, h.rejected = g.generation(), false, true
	g.keepHandover(k, h)
	return true
}

// stagedByOther reports whether another producer's open transaction has an offset for k.
func (t *offsetTable) stagedByOther(pid int64, k tpKey) bool {
	for other, keys := range t.staged {
		if _, ok := keys[k]; ok && other != pid {
			return true
		}
	}
	return false
}

// handoverOf returns what is known of a partition, and whether this coordinator has seen a commit without a generation
// in it. An offset that it has inherited may be the work of any producer.
func (g *group) handoverOf(k tpKey) (h handover, known bool) {
	if h, known = g.offsets.handovers[k]; known {
		return h, true
	}

	h = handover{pid: -1, offset: -1}
	if live, ok := g.offsets.live[k]; ok && live.timeMs < g.s.loadedMs {
		h.offset = live.offset
	}
	return h, false
}

func (g *group) keepHandover(k tpKey, h handover) {
	if g.offsets.handovers == nil {
		g.offsets.handovers = map[tpKey]handover{}
	}
	g.offsets.handovers[k] = h
}

// noteWinner makes a producer the last one in a partition, if a member has ever had that partition.
func (g *group) noteWinner(in *CommitIn, tp TP) {
	k := tpKey{tp.Topic, tp.Partition}
	h, _ := g.handoverOf(k)
	if g.noteOwner(&h, tp); h.owner == "" {
		return
	}
	h.pid, h.rejected = in.PID, false
	g.offsets.workers.note(in, h.owner, false, g.s.wall())
	g.keepHandover(k, h)
}

// noteBooked is called when a transaction's offset takes effect. If the partition has moved since the offset was
// sent, its new owner may have read from the offset before, and so comes second.
func (g *group) noteBooked(k tpKey, offset int64) {
	h, known := g.offsets.handovers[k]
	if !known {
		return
	}

	h.overlap = 0
	if h.bookedIn != g.generation() && g.offsets.workers.drain.hadWaited {
		h.overlap = max(offset-h.offset, 0)
	}

	h.offset, h.bookedIn, h.passed = offset, g.generation(), g.offsets.workers.silent
	g.noteOwner(&h, TP{Topic: k.topic, Partition: k.partition})
	g.offsets.handovers[k] = h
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
	h, _ := g.handoverOf(k)
	live, committed := g.offsets.live[k]
	if !committed {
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
