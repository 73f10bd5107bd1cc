package mirror

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// advancer takes one cut after the other through these states:
//
//	found     The Finder has proven it, and all batches below it are in their partitions or in the journal.
//	recorded  The journal has it, and its offsets are the limits of the partitions. A promotion would use it.
//	appended  drain has moved its batches into the partitions. Only now may the next cut be recorded.
//	settled   The target has its log starts and group offsets too. A switch and status --wait wait for this.
//
// The next cut does not wait for the last state, so a group that the target rejects holds up no records.
type advancer struct {
	*run
	settlement     settlement
	offsetsNotedAt time.Time // while there is no cut
	copiedQueues   map[string]copiedQueue
	queueHolds     map[string]policy.Hold
	groupHolds     groupHolds
	prepareErr     error // why the groups or queues have kept the latest cut from being recorded
}

// advance takes the cuts as far through their states as they can go now. It does not wait for batches: its loop is
// woken when some have been stored or appended.
func (a *advancer) advance(ctx context.Context) error {
	var s journal.State
	var cutAppended, noteDue bool
	a.locked(func() {
		s = a.state
		cutAppended = a.cutIsAppended()
		noteDue = s.Cut == nil && time.Since(a.offsetsNotedAt) > a.tick
		if noteDue {
			a.noteOffsets()
		}
	})
	if noteDue {
		a.prepareErr = cmp.Or(a.noteQueues(ctx), a.checkGroups(ctx))
	}

	if !cutAppended {
		return nil // a newer cut would replace one that a promotion can complete by one that it perhaps cannot
	}
	a.settleIfDue(ctx, &s)

	if c := a.findCut(); c != nil {
		defer a.fed.raise()
		a.prepareErr = a.checkGroups(ctx)
		if a.prepareErr != nil {
			return a.prepareErr
		}

		queues, allAsked, err := a.prepareQueues(ctx, c)
		a.prepareErr = err
		if allAsked {
			return cmp.Or(a.save(ctx, func() bool { return a.record(c, queues) }), a.settlement.err)
		}
	}
	return cmp.Or(a.prepareErr, a.settlement.err)
}

// cutIsAppended reports whether every partition takes appends and has its batches of the cut, if any. It needs mu.
func (a *advancer) cutIsAppended() bool {
	for p := range a.followed() {
		takesAppends := p.open && p.Err == nil
		belowCut := a.state.Cut != nil && p.End < p.Limit
		if !takesAppends || belowCut {
			return false
		}
	}
	return true
}

// findCut returns a new cut, or nil. With Loose, the ends of a round stand in for one once they are stored.
func (a *advancer) findCut() (c *cut.Cut) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if !a.Loose {
		c, a.rounds.obstacle = a.finder.Next()
		a.rounds.judged = true
		return c
	}

	c = a.rounds.loose
	if c == nil {
		return nil
	}
	for p := range a.followed() {
		if p.Stored < c.Ends[p.id()] {
			return nil
		}
	}

	a.rounds.loose = nil
	return c
}

// partitionsOf returns the partitions of a cut, or false if it no longer fits them. It needs mu.
func (a *advancer) partitionsOf(c *cut.Cut) (parts map[cut.Partition]*partition, fits bool) {
	parts = map[cut.Partition]*partition{}
	for p := range a.followed() {
		switch end, covered := c.Ends[p.id()]; {
		case !covered, // the partition is newer than the round
			end < p.Limit,  // commits above the cut may be in the partition already
			end > p.Stored, // a promotion would lack batches of the cut
			!p.topic.fed(), // the copy is about to be made anew
			a.undecided(p): // the source hides the decisions that the Finder needed
			return nil, false
		}
		parts[p.id()] = p
	}
	return parts, len(parts) == len(c.Ends) // or a topic has failed or gone since the round
}

