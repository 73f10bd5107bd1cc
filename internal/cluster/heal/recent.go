package heal

import (
	"errors"
	"fmt"
	"slices"

	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/patch"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/space"
)

// A bad batch above the stored high watermark may be a write that a crash has torn, or damage to an acknowledged one.
// A copy therefore leaves it in place, and asks the other replicas before it cuts the batches behind it.

// errCut ends an attempt whose gap is to be cut with all that follows it.
var errCut = errors.New("the gap cannot be filled")

// healRecent fills the gaps of a copy that is patch.Files.Undecided, and cuts it at the first that stays.
func (a *attempt) healRecent() error {
	err := a.fillRecent()
	if errors.Is(err, errCut) {
		err = a.copy.AllowCut()
		a.progress = err == nil
		clear(a.known)
	}

	if a.progress {
		_ = a.cfg.Store.Reopen(a.place) // the next attempt starts from its error
	}
	return err
}

// fillRecent fills the recent gaps in order, and stops at the first that stays open. It returns errCut if the copy is
// to be cut there.
func (a *attempt) fillRecent() error {
	c := a.copy
	cause, ok := errors.AsType[*plog.CorruptError](c.Fault)
	if !ok {
		return errCut
	}

	gaps, err := c.Files.RecentGaps(cause.End)
	if err != nil {
		return err
	}
	if len(gaps) == 0 || !a.cfg.View().Shares(a.cfg.ID, a.tp) {
		return a.cutFrom(cause.End, false)
	}

	if last := gaps[len(gaps)-1]; last.Last() && last.Torn { // more batches may have followed the torn one
		if err := c.MarkShortened(); err != nil {
			return err
		}
	}

	for _, g := range gaps {
		err := a.fill(g)
		if g.Torn && space.DiskFull(err) {
			return a.cutFrom(g.First, false) // only an open log can free its space
		}
		if err != nil || !g.Closed() {
			return err
		}

		// Trimming the bytes that are left moves all behind them, so the later gaps must be found anew.
		if g.Loose() && !g.Padded() {
			err = c.Change(func() error { return c.Files.Trim(g) })
			a.progress = a.progress || err == nil
			return err
		}
	}
	return nil
}

// judgeRecent decides about a gap for which no replica has offered a batch. Every member had all that was acknowledged,
// so one that is not damaged there either has those records or shows that there are none. Suspect copies show that
// only when all replicas have responded, or when the others are overdue and no receipt covers the gap.
func (a *attempt) judgeRecent(g *patch.Gap, o *offer, listed bool) error {
	if !a.registered(a.cfg.ID, a.cfg.Agent.Epoch()) {
		a.waits = true
		return nil
	}

	// absent: a silent replica is worth waiting for. A member of the ISR always is.
	absent := slices.ContainsFunc(a.silent, func(id int32) bool {
		unreadable := a.cfg.View().Live(id) && slices.Contains(a.key.Damaged, id) // until a leader seeds it
		mayKnowMore := !o.credible && !a.key.Recovering && !unreadable
		return a.key.InISR(id) || mayKnowMore
	})
	overdue := a.cfg.Agent.Overdue(a.key, a.silent) && a.cfg.Receipts.End(a.tp) <= g.First
	shown := o.settled || (o.witnessed && g.Torn) // a member shows that the gap was not acknowledged

	switch {
	case shown && (o.credible || !absent || overdue):
		// Only a power cut is expected to tear the same write everywhere.
		return a.cutFrom(g.First, !o.credible && !a.cfg.View().Suspect(a.key, a.cfg.ID, false))
	case absent, len(a.silent) > 0 && !g.Torn:
		a.waits = true
		a.conclude(Healing, a.describe(g), fmt.Sprintf("waiting for the nodes %v, which may have them; see "+
			"\"After a crash\" in docs/cluster.md", a.silent))
		return nil
	case !g.Torn && (o.witnessed || !g.Inner()) && o.kept:
		a.postponeCut(g)
		return nil
	case o.witnessed, g.Torn, !g.Inner():
		return a.cutFrom(g.First, true)
	}
	return a.lose(g, o, listed)
}

// registered reports whether the view shows a node under this node epoch. Until it does, it has the proofs and the boot
// id of an earlier start, which say nothing about the copy.
func (a *attempt) registered(node int32, epoch int64) bool {
	n := a.cfg.View().Node(node)
	return n != nil && n.Epoch == epoch
}

// postponeCut keeps a copy closed that is going to end at a gap. Once cut, it would pass for evidence that the later
// batches of other members were never acknowledged.
func (a *attempt) postponeCut(g *patch.Gap) {
	a.waits = true
	a.pendingCut = new(g.First)
	a.conclude(Healing, a.describe(g), "waiting for the replica that has the later records; see "+
		"\"Damaged records\" in docs/cluster-operations.md")
}

// discards reports whether this node's copy is going to be cut at or below an offset, or replaced. Nobody waits for
// such a copy, so of two that wait to be cut the longer one goes first.
func (s *Service) discards(tp peer.TP, offset int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	j := s.jobs[tp]
	if j == nil {
		return false
	}
	cuts := j.cut != nil && *j.cut <= offset
	return j.verdict == Replace || cuts
}

// cutFrom reports a cut, and returns errCut. everywhere says that no other member keeps the offset.
func (a *attempt) cutFrom(offset int64, everywhere bool) error {
	text := fmt.Sprintf("the copy is cut at offset %d, where a batch is torn or damaged", offset)
	if everywhere {
		text += " and no in-sync replica can restore it; acknowledged records may be lost"
		a.cfg.Log.Error(text, "partition", a.place.String())
	}
	a.remember(status.Finding{Kind: status.KindDiscarded, Text: text})
	return errCut
}

// askWithBorders is ask for a Recent gap at which the leader epoch changes. The borders are read on both sides of the
// request, since a follower may truncate its log meanwhile. With false, batches that do not fit may fit later.
func (a *attempt) askWithBorders(node int32, g *patch.Gap) (patch.Piece, bool) {
	heard, damagedBefore := true, false
	ask := func(first, next int64) (p patch.Piece) {
		if heard {
			p, heard = a.ask(node, a.tp, first, next)
		}
		return p
	}

	borders := func() patch.Borders {
		before := ask(g.First-1, g.First)
		damagedBefore = len(before.Data) == 0 && !before.Deleted
		return patch.Borders{Before: before.Epoch(), After: a.copy.Files.EpochBehind(g, func(offset int64) int32 {
			after := ask(offset, offset+1)
			return after.Epoch()
		})}
	}

	first := borders()
	p := ask(g.First, g.Next)
	if borders() != first {
		return p, false
	}
	p.Borders = &first
	// Of two copies, only the one with the later gap waits for the other.
	return p, heard && (!damagedBefore || !g.NeedsBefore(&p))
}
