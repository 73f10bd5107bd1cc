package worker

import (
	"context"
	"slices"
	"time"

	"sekali/internal/front"
	"sekali/internal/front/state"
)

// With a state, a group runs one transaction at a time. Each claims partition 0 of the input, with or without records,
// and the coordinator grants that to one. The other instances stand by, and keep their copies of the state up to date.

// standBy is how long an instance leaves the work to another one that has just committed.
const standBy = 500 * time.Millisecond

// loadState precedes each refresh. It reports whether the instance is to stand by.
func (w *worker) loadState(ctx context.Context) (standing bool, _ error) {
	if w.state == nil {
		return false, nil
	}

	othersWork, err := w.state.Load(ctx, max(w.standUntil-w.Clock.Mono(), 0))
	if othersWork {
		w.standUntil = w.Clock.Mono() + standBy
	}
	return w.standUntil-w.Clock.Mono() >= time.Millisecond, err // a read does not wait for less, and so would spin
}

// compareState follows each refresh. It lets no transaction begin while the group is not where the state is, even if
// they differ only in a partition without new records.
func (w *worker) compareState(ctx context.Context, settled map[int32]int64) error {
	if w.state == nil {
		return nil
	}

	same, err := w.state.Compare(ctx, settled)
	if !same {
		w.pause(0)
	}
	if p := &w.partitions[0]; w.state.Accepted() && p.at >= 0 {
		p.unsaved = true
	}
	return err
}

// withFirstPartition adds partition 0 to the shares of a transaction. It returns none until that has been read.
func (w *worker) withFirstPartition(shares []share) []share {
	p := &w.partitions[0]
	switch {
	case len(shares) == 0, slices.ContainsFunc(shares, func(s share) bool { return s.Partition == 0 }):
		return shares
	case p.at >= 0:
		return append(shares, share{Move: front.Move{From: p.at, To: p.at}})
	case len(p.records) > 0: // a claim must store an offset, so the group gets its first one
		return append(shares, share{Move: front.Move{From: p.at, To: p.records[0].At.Offset}})
	case p.next >= 0:
		return append(shares, share{Move: front.Move{From: p.at, To: p.next}})
	}
	return nil
}

// withState runs work with the state, if the worker has one, and writes that behind it. The transaction has asked for
// the moves, and won some of them.
func (w *worker) withState(ctx context.Context, tx *front.Tx, moves []front.Move, won map[int32]bool,
	work func(*state.Change) error) error {
	if w.state == nil {
		return work(nil)
	}
	if !won[0] {
		return &front.Error{Kind: front.ErrMoved, Message: "another instance has the state"}
	}

	moves = slices.DeleteFunc(slices.Clone(moves), func(m front.Move) bool { return !won[m.Partition] })
	change, err := w.state.Begin(ctx, tx, moves)
	if err != nil {
		return err
	}
	if err := work(change); err != nil {
		return err
	}
	return change.Write(ctx)
}
