package metrics

import (
	"cmp"
	"slices"
	"strings"

	"sekali/group"
	"sekali/internal/clock"
	"sekali/internal/metrics/series"
	"sekali/internal/node/holes"
	"sekali/internal/share"
	"sekali/plog"
	"sekali/store"

	"github.com/twmb/franz-go/pkg/kerr"
)

// groupCollector asks the groups at the time of a scrape: how many there are in which state, their members, and how far
// behind the last stable offset what they committed lies. It implements series.Collector.
type groupCollector struct {
	groups  *group.Manager
	store   *store.Store
	leaders func() Leaders

	states, members, lag, behind *series.Desc
}

// WatchGroups shows the groups from now on; it is called once.
func (m *Metrics) WatchGroups(g *group.Manager, s *store.Store, leaders func() Leaders, clk clock.Clock) {
	desc := series.NewDesc
	m.registerDeadlined(OfGroups, &groupCollector{
		groups: g, store: s, leaders: leaders,
		states:  desc("sekali_groups", "Groups by protocol and state.", "type", "state"),
		members: desc("sekali_group_members", "Members of all groups, by protocol.", "type"),
		lag: desc("sekali_group_lag", "Offsets between what a group committed and the last stable offset, summed over "+
			"the partitions it committed for; told for the 500 groups of the largest lag.", "group"),
		behind: desc("sekali_groups_behind", "Groups whose committed offsets lie below the last stable offset."),
	}, clk)
}

// groupLag is one group with the offsets it has not committed.
type groupLag struct {
	id  string
	lag int64
}

// survey lists the groups and their lags, the largest first; false while they are being loaded.
func (c *groupCollector) survey() (infos []group.Info, lags []groupLag, ok bool) {
	if c.store.Clustered() {
		infos, lags = c.surveyShards()
		return infos, lags, true
	}
	type answer struct {
		infos []group.Info
		code  *kerr.Error
	}
	listed := make(chan answer, 1)
	c.groups.List(nil, nil, func(infos []group.Info, code *kerr.Error) { listed <- answer{infos, code} })
	a := <-listed
	if a.code != nil {
		return nil, nil, false
	}
	return a.infos, c.lags(a.infos), true
}

// Collect implements series.Collector. While the groups are being loaded it tells nothing.
func (c *groupCollector) Collect(out series.Sink) {
	infos, lags, ok := c.survey()
	if !ok {
		return
	}
	gauge := out.Gauge
	states := map[[2]string]int{}
	members := map[string]int{group.TypeClassic: 0, group.TypeConsumer: 0}
	for _, in := range infos {
		if in.Type == share.Type { // see queueCollector
			continue
		}
		states[[2]string{in.Type, in.State}]++
		members[in.Type] += in.Size
	}
	for s, n := range states {
		gauge(c.states, float64(n), s[0], s[1])
	}
	for kind, n := range members {
		gauge(c.members, float64(n), kind)
	}
	behind := 0
	for _, g := range lags {
		if g.lag > 0 {
			behind++
		}
	}
	gauge(c.behind, float64(behind))
	showLags(out, c.lag, lags)
}

// showLags makes series of the first lags.
func showLags(out series.Sink, desc *series.Desc, lags []groupLag) {
	seen := map[string]bool{}
	for _, g := range lags[:min(len(lags), groupSeriesMax)] {
		if name := labelText(g.id); !seen[name] {
			seen[name] = true
			out.Gauge(desc, float64(g.lag), name)
		}
	}
}

// lags computes the lag of every group that committed something, the largest first.
func (c *groupCollector) lags(infos []group.Info) []groupLag {
	type fetched struct {
		id  string
		all map[group.TP]group.Fetched
	}
	answers := make(chan fetched, len(infos))
	for _, in := range infos {
		c.groups.Fetch(group.FetchIn{Member: group.Member{Group: in.Group, Generation: -1}},
			func(all map[group.TP]group.Fetched, _ *kerr.Error) { answers <- fetched{in.Group, all} })
	}
	catalog, leaders := c.store.Catalog(), c.leaders()
	var out []groupLag
	for range infos {
		f := <-answers
		if len(f.all) == 0 {
			continue
		}
		out = append(out, lagOf(catalog, leaders, f.id, f.all))
	}
	sortLags(out)
	return out
}

func lagOf(c *store.Catalog, leaders Leaders, id string, offsets map[group.TP]group.Fetched) groupLag {
	g := groupLag{id: id}
	for tp, at := range offsets {
		g.lag += behind(c, leaders, tp, at.Offset.Offset)
	}
	return g
}

func sortLags(lags []groupLag) {
	slices.SortFunc(lags, func(a, b groupLag) int {
		return cmp.Or(cmp.Compare(b.lag, a.lag), strings.Compare(a.id, b.id))
	})
}

// behind is how many offsets a reader at this one has yet to read; what lies below the log start is gone.
func behind(c *store.Catalog, leaders Leaders, tp group.TP, offset int64) int64 {
	t := c.ByName[tp.Topic]
	if t == nil || int(tp.Partition) >= len(t.Partitions) || offset < 0 {
		return 0
	}
	if at, ok := leaders(t, tp.Partition); ok {
		return max(at.Stable-max(offset, at.Start), 0)
	}
	l := t.Partitions[tp.Partition]
	if l == nil || l.Err() != nil {
		return 0
	}
	at := plog.Tiered(l).Offsets()
	from := max(offset, at.Start)
	if t.Config.IDs.WindowMs > 0 { // most consumers never commit past dropped duplicates at the end
		return holes.End(l, from, at.Stable) - from
	}
	return max(at.Stable-from, 0)
}
