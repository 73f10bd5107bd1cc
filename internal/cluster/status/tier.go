package status

import "sekali/internal/tier/tierstatus"

// WithTier, as the content of Tag in a request, asks for Report.Tier as well.
const WithTier = "tier"

// MergeTier is the state of tiering that follows from such reports. failures says why other nodes sent none.
func MergeTier(reports []*Report, failures map[int32]error) *tierstatus.Status {
	nodes := map[int32]*tierstatus.Node{}
	for _, r := range reports {
		nodes[r.Node] = r.Tier
	}
	return tierstatus.Merge(nodes, failures)
}
