package report

import (
	"context"
	"regexp"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/health/diagnosis"
	"sekali/internal/health/unread"
	"sekali/internal/share"
	"sekali/internal/web/console"
)

const (
	// These are the thresholds of SekaliGroupFallsBehind in docs/alerts.yml.
	lateAge     = 15 * time.Minute
	lateUsed    = 0.25
	lateUsedAge = time.Minute

	// lateWait bounds the reads, so that a slow bucket does not take the node off the overview.
	lateWait = time.Second
)

// consoleConsumer matches the groups of Kafka's console consumer, which never commits.
var consoleConsumer = regexp.MustCompile(`^console-consumer-[0-9]+$`)

func isLate(b unread.Backlog) bool {
	return b.Age > lateAge || b.Used > lateUsed && b.Age >= lateUsedAge
}

// standsStill reports whether the overview names a group before it is far behind. A deployment takes less time.
func standsStill(d *diagnosis.Diagnosis) bool {
	if d.Unproven && d.Cause.IsLoop() { // it is unknown for how long
		return true
	}
	return d.Cause != diagnosis.NoOffset && d.For >= diagnosis.CommitsWithin
}

// late lists the partitions in which a group or a queue of this node is far behind, and those in which a group stands
// still or has lost records.
func (s *Reporter) late() []console.Late {
	ctx, cancel := clock.WithTimeout(context.Background(), s.clk, lateWait)
	defer cancel()

	// Each may wait for a silent leader.
	queues := make(chan []console.Late, 1)
	go func() { queues <- s.lateQueues(ctx) }()
	groups := s.lateGroups(ctx)

	return slices.Concat(groups, <-queues)
}

func (s *Reporter) lateGroups(ctx context.Context) (all []console.Late) {
	listed := make(chan []group.Summary, 1)
	s.engine.Groups().Summaries(func(groups []group.Summary) { listed <- groups })

	for _, at := range s.unread.Measure(ctx, <-listed) {
		if at.Abandoned {
			continue
		}
		if at.Beyond {
			all = append(all, console.Late{Group: at.Group, Topic: at.TP().Topic, Cause: diagnosis.BeyondEnd})
			continue
		}

		b := at.Alarming()
		l := console.Late{Group: at.Group, Topic: at.TP().Topic, Age: b.Age, Maybe: at.Unknown, Early: !isLate(b)}

		d := s.unread.Stalled(at.Group)
		if d != nil && d.Topic == l.Topic { // a viewer may see only some topics
			l.Cause = d.Cause
		}

		if !l.Early || l.Cause != "" && d.Number == at.TP().Partition && standsStill(d) {
			all = append(all, l)
		}
	}
	for _, l := range s.unread.Lost() {
		all = append(all, console.Late{Group: l.Group, Topic: l.Topic, Lost: l.Offsets})
	}
	return slices.DeleteFunc(all, func(l console.Late) bool { return consoleConsumer.MatchString(l.Group) })
}

func (s *Reporter) lateQueues(ctx context.Context) (all []console.Late) {
	listed := make(chan []share.Queue, 1)
	s.engine.Groups().Queues().All(func(queues []share.Queue) { listed <- queues })

	// Each partition is measured alone, because a viewer may see only some topics. A paused queue is named anyway.
	var parts []share.Queue
	for _, q := range slices.DeleteFunc(<-listed, func(q share.Queue) bool { return q.Paused }) {
		for one := range slices.Chunk(q.Partitions, 1) {
			parts = append(parts, share.Queue{Group: q.Group, Partitions: one})
		}
	}

	measured := s.unread.MeasureQueues(parts)
	measured.Date(ctx)
	for i, b := range measured.Backlogs {
		if isLate(b) {
			all = append(all, console.Late{Group: parts[i].Group, Topic: parts[i].Partitions[0].Topic, Queue: true, Age: b.Age})
		}
	}
	return all
}
