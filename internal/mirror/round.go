package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/source"
)

const (
	// againPause lets the markers of a round arrive before another one is started for lack of them.
	againPause = 20 * time.Millisecond
	// After quickRepeats rounds without a cut, they are slowPause apart.
	quickRepeats = 50
	slowPause    = 100 * time.Millisecond
	// A hold delays the source's commits, so the next one waits so many times as long as the last may have lasted.
	holdRest = 10

	begunMax = 1 << 16
)

// rounds is what the loops know about the rounds. It needs run.mu.
type rounds struct {
	begun     []begun   // those that may still give a cut, oldest first
	reset     time.Time // when the first copy last raised its limits
	postponed bool      // the last one did not begin, since a feed was not ready
	judged    bool      // the Finder has been asked since the last one
	obstacle  *cut.Obstacle
	loose     *cut.Cut // with Loose, what is being waited for
	toAsk     []string // the latest cut.Queues.Others
}

type begun struct {
	at     time.Time // also the time of its cut
	after  int64     // as in journal.Cut
	queues map[string]source.Queue
}

// rounder runs the rounds, and sets their pace.
type rounder struct {
	*run
	unpaired bool // the last round lacked a pairing, which a hold brings about
	holdAt   time.Time
	repeats  int // early rounds since the last cut
}

// round reads the ends of the source once and gives them to the Finder. It does nothing while a feed is not verified.
func (r *rounder) round(ctx context.Context) error {
	r.journalMu.Lock()
	b := begun{at: time.Now(), after: r.journal.End()}
	r.journalMu.Unlock()

	var err error
	b.queues, err = r.askQueues(ctx)
	if err != nil {
		return err
	}
	md, ids, err := r.beginRound(b)
	if md == nil {
		return err
	}
	if r.Loose {
		return r.looseRound(ctx, b, md, ids)
	}

	// A hold delays the source's commits, so it is asked for only when rounds without one have not been enough.
	hold := (r.unpaired || r.finder.NeedsHold()) && b.at.After(r.holdAt)
	r.finder.Begin()
	ends, err := r.Source.Ends(ctx, md, ids, hold)
	r.unpaired = false
	if hold && !ends.Holdless {
		r.holdAt = time.Now().Add(holdRest * cmp.Or(ends.Took, time.Since(b.at)))
	}

	if err == nil {
		err = cmp.Or(r.listMissing(ctx, ends.Topics), r.checkSettings(ctx))
	}
	if err != nil {
		r.locked(func() { r.state.Progress.DroppedRounds++ })
		r.outdated.raise()
		return err
	}

	ends.Time = b.at
	r.finder.Add(ends)
	r.locked(func() { r.rounds.judged = false })
	r.fed.raise()
	r.awaitOutcome(ctx)
	return nil
}

// listMissing adds the topics that decisions name and that the source has deleted. One that it hides is an error, since
// a cut would have only a part of those transactions (M4).
func (r *rounder) listMissing(ctx context.Context, topics map[string]int32) error {
	var unlisted []string
	for _, name := range r.finder.Missing() {
		if _, listed := topics[name]; !listed {
			unlisted = append(unlisted, name)
			topics[name] = 0
		}
	}
	if err := r.Source.CheckVisible(ctx, unlisted); err != nil {
		return fmt.Errorf("a transaction wrote to a topic that matches --topics: %w", err)
	}
	return nil
}

// awaitOutcome starts the next round early if that can help.
func (r *rounder) awaitOutcome(ctx context.Context) {
	pause := againPause
	if r.repeats > quickRepeats {
		pause = slowPause
	}

	for began := time.Now(); retry.Sleep(ctx, min(pause, r.tick/2)); {
		why := &cut.Obstacle{Kind: cut.Behind}
		r.locked(func() {
			if r.rounds.judged {
				why = r.rounds.obstacle
			}
		})

		late := time.Since(began) > r.tick/2
		switch {
		case why == nil:
			r.repeats = 0
			return
		case why.Kind == cut.Behind && late:
			return
		case late, slices.Contains([]cut.Kind{cut.Unpaired, cut.Unordered, cut.Overtaken}, why.Kind):
			r.locked(func() { r.state.Progress.DroppedRounds++ })
			r.unpaired = why.Kind == cut.Unpaired
			if why.Again() {
				r.repeats++
				r.again.raise()
			}
			return
		}
	}
}

// beginRound returns no metadata if the round must wait. The ends of a leader mean nothing until it is known to
// continue the copy (M8).
func (r *run) beginRound(b begun) (md *source.Metadata, ids []cut.Partition, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.rounds.postponed = false
	check := func(id cut.Partition) {
		f := r.feeds[id]
		r.rounds.postponed = r.rounds.postponed || f == nil || !f.verifiedIn(r.metadata)
		if r.metadata.Leader(id).Node < 0 {
			err = cmp.Or(err, fmt.Errorf("source partition %s has no leader", id))
		} else if f != nil && !errors.Is(f.err, errUnverified) {
			err = cmp.Or(err, f.err, f.unreadable)
		}
	}

	for p := range r.followed() {
		check(p.id())
		r.rounds.postponed = r.rounds.postponed || p.topic.settings == nil
		ids = append(ids, p.id())
	}
	for _, id := range r.metadata.Internal() {
		if !r.Loose {
			check(id)
		}
	}

	if err != nil || r.rounds.postponed || r.rounds.loose != nil {
		return nil, nil, err
	}

	// The middle half goes: the oldest rounds are the first to succeed, and the newest give the best cut.
	if len(r.rounds.begun) == begunMax {
		r.rounds.begun = append(r.rounds.begun[:begunMax/4], r.rounds.begun[begunMax*3/4:]...)
	}
	r.rounds.begun = append(r.rounds.begun, b)
	return r.metadata, ids, nil
}

// looseRound reads log starts, group offsets and ends, in this order, so that the offsets lie between the other two.
func (r *run) looseRound(ctx context.Context, b begun, md *source.Metadata, ids []cut.Partition) error {
	starts := r.Source.Bounds(ctx, md, ids)
	offsets, err := r.Source.GroupOffsets(ctx, r.filter.Topic)
	c := &cut.Cut{Time: b.at, Offsets: offsets, Starts: map[cut.Partition]int64{}, Ends: map[cut.Partition]int64{}}
	for id, bounds := range r.Source.Bounds(ctx, md, ids) {
		c.Starts[id], c.Ends[id] = starts[id].Start, bounds.End
		err = cmp.Or(err, starts[id].Err, bounds.Err)
	}

	now, unlisted := r.Source.Metadata(ctx)
	err = cmp.Or(err, unlisted, r.Source.Confirm(ctx, md, ids))
	if err != nil {
		return err
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	// The round counts only if it has every partition of the matching topics. Otherwise it waits for discover.
	for name, t := range now.Topics {
		_, covered := c.Ends[cut.Partition{Topic: name, Index: int32(len(t.Partitions) - 1)}]
		if known := r.topics[name]; r.filter.Topic(name) && !covered && (known == nil || known.Failed == "") {
			r.rounds.postponed = true
			return nil
		}
	}

	r.rounds.loose = c
	r.fed.raise()
	return nil
}
