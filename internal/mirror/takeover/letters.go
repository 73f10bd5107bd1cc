package takeover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/target"
	"sekali/internal/share"
)

// linkLetters tells each queue that has open letters which ids their topics had on the source. A redrive needs that to
// tell their copies from those of a deleted topic with the same name.
//
// A failure stops no takeover and loses nothing. The letters stay open, and this plan and every later one say how to
// make up for it.
func (p *promotion) linkLetters(ctx context.Context) error {
	byQueue := formerIDs(p.audit.State)

	for _, queue := range slices.Sorted(maps.Keys(byQueue)) {
		err := retry.Briefly(ctx, func() error { return policy.AddFormerIDs(ctx, p.journal.Target, queue, byQueue[queue]) })
		if ctx.Err() != nil || errors.Is(err, target.ErrFenced) {
			return err
		}
	}

	p.plan.noteUnlinked(ctx, p.c, p.audit.State)
	return nil
}

// noteUnlinked names the entries of linkLetters that the target is not known to have.
func (plan *Plan) noteUnlinked(ctx context.Context, c *target.Client, s *journal.State) {
	byQueue := formerIDs(s)

	for _, queue := range slices.Sorted(maps.Keys(byQueue)) {
		has, _ := policy.FormerIDs(ctx, c.Kafka(), queue)
		lacking := slices.DeleteFunc(byQueue[queue], func(entry string) bool { return slices.Contains(has, entry) })
		if len(lacking) > 0 {
			plan.Notes = append(plan.Notes, fmt.Sprintf("sekali finds the reasons and copies of the open "+
				"letters of queue %q only if its %s has %s; add that with sekali group alter",
				queue, share.FormerIDsSetting, strings.Join(lacking, ",")))
		}
	}
}

// formerIDs returns, by queue, a share.FormerID for each topic in which it has open letters that name it by id.
func formerIDs(s *journal.State) map[string][]string {
	ofTopic := map[string]string{}
	for _, t := range s.Topics {
		if !t.OldQueues {
			ofTopic[t.Name] = share.FormerID(t.TargetID, t.SourceID)
		}
	}

	isLetter := func(w share.Waiting) bool { return w.Due == share.Lettered }
	byQueue := map[string][]string{}
	for _, q := range s.Queues {
		queue, entry := string(q.Group), ofTopic[q.Topic]
		isNew := entry != "" && !slices.Contains(byQueue[queue], entry)
		if isNew && slices.ContainsFunc(q.Progress().Waiting, isLetter) {
			byQueue[queue] = append(byQueue[queue], entry)
		}
	}
	return byQueue
}
