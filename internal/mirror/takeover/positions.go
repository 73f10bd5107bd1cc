package takeover

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// deletions reports whether the source is known to have deleted a group offset.
type deletions func(context.Context, cut.OffsetKey) bool

// has is false without a source.
func (d deletions) has(ctx context.Context, p target.GroupPosition) bool {
	at := cut.Partition{Topic: p.Topic, Index: p.Partition}
	return d != nil && !p.Queue && d(ctx, cut.OffsetKey{Group: p.Group, Partition: at})
}

// findPositions adds the positions in the copies that the source does not have to a plan. They are from before an
// adoption, or from a test, and their groups would skip the records below them (M11). busy are the groups with members.
//
// A switch shows no plan, so it removes only what is proven stale: the source has the group without that offset, or has
// deleted the offset. Any other position may belong to a group that only the target ever had.
func (plan *Plan) findPositions(
	ctx context.Context, c *target.Client, a *standby.Audit, busy []string, deleted deletions,
) error {
	s := a.State
	filter, err := s.Filter()
	if err != nil {
		return err
	}
	found, denied, err := c.Positions(ctx, a.Owns)
	if err != nil {
		return err
	}
	if denied = slices.DeleteFunc(denied, func(g string) bool { return !filter.Group(g) }); len(denied) > 0 {
		plan.Notes = append(plan.Notes, "the target's user may not describe these groups, which keep any offsets that "+
			"they have in the copies: "+quoted(denied))
	}
	wanted, mirrored, topics := map[target.GroupPosition]bool{}, map[string]bool{}, map[string]journal.Topic{}
	for _, o := range s.Offsets {
		key := target.GroupPosition{Group: string(o.Group), Topic: o.Topic, Partition: o.Partition}
		wanted[key], mirrored[key.Group] = o.Offset != journal.Deleted, true
	}
	for _, q := range s.Queues { // a queue has all partitions of a topic, or none
		wanted[target.GroupPosition{Group: string(q.Group), Queue: true, Topic: q.Topic}] = true
	}
	for _, t := range s.Topics {
		topics[t.Name] = t
	}
	for _, p := range found {
		key := p
		if key.Offset = 0; p.Queue {
			key.Partition = 0
		}
		// The source is known to have no such position if a cut covers the topic, or the mirror has read the group.
		// A loose mirror sees only the groups that its user may describe.
		t := topics[p.Topic]
		known := t.HasCopy() && t.Followed() && (s.Consistent() && !t.New || mirrored[p.Group])
		stale := mirrored[p.Group] && !p.Queue || slices.Contains(s.Promotion.Removed, p)
		switch active := slices.Contains(busy, p.Group); {
		case wanted[key]:
		case !filter.Group(p.Group), !known, s.Damage != "", active && !p.Queue && !mirrored[p.Group],
			s.Promotion.Switch && !stale && !deleted.has(ctx, p):
			plan.RemainingPositions = append(plan.RemainingPositions, p)
		default:
			if plan.RemovedPositions = append(plan.RemovedPositions, p); active {
				plan.BusyGroups = append(plan.BusyGroups, p.Group)
			}
		}
	}
	slices.Sort(plan.BusyGroups)
	slices.SortFunc(plan.RemovedPositions, target.GroupPosition.Compare)
	plan.BusyGroups, plan.RemovedPositions = slices.Compact(plan.BusyGroups), slices.Compact(plan.RemovedPositions)
	return nil
}

// commitOffsets gives the groups and queues the positions of the cut, and removes those that the plan names (M11).
func (p *promotion) commitOffsets(ctx context.Context) error {
	groups, queues := standby.Groups(p.audit.State.Offsets, p.audit.Copies), map[string][]string{}
	for _, old := range p.plan.RemovedPositions {
		switch {
		case !p.audit.Owns(old.Topic):
		case old.Queue:
			queues[old.Group] = slices.Compact(append(queues[old.Group], old.Topic))
		default:
			if groups[old.Group] == nil {
				groups[old.Group] = standby.Offsets{}
			}
			at := target.Partition{Topic: old.Topic, Partition: old.Partition}
			groups[old.Group][at] = target.Offset{Offset: journal.Deleted}
		}
	}
	busy, err := standby.EachGroup(groups, func(group string, want standby.Offsets) error {
		return p.journal.Target.CommitOffsets(ctx, group, want)
	})
	for name, topics := range queues {
		if failed := p.journal.Target.ForgetQueue(ctx, name, topics); errors.Is(failed, target.ErrGroupBusy) {
			busy = append(busy, name)
		} else if failed != nil {
			err = fmt.Errorf("queue %q on the target: %w", name, failed)
		}
	}
	if p.plan.BusyGroups = busy; len(busy) > 0 {
		return busyError(busy)
	}
	if err != nil {
		return err
	}
	return p.resetQueues(ctx)
}
