package metrics

import (
	"cmp"
	"slices"
	"strings"

	"sekali/internal/metrics/series"
)

// retentionUsed is shown for groups and for queues, whose names never collide.
var retentionUsed = series.NewDesc("sekali_group_retention_used_ratio",
	"How much of its topic's retention a group's oldest unread record, or a queue's oldest due record, has used "+
		"up. At 1, retention may delete the record.", "group")

// figure is the value of a metric for one group or queue.
type figure struct {
	id    string
	value float64
}

// showLargest makes series of the largest figures.
//
// Each metric chooses its own: a stopped group on a quiet topic is among the oldest, and not among those that lag most.
func showLargest(out series.Sink, desc *series.Desc, all []figure) {
	for _, f := range largest(all) {
		out.Gauge(desc, f.value, labelText(f.id))
	}
}

// largest returns as many figures as a metric shows. Of two with the same label it takes the first.
func largest(all []figure) (chosen []figure) {
	slices.SortFunc(all, func(a, b figure) int {
		return cmp.Or(cmp.Compare(b.value, a.value), strings.Compare(a.id, b.id))
	})

	seen := map[string]bool{}
	for _, f := range all[:min(len(all), groupSeriesMax)] {
		if name := labelText(f.id); !seen[name] {
			seen[name] = true
			chosen = append(chosen, f)
		}
	}
	return chosen
}
