package node

import (
	"fmt"
	"slices"
	"strings"

	"sekali/internal/cluster/status"
	"sekali/segment"
)

// damageFindings names each partition of a single node in which consumers meet damaged records. On a cluster the healer
// does that.
func (n *Node) damageFindings() (all []status.Finding) {
	if n.cfg.Cluster != nil {
		return nil
	}

	for name, t := range n.store.Catalog().ByName {
		for i, l := range t.Partitions {
			if l == nil || l.Err() != nil { // the status shows it as offline
				continue
			}

			isDeleted := func(d *segment.DamageError) bool { return d.Next <= l.Offsets().Start }
			damage := slices.DeleteFunc(l.Damage(), isDeleted)
			if len(damage) == 0 {
				continue
			}

			text := fmt.Sprintf("offsets %d to %d are damaged and not served", damage[0].First, damage[0].Next-1)
			if more := len(damage) - 1; more > 0 {
				text += fmt.Sprintf(", like %d more ranges", more)
			}
			all = append(all, status.Finding{
				Kind: status.KindDamaged, Partition: fmt.Sprintf("%s-%d", name, i), Text: text,
				Help: "stop the node and copy its directory; then restore " + damage[0].Path + " from a copy that has all " +
					"its records, or give up the damaged records: sekali check --repair " + n.cfg.Store.Dir,
			})
		}
	}

	slices.SortFunc(all, func(a, b status.Finding) int { return strings.Compare(a.Partition, b.Partition) })
	return all
}

// metadataFailed reports the failure after which the metadata of a single node accepts no changes.
func (n *Node) metadataFailed(err error) {
	n.log.Error("topics and settings cannot change; check the disk, then restart", "err", err)

	f := status.Finding{Kind: status.KindMetadataFailed, Text: fmt.Sprintf("topics and settings cannot change (%v)", err),
		Help: "check the disk, then restart the node"}
	n.Watchers.Add(func() []status.Finding { return []status.Finding{f} })
}
