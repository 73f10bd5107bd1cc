package keep

import (
	"context"
	"errors"
	"math"
	"slices"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/standby"
)

// pass reads tails up to their first losses.
type pass func(Keeper, context.Context, []journal.Tail) ([]journal.Range, []standby.Loss, error)

// aroundLosses repeats a pass for what can be read behind each loss. Each such stretch is a tail of its own, so it
// gets its own topic: a lost marker may have aborted records that the producer's next marker would commit. A gap of
// the source ends a stretch for the same reason, but is no loss of the journal.
func (k Keeper) aroundLosses(ctx context.Context, tails []journal.Tail, do pass) (all []journal.Range, _ error) {
	var lost []standby.Loss
	for ; len(tails) > 0; k.Unapplied = nil {
		ranges, losses, err := do(k, ctx, tails)
		all = append(all, ranges...)
		if err != nil {
			return all, err
		}

		tails, err = k.behind(ctx, losses)
		if err != nil {
			return all, err
		}
		lost = append(lost, slices.DeleteFunc(losses, func(l standby.Loss) bool { return l.End == l.Next })...)
	}
	return all, unreadable(lost)
}

// behind ends each loss at the next batch that the journal has, and returns the tails that begin there.
func (k Keeper) behind(ctx context.Context, losses []standby.Loss) (tails []journal.Tail, _ error) {
	type key struct {
		topic     journal.ID
		partition int32
	}
	open := map[key]*standby.Loss{}
	at := int64(math.MaxInt64)
	for i, l := range losses {
		open[key{l.Topic, l.At.Partition}] = &losses[i]
		at = min(at, l.From)
	}

	for len(open) > 0 {
		entries, err := k.Journal.Entries(ctx, at)
		if errors.Is(err, journal.ErrEnd) {
			break
		}
		if err != nil {
			return nil, err
		}

		for _, e := range entries {
			at = e.Next
			for _, c := range e.Chunks {
				l := open[key{c.Topic, c.Partition}]
				if l == nil || e.Offset < l.From || c.Base >= l.Next {
					continue
				}
				behindLoss := c.Base > l.End || (c.Gap && c.Next > l.End)
				if !behindLoss {
					continue
				}

				rest := journal.Tail{
					Topic: l.At.Topic, TopicID: l.Topic, Partition: c.Partition,
					From: c.Base, Next: l.Next, Held: true, Entry: e.Offset,
				}
				if c.Gap {
					rest.From = c.Next
				}
				tails = append(tails, rest)
				l.Next = max(c.Base, l.End)
				delete(open, key{c.Topic, c.Partition})
			}
		}
	}
	return tails, nil
}
