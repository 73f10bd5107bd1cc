package mirror

import (
	"context"
	"maps"
	"slices"

	"sekali/internal/mirror/cut"
)

// noteUncovered records the matching topics that the cut knows nothing of, before the target gets them. A new topic
// cannot be told from an old one that was hidden, so each is a risk until the next cut, unless it was never used.
func (d *discovery) noteUncovered(ctx context.Context) error {
	var ids []cut.Partition
	d.locked(func() {
		for name, t := range d.metadata.Topics {
			if d.topics[name] != nil || !d.filter.Topic(name) || slices.Contains(d.state.Uncovered, name) {
				continue
			}
			for i := range t.Partitions {
				ids = append(ids, cut.Partition{Topic: name, Index: int32(i)})
			}
		}

		if len(ids) > 0 {
			d.rounds.begun = nil // their cuts would lack these topics too
		}
		if d.state.Cut == nil {
			ids = nil
		}
	})
	if len(ids) == 0 {
		return nil
	}

	used := d.usedTopics(ctx, ids)
	return d.save(ctx, func() bool {
		d.state.Uncovered = slices.Concat(d.state.Uncovered, used)
		return len(used) > 0
	})
}

// usedTopics returns the topics of those partitions that may have records or group offsets.
func (d *discovery) usedTopics(ctx context.Context, ids []cut.Partition) []string {
	bounds := d.Source.Bounds(ctx, d.metadata, ids)
	unconfirmed := d.Source.Confirm(ctx, d.metadata, ids)

	used := map[string]bool{}
	for id, b := range bounds {
		if b.End > 0 || b.Err != nil || unconfirmed != nil {
			used[id.Topic] = true
		}
	}
	for key := range d.finder.Offsets() {
		if _, asked := bounds[key.Partition]; asked {
			used[key.Topic] = true
		}
	}

	return slices.Sorted(maps.Keys(used))
}
