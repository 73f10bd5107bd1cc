package mirror

import (
	"cmp"
	"context"
	"math"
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

// seedHistories starts the missing histories with the settings of the copies. Those are the last that an earlier run
// has seen, if its release recorded no history. It returns the topics that it could not read.
func (d *discovery) seedHistories(ctx context.Context, names []string) map[string]error {
	var lacking []string
	d.locked(func() {
		for _, name := range names {
			if len(d.topics[name].History) == 0 {
				lacking = append(lacking, name)
			}
		}
	})

	asked := time.Now()
	copied, unread := policy.ReadCopied(ctx, d.Target.Kafka(), lacking)
	d.locked(func() {
		for name, s := range copied {
			d.topics[name].History, _ = policy.History{}.Observe(s, asked)
		}
	})
	return unread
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
