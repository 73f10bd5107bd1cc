package fsck

import (
	"fmt"
	"io"
	"slices"

	"sekali/internal/engine"
	"sekali/internal/feature"
	"sekali/internal/storage/store"
)

// mayHoldQueues reports whether share groups may keep their state in the partition. Its records cannot tell: all those
// of a group may be among the damaged ones.
func (p *partCheck) mayHoldQueues() bool {
	if p.out.Topic != engine.OffsetsTopic {
		return false
	}
	features, err := store.Features(p.k.fs, p.k.dir)
	return err != nil || slices.Contains(features, feature.ShareGroups)
}

// describeQueues says what the loss of records means for share groups.
func (r *repair) describeQueues(w io.Writer) {
	breached := slices.ContainsFunc(r.breaches, func(b breach) bool { return !b.kept })
	if r.queues && (breached || r.gone || r.cuts() || r.newStart >= 0 || len(r.shrunk) > 0) {
		fmt.Fprint(w, "  SHARE GROUPS of this partition may deliver finished records again. One that has lost all its\n"+
			"  records starts at the beginning of its topics. Before workers start, look at each with\n"+
			"  'sekali group describe', and reset those that are set back\n")
	}
}
