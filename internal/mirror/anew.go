package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// copyAnew deletes a copy that met another replica's compaction, so that admit creates it again. If that could lose
// anything, the topic fails instead. The copy is not being fed, and no cut is recorded meanwhile.
func (d *discovery) copyAnew(ctx context.Context, t *topic, has target.Topic) error {
	var cause error
	var isNew bool
	d.locked(func() { cause, isNew = t.mixed, t.New })

	err := retry.Final(errors.New("a cut has covered it, it was adopted, or release 0.3.0 began it"))
	if isNew {
		err = d.deleteNew(ctx, t, has)
	}
	if retry.Temporary(err) || ctx.Err() != nil || errors.Is(err, target.ErrFenced) {
		return fmt.Errorf("%w; to copy it anew: %w", cause, cmp.Or(err, ctx.Err()))
	}

	return d.save(ctx, func() bool {
		if err != nil {
			d.fail(t, fmt.Sprintf("%v; it was not copied anew, because %v", cause, err))
			return true
		}
		for _, p := range t.parts {
			if p.Stored > 0 {
				d.Log.Warn("an unfinished copy was deleted, and is copied anew", "partition", p.id().String(),
					"range", standby.Range(0, p.Stored), "reason", cause)
			}
		}
		d.remove(t)
		return true
	})
}

// deleteNew deletes a copy that no cut has covered, if the source still has the topic and nobody has read the copy.
func (d *discovery) deleteNew(ctx context.Context, t *topic, has target.Topic) error {
	positions, _, err := d.Target.Positions(ctx, func(topic string) bool { return topic == t.Name })
	if err != nil {
		return err
	}
	if len(positions) > 0 {
		return retry.Final(fmt.Errorf("group %q has a position in it on the target", positions[0].Group))
	}

	d.ownSettings[t.Name], err = policy.TargetsOwn(ctx, d.Target.Kafka(), t.Name)
	if err != nil {
		return err
	}
	return d.journal.Target.Delete(ctx, has.ID)
}
