package mirror

import (
	"context"

	"sekali/internal/front/fronttag"
	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/source"
)

// readBounds reads the bounds of the source's partitions. It passes on a floor of message ids only if the source had
// the copy's settings just before and just after.
//
// A window that is shortened by mistake raises the floor at once. When that is taken back, the source reads its ids
// from the log again. A copy does so only if it has had the shorter window too, and would otherwise lack them for good.
func (d *discovery) readBounds(ctx context.Context, ids []cut.Partition) map[cut.Partition]source.Bounds {
	copied := map[string]policy.Settings{}
	d.locked(func() {
		for name, t := range d.topics {
			if t.followed() && t.settings.Deduplicated() {
				copied[name] = t.settings
			}
		}
	})

	_, failedBefore := policy.CheckSettings(ctx, d.Source, copied)
	bounds := d.Source.Bounds(ctx, d.metadata, ids)
	_, failedAfter := policy.CheckSettings(ctx, d.Source, copied)

	for id, b := range bounds {
		same := copied[id.Topic] != nil && failedBefore[id.Topic] == nil && failedAfter[id.Topic] == nil
		if b.IDFloor > 0 && !same {
			b.IDFloor = fronttag.AllIDs
			bounds[id] = b
		}
	}
	return bounds
}
