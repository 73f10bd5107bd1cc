package metrics

import "sekali/group"

// surveyShards is survey on a cluster node. It covers the groups that this node coordinates, and of their lag the
// partitions that have a replica here. It waits for no other node.
func (c *groupCollector) surveyShards() (infos []group.Info, lags []groupLag) {
	listed := make(chan []group.Summary, 1)
	c.groups.Summaries(func(all []group.Summary) { listed <- all })
	catalog := c.store.Catalog()
	for _, s := range <-listed {
		infos = append(infos, s.Info)
		if len(s.Offsets) > 0 {
			lags = append(lags, lagOf(catalog, s.Group, s.Offsets))
		}
	}
	sortLags(lags)
	return infos, lags
}
