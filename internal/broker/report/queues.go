package report

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/health/diagnosis"
	"sekali/internal/health/unread"
	"sekali/internal/share"
	"sekali/internal/share/queues"
	"sekali/internal/web/console"
)

func (s *Reporter) listQueues() []share.Queue {
	listed := make(chan []share.Queue, 1)
	s.engine.Groups().Queues().All(func(all []share.Queue) { listed <- all })
	return <-listed
}

// reportQueues adds the share groups to a report's groups.
func (s *Reporter) reportQueues(r *console.Report, q *console.Query) {
	service := s.engine.Groups().Queues()
	all := slices.DeleteFunc(s.listQueues(), func(queue share.Queue) bool {
		inTopic := slices.ContainsFunc(queue.Partitions, func(p share.Progress) bool { return p.Topic == q.Topic })
		return q.Members && queue.Group != q.Group || q.Unread && q.Topic != "" && !inTopic
	})

	backlogs := map[string][]unread.GroupBacklog{}
	if q.Unread {
		measured := s.unread.MeasureQueues(all)
		measured.Date(context.Background())
		backlogs = maps.Collect(unread.ByGroup(measured.Parts))
	}

	for _, queue := range all {
		info, code := api.Await(func(done func(queues.Info, *kerr.Error)) { service.Describe(queue.Group, done) })
		if code != nil {
			r.Loading = r.Loading || code != kerr.GroupIDNotFound
			continue
		}

		out := console.Group{ID: queue.Group, Type: share.Type, State: info.State, Size: len(info.Members)}
		set := s.settings.OfQueue(queue.Group)
		out.Idle, out.HasSettings = queue.Idle, true
		out.LetterTopic = set.DeadTopic
		out.Paused, out.Ordered = set.Paused, set.Ordered
		if q.Members {
			out.Settings = s.store.GroupConfig(queue.Group)
			service.Date(context.Background(), queue)
			s.unread.DiagnoseQueue(context.Background(), backlogs[queue.Group])
		}

		out.Diagnosis = unread.Verdict(backlogs[queue.Group])
		concerns := map[console.TP]diagnosis.Concern{}
		for _, at := range backlogs[queue.Group] {
			concerns[console.TP{Topic: at.TP().Topic, Partition: at.TP().Partition}] = at.Concern
		}

		for _, p := range queue.Partitions {
			backlog := &console.Backlog{Done: p.DoneCount(), Locked: p.Acquired, Claimed: p.Staged, Dead: p.Dead,
				Delayed: p.Delayed, Parked: p.Parked, Held: p.Held, Letters: p.Lettered, Dropped: p.Dropped}
			if p.OldestMs > 0 {
				backlog.Oldest = clock.Millis(max(s.clk.Wall()-p.OldestMs, 1))
			}
			tp := console.TP{Topic: p.Topic, Partition: p.Partition}
			out.Offsets = append(out.Offsets, console.Committed{TP: tp, Offset: p.Start, Queue: backlog, Concern: concerns[tp]})
		}

		for i := 0; q.Members && i < len(info.Members); i++ {
			out.Members = append(out.Members, queueMember(&info.Members[i]))
		}
		r.Groups = append(r.Groups, out)
	}
}

func queueMember(m *queues.Member) console.Member {
	out := console.Member{ID: m.ID, ClientID: m.ClientID, Host: strings.TrimPrefix(m.Host, "/")}
	for _, t := range m.Assigned {
		for p := range t.Partitions {
			out.Assigned = append(out.Assigned, console.TP{Topic: t.Name, Partition: p})
		}
	}
	return out
}
