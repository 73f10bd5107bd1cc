package metrics

import (
	"context"

	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/health/unread"
	"sekali/internal/metrics/series"
	"sekali/internal/storage/store"

	"github.com/twmb/franz-go/pkg/kerr"
)

// groupCollector asks the groups at the time of a scrape: how many there are in which state, their members, and how far
// behind the last stable offset what they committed lies. It implements series.Collector.
type groupCollector struct {
	groups *group.Manager
	store  *store.Store
	unread *unread.Watcher

	states, members, lag, behind, age, lost *series.Desc
}

// WatchGroups shows the groups from now on; it is called once.
func (m *Metrics) WatchGroups(g *group.Manager, s *store.Store, u *unread.Watcher, clk clock.Clock) {
	desc := series.NewDesc
	m.registerDeadlined(OfGroups, &groupCollector{
		groups: g, store: s, unread: u,
		states:  desc("sekali_groups", "Groups, by protocol (`classic` or `consumer`) and state.", "type", "state"),
		members: desc("sekali_group_members", "Members of all groups, by protocol.", "type"),
		lag: desc("sekali_group_lag",
			"A group's lag in offsets, summed over the partitions in which records wait for the group. It should not "+
				"keep growing. A group whose lag is unknown has no series.", "group"),
		behind: desc("sekali_groups_behind", "Groups that have any lag."),
		age: desc("sekali_group_oldest_age_seconds",
			"How long the oldest record that a group has not committed has been waiting, or 0 if no record waits. "+
				"A group has no series if that is unknown, or if it has been gone for `offsets.retention.minutes`.",
			"group"),
		lost: desc("sekali_group_lost_records",
			"Offsets that were deleted before a group had read them, or that were unread when the group's committed "+
				"offsets expired. They count until an hour after the group has moved on.", "group"),
	}, clk)
}

// survey lists the groups that this node coordinates; false while a single node loads them.
func (c *groupCollector) survey() (groups []group.Summary, ok bool) {
	if !c.store.Clustered() {
		// Only the code is wanted, so the filter is a state that no group has.
		loading := make(chan bool, 1)
		c.groups.List([]string{"none"}, nil, func(_ []group.Info, code *kerr.Error) { loading <- code != nil })
		if <-loading {
			return nil, false
		}
	}

	listed := make(chan []group.Summary, 1)
	c.groups.Summaries(func(all []group.Summary) { listed <- all })
	return <-listed, true
}

// Collect implements series.Collector. While the groups are being loaded it tells nothing.
func (c *groupCollector) Collect(out series.Sink) {
	groups, ok := c.survey()
	if !ok {
		return
	}
	gauge := out.Gauge
	states := map[[2]string]int{}
	members := map[string]int{group.TypeClassic: 0, group.TypeConsumer: 0}
	for i := range groups {
		in := &groups[i].Info
		states[[2]string{in.Type, in.State}]++
		members[in.Type] += in.Size
	}
	for s, n := range states {
		gauge(c.states, float64(n), s[0], s[1])
	}
	for kind, n := range members {
		gauge(c.members, float64(n), kind)
	}
	c.showBacklogs(out, groups)
}

// groupBacklog sums up the partitions of a group. Those of abandoned topics count only for the lag, on which no alert
// depends.
type groupBacklog struct {
	unread.Backlog
	unknown, mayHaveLost bool // in one of them
	attended             bool // one of them is not abandoned
}

func sumByGroup(all []unread.GroupBacklog) map[string]*groupBacklog {
	backlogs := map[string]*groupBacklog{}
	for _, at := range all {
		b := backlogs[at.Group]
		if b == nil {
			b = new(groupBacklog)
			backlogs[at.Group] = b
		}

		b.unknown = b.unknown || at.Unknown
		if at.Abandoned {
			b.Lag += at.Lag
			continue
		}

		b.Add(at.Alarming())
		b.attended = true
		b.mayHaveLost = b.mayHaveLost || at.MayHaveLost
	}
	return backlogs
}

// showBacklogs covers the groups that have a committed or an implied offset, and those that have gone with a loss. A
// figure that is unknown is left out, since 0 would say that all is well.
func (c *groupCollector) showBacklogs(out series.Sink, groups []group.Summary) {
	measured := c.unread.MeasureAll(context.Background(), groups)
	backlogs := sumByGroup(measured)

	lost := map[string]int64{}
	for _, l := range c.unread.Lost() {
		lost[l.Group] += l.Offsets
	}

	var lags, ages, used, losses []figure
	behind := 0
	for id, b := range backlogs {
		if b.Lag > 0 || !b.unknown {
			lags = append(lags, figure{id, float64(b.Lag)})
		}
		if b.Lag > 0 {
			behind++
		}
		if b.attended && (b.Age > 0 || !b.unknown) {
			ages = append(ages, figure{id, b.Age.Seconds()})
			used = append(used, figure{id, b.Used})
		}
		if b.attended && lost[id] == 0 && !b.mayHaveLost {
			losses = append(losses, figure{id, 0})
		}
	}
	for id, offsets := range lost {
		losses = append(losses, figure{id, float64(offsets)})
	}

	out.Gauge(c.behind, float64(behind))
	showLargest(out, c.lag, lags)
	showLargest(out, retentionUsed, used)
	showLargest(out, c.lost, losses)
	showLargest(out, c.age, ages)
	showCauses(out, measured)
}
