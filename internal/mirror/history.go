package mirror

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"sekali/internal/mirror/policy"
)

// historyGrace keeps a period after its last use. Kafka's brokers may have different defaults, and each return of a
// forgotten one would cost a write to the journal.
const historyGrace = time.Minute

// observe enters settings of the source into the histories of their topics. New ones are in the journal when it
// returns, so that they outlast a crash. An error ends the run.
func (r *run) observe(ctx context.Context, seen map[string]policy.Settings, asked time.Time) error {
	changed := false
	r.locked(func() {
		for name, s := range seen {
			if t := r.topics[name]; t != nil {
				var added bool
				t.History, added = t.History.Observe(s, asked)
				changed = changed || added
			}
		}
	})

	if !changed {
		return nil
	}
	return r.save(ctx, nil)
}

// noteChanges records what the copies' settings say of the past, before those are replaced by the source's. An error
// ends the run.
func (d *discovery) noteChanges(ctx context.Context, copied, present map[string]policy.Settings) error {
	return d.save(ctx, func() (changed bool) {
		for name, settings := range present {
			t := d.topics[name]

			// An adopted topic comes with settings that the source never had.
			if t.Created || len(t.History) > 0 {
				doubted := policy.Shortenings(t.Shortened, copied[name], settings, time.Now())
				changed = changed || !slices.Equal(doubted, t.Shortened)
				t.Shortened = doubted
			}

			// If an earlier release recorded no history, the copy has the last settings that its run has seen.
			if len(t.History) == 0 {
				t.History = policy.History{policy.PeriodOf(copied[name])}
			}
		}
		return changed
	})
}

// caughtUp returns the earliest time by which a gap in one of the topic's partitions is judged. It needs mu.
func (t *topic) caughtUp() int64 {
	earliest := int64(math.MaxInt64)
	for _, p := range t.parts {
		earliest = min(earliest, cmp.Or(p.Fresh, p.Origin.Time))
	}
	return earliest
}

// shortenHistory drops the periods that no feed of a topic can need. It needs mu.
func (r *run) shortenHistory(t *topic) {
	needed := t.caughtUp()
	if c := r.state.Cut; c != nil {
		needed = min(needed, c.Time.UnixMilli()) // a feed goes back to this time when its leader changes
	}
	t.History = t.History.Forget(needed - historyGrace.Milliseconds())
}