// record makes a cut that of the state, unless the topics or their limits have changed since its round began.
func (a *advancer) record(c *cut.Cut, queues []journal.QueuePosition) bool {
	round := slices.IndexFunc(a.rounds.begun, func(b begun) bool { return b.at.Equal(c.Time) })
	parts, fits := a.partitionsOf(c)
	if givenUp := round < 0; givenUp || !fits {
		return false
	}

	recorded := &journal.Cut{Time: c.Time.UTC(), After: a.rounds.begun[round].after}
	recorded.Logged = c.Logged
	recorded.Prepared = a.preparedOf(c)
	if c.Doubt != nil {
		recorded.Doubt = c.Doubt.String()
	}

	// The ends of the cut become the limits, which drain acts on once the state is saved.
	for id, p := range parts {
		// A new copy never had the records below its first log start.
		if was, start := max(p.Start, p.Floor), c.Starts[id]; start > was && !p.topic.New {
			a.Log.Info("the source has deleted records, and the copy follows", "partition", id.String(),
				"range", standby.Range(was, start))
		}
		p.Limit, p.Start = c.Ends[id], c.Starts[id]
		p.Commit = nil
	}
	for _, p := range parts {
		p.topic.New = false
	}

	// Each partition notes the producers whose open transactions a promotion must commit there. It aborts the others.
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

	a.state.Cut = recorded
	a.state.Offsets = a.offsetsOf(c)
	a.rounds.begun = a.rounds.begun[round+1:]
	a.setQueues(queues, func(id cut.Partition) bool { return parts[id] == nil })
	a.state.QueueRisks = append(a.state.QueueRisks, abandonedRisks(c)...)
	a.state.Uncovered = nil
	a.state.Damage = ""
	a.state.Progress.Cuts++
	return true
}

// abandonedRisks names the prepared transactions that a promotion would abort.
func abandonedRisks(c *cut.Cut) (risks []string) {
	for _, t := range c.Abandoned {
		risks = append(risks, fmt.Sprintf("the prepared transaction %s of %q is aborted even if its database has "+
			"committed, and a queue delivers the records that it acknowledges again", t.Prepared, t.ID))
	}
	return risks
}

// preparedOf returns the transactions that stay prepared in a promotion, with the offsets of the mirrored groups.
func (a *advancer) preparedOf(c *cut.Cut) (all []journal.Prepared) {
	for _, t := range c.Prepared {
		noted := journal.Prepared{ID: []byte(t.ID), Token: t.Token}
		for key, o := range t.Offsets {
			if a.filter.Group(key.Group) {
				noted.Offsets = append(noted.Offsets, journal.Offset{
					Group: []byte(key.Group), Topic: key.Topic, Partition: key.Index,
					Offset: o.Offset, Metadata: []byte(o.Metadata),
				})
			}
		}
		all = append(all, noted)
	}
	return all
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
	a.state.Offsets = a.offsetsOf(c)
	a.offsetsNotedAt = time.Now()
}

func keyOf(o journal.Offset) cut.OffsetKey {
	return cut.OffsetKey{Group: string(o.Group), Partition: cut.Partition{Topic: o.Topic, Index: o.Partition}}
}

// offsetsOf returns the group offsets of a cut, the last ones on topics that it leaves out, and the deletions that the
// target may not have seen.
func (a *advancer) offsetsOf(c *cut.Cut) (all []journal.Offset) {
	for key, o := range c.Offsets {
		if end, covered := c.Ends[key.Partition]; covered && a.filter.Group(key.Group) {
			all = append(all, journal.Offset{
				Group: []byte(key.Group), Topic: key.Topic, Partition: key.Index,
				Offset: max(min(o.Offset, end), journal.Deleted), Metadata: []byte(o.Metadata), Permanent: o.Permanent,
			})
		}
	}

	// An offset that the source has dropped stays in the state as a deletion until the target has taken that.
	for _, o := range a.state.Offsets {
		key := keyOf(o)
		_, covered := c.Ends[key.Partition]
		_, onSource := c.Offsets[key]
		onTarget := a.settlement.committed[key.Group][target.Partition{Topic: o.Topic, Partition: o.Partition}]
		deletedOnTarget := onTarget.Offset == journal.Deleted
		if !covered {
			all = append(all, o)
		} else if !onSource && !deletedOnTarget {
			all = append(all, journal.Offset{Group: o.Group, Topic: o.Topic, Partition: o.Partition, Offset: journal.Deleted})
		}
	}

	slices.SortFunc(all, func(x, y journal.Offset) int {
		return cmp.Or(bytes.Compare(x.Group, y.Group), cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	})
	return all
}
