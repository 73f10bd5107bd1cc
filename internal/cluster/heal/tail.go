package heal

import (
	"fmt"
	"math"
	"slices"

	"sekali/batch"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/patch"
)

// tailBytesMax bounds a tail, which is held in memory until it is complete.
const tailBytesMax = 256 << 20

// tail is what another replica has from this copy's stored high watermark on.
type tail struct {
	data  []byte // batches without a hole
	end   int64  // the offset behind them
	epoch int32  // of the batch before end; -1: not known
	reach int64  // where the replica's log ends; above end if it could not send all
}

// restoreTail reports whether a Short gap may be filled. Filling it lets the log open, and the stored high watermark
// lags behind what was acknowledged. So a copy that may lead next first takes the best tail of the other replicas.
func (a *attempt) restoreTail(g *patch.Gap) (bool, error) {
	key, self := a.key, a.cfg.ID
	otherLeads := key.Leader != self && key.Leader != cluster.NoNode
	if !key.InISR(self) || key.Unclean() || otherLeads {
		return true, nil
	}
	if err := a.copy.MarkShortened(); err != nil { // the replicas that respond may have lost their tails too
		return false, err
	}

	// The best tail has the highest epoch, and then the highest end. reach is the furthest end of a log that could not be
	// sent whole: if the best tail ends before it, acknowledged records could be missing.
	best := tail{end: g.Next, epoch: -1}
	reach := g.Next
	member := false // an ISR member has responded with a tail whose epoch is known
	for _, id := range a.sources() {
		t, ok := a.tailOf(id, g.Next)
		if !ok {
			a.silent = append(a.silent, id)
			continue
		}

		longer := t.epoch == best.epoch && t.end > best.end
		if t.epoch > best.epoch || longer {
			best = t
		}
		if t.reach > t.end {
			reach = max(reach, t.reach)
		}
		if key.InISR(id) && t.epoch >= 0 {
			member = true
		}
	}

	switch {
	case len(a.silent) > 0 && !member:
		a.awaitSilent(a.describe(g) + ", where the copy ends")
		return false, nil
	case reach > best.end, best.data != nil && g.Sparse():
		a.conclude(Stuck, fmt.Sprintf("%s, where the copy ends, and another replica's log up to offset %d cannot be copied",
			a.describe(g), max(reach, best.end)-1), manualHelp)
		return false, nil
	case best.data == nil:
		return true, nil
	}

	err := a.cfg.Store.MayGrow()
	if err == nil {
		err = a.copy.Change(func() error { return a.copy.Files.Extend(g, best.data) })
	}
	a.progress = a.progress || err == nil
	return err == nil, err
}

// tailOf fetches a node's tail; false if it does not respond. The batch before the mark gives an empty tail its epoch.
func (a *attempt) tailOf(node int32, mark int64) (tail, bool) {
	t := tail{end: mark, epoch: -1}
	for at := mark - 1; ; {
		p, ok := a.ask(node, a.tp, at, math.MaxInt64)
		next := p.Resumes
		t.reach = max(t.reach, p.High, p.Resumes)

		for rest := p.Data; len(rest) > 0; {
			v, more, err := batch.Next(rest)
			if err == nil {
				_, err = v.Validate(batch.Limits{})
			}
			if err != nil {
				return t, false
			}
			rest, next = more, v.LastOffset()+1
			if next > p.High && contradicts(a.key.History(), v) {
				return t, true
			}

			t.reach = max(t.reach, next)
			switch {
			case v.LeaderEpoch() > a.key.LeaderEpoch: // no leader of this view has written it
			case next == mark:
				t.epoch = v.LeaderEpoch()
			case v.BaseOffset() == t.end && t.end >= p.Dense && len(t.data) < tailBytesMax:
				t.data = append(t.data, v...)
				t.end, t.epoch = next, v.LeaderEpoch()
			}
		}

		if p.Deleted && at < mark {
			next = mark
		}
		if next <= at {
			return t, ok
		}
		at = next
	}
}

// contradicts reports whether a later leader began without a batch, which is therefore not committed (R16).
func contradicts(h cluster.History, v batch.View) bool {
	epoch, last := v.LeaderEpoch(), v.LastOffset()
	if epoch >= h.Epoch || last < h.Start {
		return false
	}

	// The batch must have the epoch that the history has at its offset. Only the first entry covers older epochs too.
	i := slices.IndexFunc(h.Epochs, func(e peer.EpochEnd) bool { return last < e.End })
	return i < 0 || epoch > h.Epochs[i].Epoch || (i > 0 && epoch < h.Epochs[i].Epoch)
}
