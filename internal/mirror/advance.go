package mirror

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

const (
	// settleTimeout keeps an unavailable coordinator of the target from delaying the next cut for long.
	settleTimeout = 10 * time.Second
	// recommitEvery restores group offsets that have expired on the target, or were changed there.
	recommitEvery = 5 * time.Minute
)

// advancer records cuts and applies them, one after the other.
type advancer struct {
	*run
	committed   map[string]standby.Offsets // what the target is known to have
	committedAt time.Time
	settled     *journal.Cut
	notedAt     time.Time
	settledAt   time.Time
	unsettled   error

	copiedQueues map[string]copiedQueue
	unprepared   error // why the queues have kept the latest cut from being recorded
}

func (a *advancer) advance(ctx context.Context) error {
	var s journal.State
	arrived, noted := true, false
	a.locked(func() {
		if s = a.state; s.Cut == nil && time.Since(a.notedAt) > a.tick {
			a.noteOffsets()
			noted = true
		}
		for p := range a.followed() {
			arrived = arrived && p.open && p.Err == nil && (s.Cut == nil || p.End >= p.Limit)
		}
	})
	if noted {
		a.unprepared = cmp.Or(a.noteQueues(ctx), a.checkGroups(ctx))
	}
	if !arrived {
		return nil // a newer cut would replace one that a promotion can complete by one that it perhaps cannot
	}
	if s.Cut == nil {
		a.committed, a.unsettled = nil, nil
	} else if s.Cut != a.settled && (a.unsettled == nil || time.Since(a.settledAt) > a.tick) {
		a.unsettled, a.settledAt = a.settle(ctx, &s), time.Now()
	}
	if c := a.next(); c != nil {
		defer a.fed.raise()
		if a.unprepared = a.checkGroups(ctx); a.unprepared != nil {
			return a.unprepared
		}
		queues, whole, err := a.prepareQueues(ctx, c)
		if a.unprepared = err; whole {
			return cmp.Or(a.save(ctx, func() bool { return a.record(c, queues) }), a.unsettled)
		}
	}
	return cmp.Or(a.unprepared, a.unsettled)
}

func (a *advancer) next() (c *cut.Cut) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.Loose {
		c, a.rounds.obstacle = a.finder.Next()
		a.rounds.judged = true
		return c
	}
	c = a.rounds.loose
	for p := range a.followed() {
		if c == nil || p.Stored < c.Ends[p.id()] {
			return nil
		}
	}
	a.rounds.loose = nil
	return c
}

// record makes a cut that of the state, unless the topics or their limits have changed since its round began.
func (a *advancer) record(c *cut.Cut, queues []journal.QueuePosition) bool {
	i := slices.IndexFunc(a.rounds.begun, func(b begun) bool { return b.at.Equal(c.Time) })
	parts := map[cut.Partition]*partition{}
	for p := range a.followed() {
		end, ok := c.Ends[p.id()]
		if !ok || end < p.Limit || end > p.Stored || !p.topic.fed() || a.undecided(p) {
			return false
		}
		parts[p.id()] = p
	}
	if i < 0 || len(parts) != len(c.Ends) {
		return false
	}
	recorded := &journal.Cut{Time: c.Time.UTC(), After: a.rounds.begun[i].after}
	if recorded.Logged = c.Logged; c.Doubt != nil {
		recorded.Doubt = c.Doubt.String()
	}
	for id, p := range parts {
		if start := c.Starts[id]; start > max(p.Start, p.Floor) && !p.topic.New {
			a.Log.Info("the source has deleted records, and the copy follows", "partition", id.String(),
				"range", standby.Range(max(p.Start, p.Floor), start))
		}
		p.Limit, p.Start, p.Commit = c.Ends[id], c.Starts[id], nil
	}
	for _, p := range parts {
		p.topic.New = false
	}
	for n, t := range slices.Concat(c.Commit, c.Open) {
		commit := n < len(c.Commit)
		recorded.Transactions = append(recorded.Transactions,
			journal.Transaction{ID: t.ID, ProducerID: t.ProducerID, Commit: commit, Token: t.Prepared})
		for _, id := range t.Partitions {
			if p := parts[id]; p != nil && commit {
				p.Commit = append(p.Commit, t.ProducerID)
			}
		}
	}
	if a.state.Cut == nil && !a.Loose {
		a.Log.Info("the mirror has a cut, so the target can take over")
	}
	a.state.Cut, a.state.Offsets, a.rounds.begun = recorded, a.offsetsOf(c), a.rounds.begun[i+1:]
	a.setQueues(queues, func(id cut.Partition) bool { return parts[id] == nil })
	a.state.Uncovered, a.state.Damage = nil, ""
	a.state.Progress.Cuts++
	return true
}

