package mirror

import (
	"context"
	"maps"
	"sync"
	"time"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

const (
	// settleTimeout keeps an unavailable coordinator of the target from delaying the next cut for long.
	settleTimeout = 10 * time.Second
	// recommitEvery restores group offsets that have expired on the target, or were changed there.
	recommitEvery = 5 * time.Minute
	// failureTicks is how long commits may fail with errors that could pass, before those are risks of a promotion.
	failureTicks = 30
)

// settlement is how far the log starts and group offsets of the cuts have reached the target.
type settlement struct {
	cut          *journal.Cut // the last that was settled in full
	triedAt      time.Time
	err          error     // of that attempt
	failingSince time.Time // since when every attempt has had a group with an error

	committed     map[string]standby.Offsets // what the target is known to have
	recommittedAt time.Time
}

// settleIfDue settles the cut of a state once. Every stored batch wakes the advancer, so a failure waits for a tick.
func (a *advancer) settleIfDue(ctx context.Context, s *journal.State) {
	last := &a.settlement
	failedJustNow := last.err != nil && time.Since(last.triedAt) <= a.tick
	switch {
	case s.Cut == nil:
		last.err = nil
	case s.Cut != last.cut && !failedJustNow:
		last.err = a.settle(ctx, s)
		last.triedAt = time.Now()
	}

	if s.Cut == nil || len(s.Uncovered) > 0 {
		last.committed = nil // a copy may have been deleted, and its group offsets with it
	}
}

// settle applies the group offsets and log starts of a cut whose batches are in their partitions (M9, M11).
func (a *advancer) settle(ctx context.Context, s *journal.State) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()

	var copies, toTrim []*standby.Copy
	starts := map[*partition]int64{}
	a.locked(func() {
		for p := range a.followed() {
			c := p.Copy
			copies = append(copies, &c)
			if p.Start > p.trimmed {
				toTrim = append(toTrim, &c)
				starts[p] = p.Start
			}
		}
	})

	trimErr := standby.Trim(ctx, a.journal.Target, toTrim)
	busy, failed := a.commit(ctx, standby.Groups(s.Offsets, copies))

	a.mu.Lock()
	defer a.mu.Unlock()
	a.state.Progress.BusyGroups = busy
	a.state.Rejections = a.rejections(failed)
	if trimErr != nil {
		return trimErr
	}

	for p, start := range starts {
		p.trimmed = start
	}
	if len(failed) > 0 {
		return failed[0]
	}

	if voided := a.state.Cut != s.Cut; !voided {
		a.state.Applied = s.Cut.After
		a.settlement.cut = s.Cut
	}
	return nil
}

// rejections returns the risks of the failures that a promotion would meet too.
func (a *advancer) rejections(failed []standby.GroupError) (risks []string) {
	since := &a.settlement.failingSince
	if len(failed) == 0 {
		*since = time.Time{}
	} else if since.IsZero() {
		*since = time.Now()
	}

	for _, e := range failed {
		if e.Lasting() || time.Since(*since) > failureTicks*a.tick {
			risks = append(risks, e.Risk())
		}
	}
	return risks
}

// commit writes the offsets that have changed.
func (a *advancer) commit(ctx context.Context, groups map[string]standby.Offsets) ([]string, []standby.GroupError) {
	last := &a.settlement
	old := last.committed
	if time.Since(last.recommittedAt) > recommitEvery {
		old = nil
		last.recommittedAt = time.Now()
	}

	var mu sync.Mutex
	last.committed = map[string]standby.Offsets{}
	return standby.EachGroup(groups, func(group string, want standby.Offsets) error {
		changed := maps.Clone(want)
		maps.DeleteFunc(changed, func(at target.Partition, o target.Offset) bool {
			has, ok := old[group][at]
			return ok && has == o
		})
		if len(changed) > 0 {
			if err := a.journal.Target.CommitOffsets(ctx, group, changed); err != nil {
				return err
			}
		}

		mu.Lock()
		defer mu.Unlock()
		last.committed[group] = want
		return nil
	})
}
