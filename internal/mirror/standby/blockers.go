package standby

import (
	"context"
	"fmt"
	"slices"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/target"
)

// Blockers names what on the target would hold up the steps of a promotion, however good its cut is.
func Blockers(ctx context.Context, c *target.Client, name string, s *journal.State) (found []string, _ error) {
	if s.Promotion.Step == journal.Done {
		return nil, nil
	}

	o, err := c.Obstruction(ctx, name)
	if o.DiskFull {
		found = append(found, target.ErrDiskFull.Error()+"; add space, because a promotion has only a small reserve, "+
			"and clients could not write after it")
	}
	if o.Unwritable != "" {
		found = append(found, o.Unwritable+" has too few live replicas on the target to take a promotion's writes; "+
			"to see why, run: sekali cluster status"+c.Flags)
	}
	if err != nil || s.Promotion.Step >= journal.Committed {
		return found, err
	}

	groups, err := c.Groups(ctx)
	mirrored, queues := mirroredGroups(s), s.QueueNames()
	for _, g := range groups {
		switch {
		case !mirrored[g.Name]:
		case g.Busy:
			found = append(found, fmt.Sprintf("group %q has members on the target, which stop a takeover; stop them, "+
				"or run the mirror with --exclude-groups", g.Name))
		case g.Queue != slices.Contains(queues, g.Name):
			found = append(found, fmt.Sprintf("%q is a queue on one side and a consumer group on the other, so it cannot "+
				"get its positions; delete it on the target, or run the mirror with --exclude-groups", g.Name))
		}
	}
	return found, err
}
