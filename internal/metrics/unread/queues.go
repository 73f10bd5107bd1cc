package unread

import (
	"context"

	"sekali/group"
	"sekali/internal/front"
	"sekali/internal/front/dates"
	"sekali/internal/share"
)

// Queues are the queues of one measurement.
type Queues struct {
	w        *Watcher
	Backlogs []Backlog // in the order of the queues; the ages follow with Date

	asks   []dates.Ask
	askers []asker // one for each ask
}

// asker is the queue and the partition that an ask belongs to.
type asker struct {
	queue int
	in    *partition
}

// MeasureQueues finds the lags of queues, for which it may wait for the leaders on other nodes.
func (w *Watcher) MeasureQueues(all []share.Queue) *Queues {
	m := &Queues{w: w, Backlogs: make([]Backlog, len(all))}
	if w.node.Load() == nil {
		return m
	}

	v := w.newView()
	for i, q := range all {
		for j := range q.Partitions {
			progress := &q.Partitions[j]
			if p := v.partition(group.TP{Topic: progress.Topic, ID: progress.ID, Partition: progress.Partition}); p != nil {
				m.add(asker{i, p}, progress)
			}
		}
	}
	return m
}

func (m *Queues) add(by asker, progress *share.Progress) {
	if !by.in.stale {
		m.Backlogs[by.queue].Lag += progress.Lag(by.in.High)
	}
	m.dueSince(by, by.in.Stable, progress.Due.SinceMs)

	for _, offset := range []int64{progress.Due.Begun, progress.Due.Undelivered} {
		if offset >= 0 {
			m.asks = append(m.asks, by.in.ask(offset))
			m.askers = append(m.askers, by)
		}
	}
}

// dueSince counts a record that is due from ms on; 0 stands for none.
func (m *Queues) dueSince(by asker, offset, ms int64) {
	if wall := m.w.clk.Wall(); 0 < ms && ms <= wall {
		age := ageAt(wall, ms)
		m.Backlogs[by.queue].Add(Backlog{Age: age, Used: by.in.used(offset, age)})
	}
}

// Date gives each backlog the age of the work that has been due for longest. It waits at most dates.Wait.
func (m *Queues) Date(ctx context.Context) {
	if len(m.asks) == 0 {
		return
	}
	m.w.node.Load().dueTimes.Date(ctx, m.asks, newReadsMax)

	for i, a := range m.asks {
		if a.Ms > 0 {
			m.dueSince(m.askers[i], a.Offset, a.Ms)
		} else {
			m.dueSince(m.askers[i], a.Offset, a.SeenMs)
		}
	}
}

// dueOf returns when a record is due: at its timestamp, or at the time that its header names if that is later.
func (w *Watcher) dueOf(record *front.Lent) int64 {
	due := w.clk.Wall()
	if written := record.Time.UnixMilli(); written > 0 {
		due = min(due, written)
	}

	for _, h := range record.Headers {
		if h.Key == share.NotBeforeHeader {
			ms, _ := share.ParseNotBefore(h.Value) // a malformed one waits for a worker, which parks the record
			due = max(due, ms)
		}
	}
	return due
}
