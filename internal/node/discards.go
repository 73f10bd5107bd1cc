package node

import (
	"fmt"

	"sekali/internal/cluster/status"
	"sekali/meta"
)

// discardFindings lists what the start has left out. They count as resolved: a copy that lacks records because of them
// shows as out of sync or offline.
func (n *Node) discardFindings() (all []status.Finding) {
	const listedMax = 20 // the log has them all
	st := n.Store()
	discards := st.WALDiscards()
	for _, d := range discards[:min(len(discards), listedMax)] {
		all = append(all, status.Finding{Kind: status.KindDiscarded, Text: d.Text, Resolved: true})
	}

	if r := st.Recovery(); r.CutBytes > 0 {
		all = append(all, status.Finding{Kind: status.KindDiscarded, Resolved: true,
			Text: fmt.Sprintf("the start has cut %d torn or damaged bytes, with %d whole batches, from the ends of "+
				"partitions; its log names them", r.CutBytes, r.CutBatches)})
	}

	if cut := meta.Cut(n.cfg.Meta); cut != nil {
		all = append(all, status.Finding{Kind: status.KindDiscarded, Text: cut.Error(), Resolved: true})
	}
	return all
}
