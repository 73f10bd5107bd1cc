package discard

import (
	"context"
	"errors"
	"slices"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/keep"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// keeping is keep.Keeper.Measure or keep.Keeper.Keep.
type keeping func(keep.Keeper, context.Context, []journal.Tail) ([]journal.Range, error)

// keep adds to a plan the tails, and the batches of a copy that wait in its mirror's journal, which go with the copy.
func (j Job) keep(ctx context.Context, plan *Plan, has target.Topic, tails []journal.Tail, do keeping) (err error) {
	k := keep.Keeper{Client: j.Target}
	plan.Kept, err = do(k, ctx, tails)
	if err != nil || plan.Mirror == "" {
		return err
	}

	k.Journal = journal.NewReader(j.Target, plan.Mirror)
	tails, err = j.heldTails(ctx, k.Journal, plan.Topic, has)
	if err != nil {
		return err
	}

	held, err := do(k, ctx, tails)
	held = slices.DeleteFunc(held, func(r journal.Range) bool { return r.KeptIn == "" }) // the plan has those already
	plan.Kept = append(plan.Kept, held...)
	if errors.Is(err, keep.ErrUnreadable) {
		plan.Unreadable = err.Error()
		err = nil
	}
	return err
}

// heldTails returns the batches of a copy that are in its mirror's journal and not in its partitions.
func (j Job) heldTails(
	ctx context.Context, r *journal.Reader, topic string, has target.Topic,
) (tails []journal.Tail, _ error) {
	topics, err := j.Target.Topics(ctx)
	if err != nil || r.Exists(topics) != nil {
		return nil, err
	}
	s, _, err := r.Complete(ctx)
	if err != nil {
		return nil, err
	}

	var copies []*standby.Copy
	for _, t := range s.Topics {
		for i, p := range t.Partitions {
			if t.TargetID == has.ID && p.End < p.Stored {
				at := target.Partition{Topic: topic, Partition: int32(i)}
				copies = append(copies, &standby.Copy{Partition: p, At: at, Topic: has.ID})
			}
		}
	}

	at := standby.Partitions(copies)
	open, errs := j.Target.OpenTransactions(ctx, at)
	for i, b := range j.Target.Bounds(ctx, at) {
		if err := errors.Join(errs[i], b.Err); err != nil {
			return nil, standby.About(at[i], err)
		}
		if c := copies[i]; b.End < c.Stored {
			c.End = b.End
			c.Commit = nil // no promotion will commit what is open
			tails = append(tails, c.Tail(open[i]))
		}
	}
	return tails, nil
}
