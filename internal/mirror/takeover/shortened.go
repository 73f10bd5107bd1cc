package takeover

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// doubted yields the shortened settings that a takeover does not rely on, with their topics. A switch has none, since
// it has compared the settings with the source's.
func doubted(a *standby.Audit, v verdicts) iter.Seq2[string, policy.Shortening] {
	return func(yield func(string, policy.Shortening) bool) {
		if a.State.Promotion.Switch || v.deleted != nil {
			return
		}

		for _, t := range a.State.Topics {
			taken := slices.Contains(a.Owned, t.Name) || a.State.Promotion.Step != journal.NotBegun
			for _, s := range t.Shortened {
				if taken && !yield(t.Name, s) {
					return
				}
			}
		}
	}
}

// noteShortened names the settings in which a copy will differ from what the mirror saw last.
func (plan *Plan) noteShortened(a *standby.Audit, v verdicts, flags string) {
	for topic, s := range doubted(a, v) {
		plan.Notes = append(plan.Notes, fmt.Sprintf("%s gets %s=%s, since the source changed it to %q only at %s and may "+
			"have taken that back; to keep less, run afterwards: sekali topic alter --set %[2]s=%[4]s%[6]s -- %[1]s",
			topic, s.Setting, s.Safe, s.Value, time.UnixMilli(s.Since).UTC().Format(time.RFC3339), flags))
	}
}

// undoShortened gives the copies their safe settings, while the mirror still owns them and retention deletes nothing. A
// value that the target rejects must not keep it from taking over.
func (p *promotion) undoShortened(ctx context.Context) error {
	for topic, s := range doubted(p.audit, p.verdicts) {
		err := p.journal.Target.Configure(ctx, topic, map[string]*string{s.Setting: &s.Safe})
		if retry.Temporary(err) || errors.Is(err, target.ErrFenced) || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		if err != nil {
			p.plan.Notes = append(p.plan.Notes, fmt.Sprintf("%s has %s=%s after all: %v", topic, s.Setting, s.Value, err))
		}
	}
	return nil
}
