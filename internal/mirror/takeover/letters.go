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
// A failure stops no takeover and loses nothing: the letters stay open, and a note says how to make up for it.
func (p *promotion) linkLetters(ctx context.Context) error {
	byQueue := formerIDs(p.audit.State)

	for _, queue := range slices.Sorted(maps.Keys(byQueue)) {
		err := retry.Briefly(ctx, func() error { return policy.AddFormerIDs(ctx, p.journal.Target, queue, byQueue[queue]) })
		if ctx.Err() != nil || errors.Is(err, target.ErrFenced) {
			return err
		}

		if err != nil {
			p.plan.Notes = append(p.plan.Notes, fmt.Sprintf("queue %q will not find the reasons and copies of its open "+
				"letters until you add %s to its %s, which needs feature level 6: %v",
				queue, strings.Join(byQueue[queue], ","), share.FormerIDsSetting, err))
		}
	}
	return nil
}

// formerIDs returns, by queue, a share.FormerID for each topic in which it has open letters.
func formerIDs(s *journal.State) map[string][]string {
	ofTopic := map[string]string{}
	for _, t := range s.Topics {
		ofTopic[t.Name] = share.FormerID(t.TargetID, t.SourceID)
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
