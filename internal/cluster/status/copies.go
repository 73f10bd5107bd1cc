package status

import (
	"cmp"
	"slices"
)

// Copy is what a replica holds of a partition that has no leader.
type Copy struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Node      int32  `json:"node"` // set by Merge
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
	LastEpoch int32  `json:"last_epoch"` // -1: it has no batch
	Bytes     int64  `json:"bytes"`
}

func (s *Status) addCopies(reports []*Report) {
	type name struct {
		topic     string
		partition int32
	}
	copies := map[name][]Copy{}
	for _, r := range reports {
		for _, c := range r.Copies {
			c.Node = r.Node
			copies[name{c.Topic, c.Partition}] = append(copies[name{c.Topic, c.Partition}], c)
		}
	}

	for i, p := range s.Unhealthy {
		s.Unhealthy[i].Copies = slices.SortedFunc(slices.Values(copies[name{p.Topic, p.Partition}]), func(a, b Copy) int {
			return slices.Index(p.Replicas, a.Node) - slices.Index(p.Replicas, b.Node)
		})
	}
}

// BestCopy returns the copy whose election loses the least: that of Ahead, or the one that has followed the latest
// leader the furthest.
func (p Partition) BestCopy() (Copy, bool) {
	if i := slices.IndexFunc(p.Copies, func(c Copy) bool { return p.Ahead != nil && c.Node == *p.Ahead }); i >= 0 {
		return p.Copies[i], true
	}
	awaitsAhead := p.Ahead != nil && !slices.Contains(p.GivenUp, *p.Ahead)
	if len(p.Copies) == 0 || awaitsAhead {
		return Copy{}, false
	}

	return slices.MaxFunc(p.Copies, func(a, b Copy) int {
		// A copy without a batch has no epoch to compare.
		if min(a.LastEpoch, b.LastEpoch) < 0 {
			return cmp.Compare(a.End, b.End)
		}
		return cmp.Or(cmp.Compare(a.LastEpoch, b.LastEpoch), cmp.Compare(a.End, b.End))
	}), true
}
