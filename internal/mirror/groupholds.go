package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"sekali/internal/mirror/policy"
)

// groupHolds is the outcome of copying the holds of consumer groups.
type groupHolds struct {
	at    time.Time // zero if the next cut must look again
	risks []string

	// copied are the groups to which this run has given a hold. Only theirs is ever taken away, since any other may be
	// one that an operator has set on the target.
	copied map[string]bool
}

// copyGroupHolds gives the target's groups the holds that they have on mirrored topics, unless it has done so recently.
// It asks for none unless the source says that retention waits for some group in a followed topic.
func (a *advancer) copyGroupHolds(ctx context.Context) error {
	anyHeld := false
	a.locked(func() {
		for name, t := range a.topics {
			anyHeld = anyHeld || (t.followed() && a.metadata.Topics[name].GroupHeld)
		}
	})

	was := a.groupHolds
	if !anyHeld && len(was.copied) == 0 {
		a.groupHolds = groupHolds{}
		return nil
	}
	if time.Since(was.at) < policyTicks*a.tick {
		return nil
	}

	scope := policy.Scope{Topic: a.filter.Topic, Group: a.filter.Group}
	source, err := policy.ReadGroupHolds(ctx, a.Source, scope)
	if a.isRejection(err) {
		a.groupHolds.at = time.Now()
		a.groupHolds.risks = []string{fmt.Sprintf("groups hold retention back on the source, but cannot be listed: %v", err)}
		return nil
	}
	if err != nil {
		return err
	}
	return a.syncGroupHolds(ctx, source, scope)
}

// syncGroupHolds leaves a risk for each group whose hold it cannot copy. Such a group holds up no cut.
func (a *advancer) syncGroupHolds(ctx context.Context, source map[string]policy.GroupHold, scope policy.Scope) error {
	now := groupHolds{at: time.Now(), copied: map[string]bool{}}
	maps.Copy(now.copied, a.groupHolds.copied)

	due := maps.Clone(now.copied)
	for name, h := range source {
		due[name] = due[name] || h.Covers(scope) || h.Unread != nil || (h.On && !h.Listed)
	}
	maps.DeleteFunc(due, func(_ string, is bool) bool { return !is })

	names := slices.Sorted(maps.Keys(due))
	has, err := policy.TargetGroupHolds(ctx, a.journal.Target, names)
	if err != nil {
		return err
	}

	for _, name := range names {
		h := source[name]
		if h.On && !h.Listed {
			now.at = time.Time{}
			now.risks = append(now.risks, fmt.Sprintf("group %q holds retention back on the source, but its coordinator "+
				"has not said yet in which topics", name))
			continue
		}

		err := cmp.Or(h.Unread, has[name].Unread)
		if err == nil {
			err = policy.SyncGroupHold(ctx, a.journal.Target, name, h, has[name], scope)
		}

		switch {
		case err == nil && h.Covers(scope):
			now.copied[name] = true
		case err == nil:
			delete(now.copied, name)
		case a.isRejection(err):
			now.risks = append(now.risks, fmt.Sprintf("retention on the target may delete what group %q has not read, "+
				"because its hold cannot be copied: %v; correct that, or run the mirror with --exclude-groups", name, err))
		default:
			return err
		}
	}

	a.groupHolds = now
	return nil
}
