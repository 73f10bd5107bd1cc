package report

import (
	"context"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/health/diagnosis"
	"sekali/internal/health/unread"
	"sekali/internal/web/console"
)

// lateWait bounds the reads, so that a slow bucket does not take the node off the overview.
const lateWait = time.Second

// late lists the partitions in which a group or a queue of this node gives concern, or a group has lost records.
func (s *Reporter) late() (all []console.Late) {
	ctx, cancel := clock.WithTimeout(context.Background(), s.clk, lateWait)
	defer cancel()

	// Each may wait for a silent leader.
	ofQueues := make(chan []unread.GroupBacklog, 1)
	go func() {
		measured := s.unread.MeasureQueues(s.listQueues())
		measured.Date(ctx)
		ofQueues <- measured.Parts
	}()

	listed := make(chan []group.Summary, 1)
	s.engine.Groups().Summaries(func(groups []group.Summary) { listed <- groups })
	ofGroups := s.unread.Measure(ctx, <-listed)

	for _, at := range slices.Concat(ofGroups, <-ofQueues) {
		if at.Concern == diagnosis.Fine {
			continue
		}

		l := console.Late{
			Group: at.Group, Topic: at.TP().Topic, Queue: at.Queue, Age: at.Alarming().Age, Maybe: at.Unknown,
			Early: at.Concern < diagnosis.Warning,
		}
		if at.Diagnosis != nil {
			l.Cause = at.Diagnosis.Cause
		}
		all = append(all, l)
	}

	for _, l := range s.unread.Lost() {
		if !unread.ConsoleConsumer.MatchString(l.Group) {
			all = append(all, console.Late{Group: l.Group, Topic: l.Topic, Lost: l.Offsets})
		}
	}
	return all
}
