package unread

import (
	"cmp"
	"context"
	"slices"

	"sekali/internal/front"
	"sekali/internal/front/dates"
	"sekali/internal/group"
	"sekali/internal/share"
)

// Queues are the queues of one measurement.
type Queues struct {
	w        *Watcher
	Backlogs []Backlog // in the order of the queues; the ages follow with Date
	Due      []int64   // likewise: the records that workers have or could get; CountDue completes them

	asks   []dates.Ask
	askers []asker // one for each ask

	tails      []dates.Ask // of the queues that no worker is passing through
	tailQueues []int       // one for each tail
}

// asker is the queue and the partition that an ask belongs to.
type asker struct {
	queue int
	in    *partition
}

// MeasureQueues finds the lags of queues, for which it may wait for the leaders on other nodes.
func (w *Watcher) MeasureQueues(all []share.Queue) *Queues {
	m := &Queues{w: w, Backlogs: make([]Backlog, len(all)), Due: make([]int64, len(all))}
	if w.node.Load() == nil {
		return m
	}

	v := w.newView()
	for i, q := range all {
		working := slices.ContainsFunc(q.Partitions, func(p share.Progress) bool { return p.Acquired+p.Staged > 0 })
		for j := range q.Partitions {
			progress := &q.Partitions[j]
			if p := v.partition(group.TP{Topic: progress.Topic, ID: progress.ID, Partition: progress.Partition}); p != nil {
				m.add(asker{i, p}, progress)
				m.addDue(asker{i, p}, progress, working)
			}
		}
	}
	return m
}

func (m *Queues) add(by asker, progress *share.Progress) {
	if !by.in.stale {
		m.Backlogs[by.queue].Lag += progress.Lag(by.in.High)
	}
	m.dueSince(by, unknownOffset, progress.Due.SinceMs)

	for _, offset := range []int64{progress.Due.Begun, progress.Due.Undelivered} {
		if offset >= 0 {
			m.asks = append(m.asks, by.in.ask(offset))
			m.askers = append(m.askers, by)
		}
	}
}

// addDue counts the due records of a partition. Its tail is not read while workers move it, and then counts whole.
func (m *Queues) addDue(by asker, p *share.Progress, working bool) {
	waiting := p.Delayed + p.Parked + p.Dead
	if len(p.WaitingKeys) > 0 { // otherwise the keys are not known, and only a worker's fetch finds whose turn has come
		waiting += p.Held
	}
	m.Due[by.queue] += max(p.Lag(p.Due.Undelivered)-waiting, 0)

	switch tail := by.in.ask(p.Due.Undelivered); {
	case by.in.stale || tail.Offset >= tail.End:
	case working:
		m.Due[by.queue] += tail.End - tail.Offset
	default:
		m.tails = append(m.tails, tail)
		m.tailQueues = append(m.tailQueues, by.queue)
	}
}

// CountDue adds to Due the records that no fetch has seen. It waits at most dates.Wait.
func (m *Queues) CountDue(ctx context.Context) {
	node := m.w.node.Load()
	if node == nil {
		return
	}

	for i, due := range node.dueTimes.CountDue(ctx, m.tails) {
		m.Due[m.tailQueues[i]] += due
	}
}

// dueSince counts a record that is due from ms on; 0 stands for none.
func (m *Queues) dueSince(by asker, offset, ms int64) {
	if 0 < ms && ms <= m.w.clk.Wall() {
		m.Backlogs[by.queue].Add(by.in.waiting(m.w.clk, offset, ms))
	}
}

// Date gives each backlog the age of the work that has been due for longest. It waits at most dates.Wait.
func (m *Queues) Date(ctx context.Context) {
	if len(m.asks) == 0 {
		return
	}
	dueTimes := m.w.node.Load().dueTimes
	dueTimes.Date(ctx, m.asks, newReadsMax)

	for i, a := range m.asks {
		first, _ := dueTimes.Recall(a.Place)
		m.dueSince(m.askers[i], first, cmp.Or(a.Ms, a.SeenMs))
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