// noteOffsets gives a mirror without a cut the latest group offsets, for a promotion with --accept-torn.
func (a *advancer) noteOffsets() {
	c := &cut.Cut{Ends: map[cut.Partition]int64{}, Offsets: a.finder.Offsets()}
	if a.rounds.loose != nil {
		maps.Copy(c.Offsets, a.rounds.loose.Offsets)
	}
	for _, o := range a.state.Offsets {
		if _, read := c.Offsets[keyOf(o)]; !read { // the Finder may not have come that far
			c.Offsets[keyOf(o)] = cut.Offset{Offset: o.Offset, Metadata: string(o.Metadata), Permanent: o.Permanent}
		}
	}
	for p := range a.followed() {
		c.Ends[p.id()] = standby.NoLimit
	}
	a.state.Offsets, a.notedAt = a.offsetsOf(c), time.Now()
}

func keyOf(o journal.Offset) cut.OffsetKey {
	return cut.OffsetKey{Group: string(o.Group), Partition: cut.Partition{Topic: o.Topic, Index: o.Partition}}
}

// offsetsOf returns the group offsets of a cut, the last ones on topics that it leaves out, and the deletions that the
// target may not have seen.
func (a *advancer) offsetsOf(c *cut.Cut) (all []journal.Offset) {
	for key, o := range c.Offsets {
		if end, ok := c.Ends[key.Partition]; ok && a.filter.Group(key.Group) {
			all = append(all, journal.Offset{
				Group: []byte(key.Group), Topic: key.Topic, Partition: key.Index,
				Offset: max(min(o.Offset, end), journal.Deleted), Metadata: []byte(o.Metadata), Permanent: o.Permanent,
			})
		}
	}
	for _, o := range a.state.Offsets {
		key := keyOf(o)
		_, covered := c.Ends[key.Partition]
		_, remains := c.Offsets[key]
		has := a.committed[key.Group][target.Partition{Topic: o.Topic, Partition: o.Partition}]
		if !covered {
			all = append(all, o)
		} else if !remains && has.Offset != journal.Deleted {
			all = append(all, journal.Offset{Group: o.Group, Topic: o.Topic, Partition: o.Partition, Offset: journal.Deleted})
		}
	}
	slices.SortFunc(all, func(x, y journal.Offset) int {
		return cmp.Or(bytes.Compare(x.Group, y.Group), cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	})
	return all
}

// settle applies the group offsets and log starts of a cut whose batches are in their partitions (M9, M11).
func (a *advancer) settle(ctx context.Context, s *journal.State) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	var copies, moved []*standby.Copy
	starts := map[*partition]int64{}
	a.locked(func() {
		for p := range a.followed() {
			c := p.Copy
			if copies = append(copies, &c); p.Start > p.trimmed {
				moved, starts[p] = append(moved, &c), p.Start
			}
		}
	})
	untrimmed := standby.Trim(ctx, a.journal.Target, moved)
	busy, err := a.commit(ctx, standby.Groups(s.Offsets, copies))
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.state.Progress.BusyGroups = busy; untrimmed != nil {
		return untrimmed
	}
	for p, start := range starts {
		p.trimmed = start
	}
	if err == nil && a.state.Cut == s.Cut {
		a.state.Applied, a.settled = s.Cut.After, s.Cut
	}
	return err
}

// commit writes the offsets that have changed.
func (a *advancer) commit(ctx context.Context, groups map[string]standby.Offsets) (busy []string, err error) {
	old := a.committed
	if time.Since(a.committedAt) > recommitEvery {
		old, a.committedAt = nil, time.Now()
	}
	var mu sync.Mutex
	a.committed = map[string]standby.Offsets{}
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
		a.committed[group] = want
		return nil
	})
}
