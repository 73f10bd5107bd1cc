package report

import "sekali/internal/tier/tierstatus"

// Tier returns this node's state of tiering, or nil if that is off.
func (s *Reporter) Tier() *tierstatus.Node {
	tier := s.core.Tier()
	if tier == nil {
		return nil
	}
	n := tier.Status()
	for _, t := range s.store.Catalog().ByName {
		if t.Config.Tier.On {
			n.Tiered += len(t.Partitions)
		}
	}
	return &n
}
