package cluster

import (
	"context"
	"slices"
)

// LossesMax bounds the losses in a partition's key. The oldest accepted one makes room for another.
const LossesMax = 32

// Loss is a range of committed offsets that no replica can read.
type Loss struct {
	First int64 `json:"first"`
	Next  int64 `json:"next"`
	Epoch int32 `json:"epoch"`          // the leader epoch of the batch without records that takes its place
	Bytes int64 `json:"bytes,omitzero"` // of the damaged batches on the replica that listed it; 0: not known
	// Deciding says that it may hold the outcome of a transaction. Such a loss cannot be accepted.
	Deciding bool `json:"deciding,omitzero"`
	Accepted bool `json:"accepted,omitzero"` // by an operator: every replica skips it
}

// Losses lists the ranges that no replica can read, and those that were given up.
func (p *Partition) Losses() []Loss { return p.record.Lost }

// LossAt returns the loss that holds an offset.
func (p *Partition) LossAt(offset int64) (Loss, bool) {
	for _, l := range p.record.Lost {
		if l.First <= offset && offset < l.Next {
			return l, true
		}
	}
	return Loss{}, false
}

// amend rewrites a partition's key until alter, which gets its own list of losses, has nothing left to change.
func (a *Agent) amend(ctx context.Context, tp TP, alter func(*edit)) error {
	return a.submit(ctx, func(v *View) (*change, error) {
		p := v.Partition(tp)
		if p == nil {
			return nil, ErrUnknownPartition
		}

		e := v.edit(p)
		e.Lost = slices.Clone(e.Lost)
		alter(&e)
		if slices.Equal(e.Lost, p.record.Lost) && len(e.Damaged) == len(p.Damaged) {
			return nil, nil
		}
		return e.change(), nil
	})[0]
}

// ListLoss notes a loss in the partition's key, unless one is listed at its first offset.
func (a *Agent) ListLoss(ctx context.Context, tp TP, loss Loss) error {
	return a.amend(ctx, tp, func(e *edit) {
		if _, listed := e.p.LossAt(loss.First); listed || loss.Next <= loss.First {
			return
		}

		if i := slices.IndexFunc(e.Lost, func(l Loss) bool { return l.Accepted }); i >= 0 && len(e.Lost) >= LossesMax {
			e.Lost = slices.Delete(e.Lost, i, i+1)
		}
		if len(e.Lost) < LossesMax {
			e.Lost = append(e.Lost, loss)
		}
	})
}

// UnlistLoss takes back a loss whose records have turned up or are deleted.
func (a *Agent) UnlistLoss(ctx context.Context, tp TP, loss Loss) error {
	return a.amend(ctx, tp, func(e *edit) { e.Lost = slices.DeleteFunc(e.Lost, func(l Loss) bool { return l == loss }) })
}

// AcceptLoss has every replica give up a listed loss, unless it is Deciding.
func (a *Agent) AcceptLoss(ctx context.Context, tp TP, loss Loss) error {
	return a.amend(ctx, tp, func(e *edit) {
		if i := slices.Index(e.Lost, loss); i >= 0 && !loss.Deciding {
			e.Lost[i].Accepted = true
		}
	})
}

// Healed takes the mark of damage off this node's copy while it is in the ISR. Outside, its admission does that.
func (a *Agent) Healed(ctx context.Context, tp TP) error {
	return a.amend(ctx, tp, func(e *edit) {
		if e.p.InISR(a.cfg.ID) {
			e.Damaged = except(e.Damaged, a.cfg.ID)
		}
	})
}
