package metrics

import "sekali/group"

// surveyShards is survey on a cluster node. It covers the groups that this node coordinates.
func (c *groupCollector) surveyShards() (infos []group.Info, lags []groupLag) {
	listed := make(chan []group.Summary, 1)
	c.groups.Summaries(func(all []group.Summary) { listed <- all })

	catalog, leaders := c.store.Catalog(), c.leaders()
	for _, s := range <-listed {
		infos = append(infos, s.Info)
		if len(s.Offsets) > 0 {
			lags = append(lags, lagOf(catalog, leaders, s.Group, s.Offsets))
		}
	}
	sortLags(lags)
	return infos, lags
}
