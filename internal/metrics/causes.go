package metrics

import (
	"cmp"
	"slices"
	"time"

	"sekali/internal/health/diagnosis"
	"sekali/internal/health/unread"
	"sekali/internal/metrics/series"
)

// stalledSeconds is shown for groups and for queues, whose names never collide.
var stalledSeconds = series.NewDesc("sekali_group_stalled_seconds",
	"How long the coordinator has seen a group or a queue stand still, with the most likely cause. One that makes "+
		"progress has no series. The value is 0 with the `cause` `unknown` if its age is unknown, and with `beyond_end` "+
		"if its offset is beyond the end of the log.", "cause", "group")

// stall sums up the partitions of a group or a queue that are not abandoned.
type stall struct {
	id        string
	diagnoses []*diagnosis.Diagnosis
	concern   diagnosis.Concern
	age       time.Duration
	unknown   bool
}

// rank is highest for a warning without an age, since no other series can fire its alert.
func (s *stall) rank() int {
	if s.concern == diagnosis.Warning && s.age == 0 {
		return int(s.concern) + 1
	}
	return int(s.concern)
}

// showCauses covers those that have a diagnosis or an unknown age, the worst first.
func showCauses(out series.Sink, measured []unread.GroupBacklog) {
	var all []stall
	for id, parts := range unread.ByGroup(measured) {
		s := stall{id: id}
		for i := range parts {
			s.add(&parts[i])
		}

		s.unknown = s.unknown && s.age == 0
		if s.unknown || len(s.diagnoses) > 0 {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b stall) int {
		return cmp.Or(cmp.Compare(b.rank(), a.rank()), cmp.Compare(b.age, a.age), cmp.Compare(a.id, b.id))
	})

	causes := map[[2]string]float64{} // by cause and label; two long ids may have one label
	for _, s := range all[:min(len(all), groupSeriesMax)] {
		for _, d := range s.diagnoses {
			causes[[2]string{string(d.Cause), labelText(s.id)}] = d.For.Seconds()
		}
		if s.unknown {
			causes[[2]string{string(diagnosis.Unknown), labelText(s.id)}] = 0
		}
	}

	for key, seconds := range causes {
		out.Gauge(stalledSeconds, seconds, key[0], key[1])
	}
}

func (s *stall) add(at *unread.GroupBacklog) {
	if at.Abandoned {
		return
	}

	s.concern, s.age = max(s.concern, at.Concern), max(s.age, at.Alarming().Age)
	s.unknown = s.unknown || at.Unknown
	if at.Diagnosis != nil {
		s.diagnoses = append(s.diagnoses, at.Diagnosis)
	}
}
