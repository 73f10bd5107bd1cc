package mirror

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/status"
)

// save writes the state to the journal, and then puts its limits in force. If there is a change, it is made first,
// under mu, and may decline. An error ends the run.
func (r *run) save(ctx context.Context, change func() bool) error {
	r.journalMu.Lock()
	defer r.journalMu.Unlock()

	var s *journal.State
	var limits map[*partition]int64
	r.locked(func() {
		if ctx.Err() == nil && (change == nil || change()) {
			s, limits = r.snapshot()
		}
	})
	if s == nil {
		return ctx.Err()
	}

	if err := r.journal.Save(ctx, s); err != nil {
		r.stop(err)
		return err
	}

	r.enforce(s.Cut, limits)
	if r.Report != nil {
		r.Report(status.Of(r.Name, s, standby.Risks(s, r.Flags)))
	}
	return nil
}

// enforce puts a cut and limits in force that the journal now has, and wakes the loops that wait for them.
func (r *run) enforce(c *journal.Cut, limits map[*partition]int64) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.saved = time.Now()
	r.savedLogged = 0
	if c != nil {
		r.savedLogged = c.Logged
	}

	for p, limit := range limits {
		if r.Loose {
			limit = standby.NoLimit
		}
		if p.savedLimit != limit {
			p.savedLimit = limit
			p.Waiting = false
		}
	}

	r.held.raise()
	r.unopened.raise()
}

// snapshot returns the whole state as it is to be saved, and the limits that it gives the partitions. It needs mu.
func (r *run) snapshot() (*journal.State, map[*partition]int64) {
	s := r.state
	limits := map[*partition]int64{}
	var lag int64
	for _, name := range slices.Sorted(maps.Keys(r.topics)) {
		t := r.topics[name]
		r.shortenHistory(t)
		saved := t.Topic
		saved.Stalled, saved.Warning = r.stalled(t), t.warning()

		for _, p := range t.parts {
			p.Lag = 0
			if t.followed() {
				p.Lag = max(p.sourceEnd-max(p.Stored, p.sourceStart), 0)
			}
			saved.Partitions = append(saved.Partitions, p.Partition)
			limits[p] = p.Limit
			lag += p.Lag
		}
		s.Topics = append(s.Topics, saved)
	}

	s.Progress.BytesPerSecond, s.Progress.SecondsLeft = r.meter.update(sample{time.Now(), s.Progress.Bytes, lag})
	s.Suspects = r.finder.Suspects()
	s.Progress.Outside = r.finder.Outside()
	s.Progress.Obstacle = ""
	if err := r.troubles.first(); err != nil {
		s.Progress.Obstacle = err.Error()
	} else if r.rounds.obstacle != nil {
		s.Progress.Obstacle = r.rounds.obstacle.String()
	}
	return &s, limits
}

// stalled returns an error that keeps a partition of a followed topic from being copied, or nothing. It needs mu.
func (r *run) stalled(t *topic) string {
	for _, p := range t.parts {
		err := cmp.Or(p.measureErr, p.Err)
		if f := r.feeds[p.id()]; f != nil && !errors.Is(f.err, errUnverified) {
			err = cmp.Or(err, f.err)
		}
		if err != nil && t.followed() {
			return err.Error()
		}
	}
	return ""
}

// heartbeat saves the state if nothing else has for over a tick, and shortens the journal.
func (r *run) heartbeat(ctx context.Context) error {
	if err := r.save(ctx, func() bool { return time.Since(r.saved) > r.tick*5/4 }); err != nil {
		return err
	}

	r.journalMu.Lock()
	defer r.journalMu.Unlock()
	return r.journal.Shorten(ctx)
}
