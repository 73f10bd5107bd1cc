package mirrorapi

import (
	"fmt"
	"slices"

	"sekali/internal/cluster"
	"sekali/internal/engine"
	"sekali/internal/front/fronttag"
	"sekali/internal/mirror/owner"
)

// obstruction returns what would hold up the writes of a mirror's takeover now.
func (s *Handlers) obstruction(mirror string) fronttag.Obstruction {
	o, view := fronttag.Obstruction{DiskFull: s.node.Core.AnyDiskFull()}, s.node.Topology.View()
	if view == nil || mirror == "" {
		return o
	}

	var unwritable []string
	for _, t := range s.node.Store.Catalog().ByID {
		if by, _ := owner.Parse(t.Config.Mirror); by.Name != mirror && t.Name != engine.OffsetsTopic {
			continue
		}
		for i := range int32(len(t.Partitions)) {
			if p := view.Partition(cluster.TP{Topic: t.ID, Partition: i}); p != nil && liveInSync(view, p) < p.Floor {
				unwritable = append(unwritable, fmt.Sprintf("%s-%d", t.Name, i))
			}
		}
	}
	if len(unwritable) > 0 {
		o.Unwritable = slices.Min(unwritable)
	}
	return o
}

func liveInSync(v *cluster.View, p *cluster.Partition) (n int) {
	for _, id := range p.ISR {
		if v.Live(id) {
			n++
		}
	}
	return n
}
