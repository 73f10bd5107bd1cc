package takeover

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// Choice is what a switch does with the positions that may be stale.
type Choice string

// Without one of these, such positions stop a switch.
const (
	Remove Choice = "remove"
	Keep   Choice = "keep"
)

// ErrUndecided means that a switch was refused because of Plan.UndecidedPositions.
var ErrUndecided = retry.Final(errors.New("the adopted topics have positions that the source lacks"))

func undecidedError(all []target.GroupPosition) error {
	if len(all) == 0 {
		return nil
	}

	names := make([]string, len(all))
	for i, p := range all {
		names[i] = fmt.Sprintf("offset %d of %q in %s-%d", p.Offset, p.Group, p.Topic, p.Partition)
	}
	return fmt.Errorf("%w: %s", ErrUndecided, some(names))
}

// verdicts is what a switch knows about the positions that the source lacks.
type verdicts struct {
	deleted func(context.Context, cut.OffsetKey) bool // the source is known to have deleted a group offset
	choice  Choice
}

// proven is false without a source.
func (v verdicts) proven(ctx context.Context, p target.GroupPosition) bool {
	at := cut.Partition{Topic: p.Topic, Index: p.Partition}
	return v.deleted != nil && !p.Queue && v.deleted(ctx, cut.OffsetKey{Group: p.Group, Partition: at})
}

// findPositions adds the positions in the copies that the source does not have to a plan. They are from before an
// adoption, or from a test, and their groups would skip the records below them (M11). busy are the groups with members.
//
// A switch needs no plan, so by itself it removes only what is proven stale: the source has the group without that
// offset, or has deleted the offset. In a copy that the mirror has created, any other position was committed by a
// reader of these very records, and stays. In an adopted one it may be left from before, and only the operator knows.
func (plan *Plan) findPositions(
	ctx context.Context, c *target.Client, a *standby.Audit, busy []string, v verdicts,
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
	denied = slices.DeleteFunc(denied, func(g string) bool { return !filter.Group(g) })
	if len(denied) > 0 {
		plan.Notes = append(plan.Notes, "the target's user may not describe these groups, which keep any offsets that "+
			"they have in the copies: "+quoted(denied))
	}

	wanted := map[target.GroupPosition]bool{}
	mirrored := map[string]bool{}
	for _, o := range s.Offsets {
		key := target.GroupPosition{Group: string(o.Group), Topic: o.Topic, Partition: o.Partition}
		wanted[key] = o.Offset != journal.Deleted
		mirrored[key.Group] = true
	}
	for _, q := range s.Queues { // a queue has all partitions of a topic, or none
		wanted[target.GroupPosition{Group: string(q.Group), Queue: true, Topic: q.Topic}] = true
	}

	topics := map[string]journal.Topic{}
	for _, t := range s.Topics {
		topics[t.Name] = t
	}

	for _, p := range found {
		key := p
		key.Offset = 0
		if p.Queue {
			key.Partition = 0
		}

		// The source is known to have no such position if a cut covers the topic, or the mirror has read the group.
		// A loose mirror sees only the groups that its user may describe.
		t := topics[p.Topic]
		covered := s.Consistent() && !t.New
		known := t.HasCopy() && t.Followed() && (covered || mirrored[p.Group])
		stale := mirrored[p.Group] && !p.Queue
		active := slices.Contains(busy, p.Group)

		switch into := &plan.RemainingPositions; {
		case wanted[key]:
			// commitOffsets gives it the source's value.
		case !filter.Group(p.Group), s.Damage != "", active && !p.Queue && !mirrored[p.Group]:
			// The group is excluded or the target's own, or the journal may have forgotten what the source has.
			*into = append(*into, p)
		case known && (!s.Promotion.Switch || stale || v.proven(ctx, p)), v.choice == Remove && !t.Created,
			slices.Contains(s.Promotion.Removed, p):
			plan.RemovedPositions = append(plan.RemovedPositions, p)
			if active {
				plan.BusyGroups = append(plan.BusyGroups, p.Group)
			}
		default:
			if s.Promotion.Switch && s.Promotion.Step == journal.NotBegun && !t.Created && v.choice != Keep {
				into = &plan.UndecidedPositions
			}
			*into = append(*into, p)
		}
	}

	slices.Sort(plan.BusyGroups)
	plan.BusyGroups = slices.Compact(plan.BusyGroups)
	slices.SortFunc(plan.RemovedPositions, target.GroupPosition.Compare)
	plan.RemovedPositions = slices.Compact(plan.RemovedPositions)
	return nil
}

// commitOffsets gives the groups and queues the positions of the cut, and removes those that the plan names (M11).
func (p *promotion) commitOffsets(ctx context.Context) error {
	groups := standby.Groups(p.audit.State.Offsets, p.audit.Copies)
	queues := map[string][]string{}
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

	busy, failed := standby.EachGroup(groups, func(group string, want standby.Offsets) error {
		return p.journal.Target.CommitOffsets(ctx, group, want)
	})
	busyQueues, failedQueues := p.resetQueues(ctx, queues)
	p.plan.BusyGroups = append(busy, busyQueues...)
	if len(p.plan.BusyGroups) > 0 {
		return busyError(p.plan.BusyGroups)
	}
	if err := p.passOver(append(failed, failedQueues...)); err != nil {
		return err
	}
	if err := p.stageOffsets(ctx); err != nil {
		return err
	}
	return p.linkLetters(ctx)
}

// passOver makes risks of the groups that the target rejects, so that they need not keep all topics read-only. An error
// that may pass is returned for a repeat, unless the mirror has already waited for it in vain.
func (p *promotion) passOver(failed []standby.GroupError) error {
	s := p.audit.State
	for _, e := range failed {
		if !e.Lasting() && !slices.Contains(s.Rejections, e.Risk()) {
			return e
		}
	}

	for _, e := range failed {
		p.audit.Risks = append(p.audit.Risks, e.Risk())
		p.plan.RemovedPositions = slices.DeleteFunc(slices.Clone(p.plan.RemovedPositions),
			func(at target.GroupPosition) bool { return at.Group == e.Group })
	}
	if err := p.checkRisks(); err != nil {
		return err
	}

	p.plan.Risks = risksOf(p.audit)
	p.plan.UnsetPositions = positionsOf(s, failed)
	s.Promotion.Accepted, s.Promotion.Unset = p.plan.Risks, p.plan.UnsetPositions
	s.Promotion.Removed = p.plan.RemovedPositions
	return nil
}

// positionsOf returns what the cut has for some groups and queues.
func positionsOf(s *journal.State, failed []standby.GroupError) (all []target.GroupPosition) {
	add := func(group []byte, at target.GroupPosition) {
		at.Group = string(group)
		if at.Offset >= 0 && slices.ContainsFunc(failed, func(e standby.GroupError) bool { return e.Group == at.Group }) {
			all = append(all, at)
		}
	}

	for _, o := range s.Offsets {
		add(o.Group, target.GroupPosition{Topic: o.Topic, Partition: o.Partition, Offset: o.Offset})
	}
	for _, q := range s.Queues {
		add(q.Group, target.GroupPosition{Queue: true, Topic: q.Topic, Partition: q.Partition, Offset: q.Start})
	}
	return all
}
