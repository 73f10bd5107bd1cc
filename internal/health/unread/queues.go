package unread

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/dates"
	"sekali/internal/group"
	"sekali/internal/health/diagnosis"
	"sekali/internal/share"
	"sekali/internal/share/queues"
)

// A record waits for a queue as for a group, but only while it is due (share.DueWork).

// Queues are the queues of one measurement.
type Queues struct {
	w *Watcher
	v *view

	Parts []GroupBacklog // queue by queue; until Date, they have only an upper bound of the lag
	Due   []int64        // in the order of the queues: the records that workers have or could get; CountDue completes them

	all      []share.Queue
	progress []*share.Progress // one for each part

	tails      []dates.Ask // of the queues that no worker is passing through
	tailQueues []int       // one for each tail
}

// MeasureQueues finds the ends of the queues' partitions, for which it may wait for the leaders on other nodes. It
// adds to each queue's Partitions those of its Unfetched that have records, or may have.
func (w *Watcher) MeasureQueues(all []share.Queue) *Queues {
	if w.node.Load() == nil {
		return &Queues{w: w, Due: make([]int64, len(all))}
	}
	return w.measureQueues(w.newView(), all)
}

func (w *Watcher) measureQueues(v *view, all []share.Queue) *Queues {
	m := &Queues{w: w, v: v, all: all, Due: make([]int64, len(all))}
	for i := range all {
		q := &all[i]
		v.addUnfetched(q)

		working := slices.ContainsFunc(q.Partitions, func(p share.Progress) bool { return p.Acquired+p.Staged > 0 })
		for j := range q.Partitions {
			p := &q.Partitions[j]
			in := v.partitionOrBlank(group.TP{Topic: p.Topic, ID: p.ID, Partition: p.Partition})
			if in == nil {
				continue
			}

			unread := p.Due.Undelivered
			b := GroupBacklog{
				Group: q.Group, Queue: true, Offset: unread, Unknown: in.stale || in.behind, Abandoned: q.Paused,
				in: in, done: unread - p.Lag(unread), summary: i, locked: working, failing: p.Due.FailingMs > 0,
				mayFail: p.Due.MayFail,
			}
			if b.failing || b.mayFail {
				b.done = whileFailing
			}
			b.countLag(p)
			m.addDue(&b, p, working)
			m.Parts, m.progress = append(m.Parts, b), append(m.progress, p)
		}
	}
	return m
}

func (v *view) addUnfetched(q *share.Queue) {
	for _, tp := range q.Unfetched {
		in := v.partitionOrBlank(group.TP{Topic: tp.Topic, ID: tp.ID, Partition: tp.Partition})
		if in != nil && (in.High > in.Start || in.stale || in.behind) {
			due := share.DueWork{Begun: -1, Undelivered: in.Start}
			q.Partitions = append(q.Partitions, share.Progress{TP: tp, Start: in.Start, Due: due})
		}
	}
	slices.SortFunc(q.Partitions, func(a, b share.Progress) int { return a.Compare(b.TP) })
}

func (b *GroupBacklog) countLag(p *share.Progress) {
	if !b.in.stale {
		b.Lag = p.Lag(b.in.High)
	}
}

// addDue counts the due records of a partition. Its tail is not read while workers move it, and then counts whole.
func (m *Queues) addDue(b *GroupBacklog, p *share.Progress, working bool) {
	waiting := p.Delayed + p.Parked + p.Dead
	if len(p.WaitingKeys) > 0 { // otherwise the keys are not known, and any of them may have its turn
		waiting += p.Held
	}
	m.Due[b.summary] += max(p.Lag(p.Due.Undelivered)-waiting, 0)

	switch tail := b.in.ask(p.Due.Undelivered); {
	case b.in.stale || tail.Offset >= tail.End:
	case working:
		m.Due[b.summary] += tail.End - tail.Offset
	default:
		m.tails = append(m.tails, tail)
		m.tailQueues = append(m.tailQueues, b.summary)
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

// Date completes the Parts, and waits at most dates.Wait. In the queues that were given to MeasureQueues, it adds to
// Done the offsets that are not read yet but have no record, such as dropped duplicates.
func (m *Queues) Date(ctx context.Context) {
	if m.v != nil {
		m.date(ctx, newReadsMax)
	}
}

func (m *Queues) date(ctx context.Context, newReads int) {
	ctx, cancel := clock.WithTimeout(ctx, m.w.clk, dates.Wait)
	defer cancel()

	// Each part has two: for the records that the queue has not read, and for those that it has.
	asks := make([]dates.Ask, 2*len(m.Parts))
	for i, p := range m.progress {
		asks[2*i] = m.Parts[i].in.ask(p.Due.Undelivered)
		if p.Due.Begun >= 0 {
			asks[2*i+1] = m.Parts[i].in.ask(p.Due.Begun)
		}
	}
	m.w.node.Load().dueTimes.Date(ctx, asks, newReads)

	var rest []*GroupBacklog
	for i, p := range m.progress {
		b := &m.Parts[i]
		m.addDates(b, p, &asks[2*i], &asks[2*i+1])
		if b.waited == 0 && !b.Unknown && max(b.Offset, b.in.Stable) < b.in.High {
			rest = append(rest, b)
		}
	}
	m.w.dateBlocked(ctx, rest, newReads)

	for i, p := range m.progress {
		b := &m.Parts[i]
		b.countLag(p)
		b.Unknown = b.Unknown || b.mayFail && b.waited == 0
	}
	for id, parts := range ByGroup(m.Parts) {
		if m.all[parts[0].summary].Paused { // then it is meant to stand still
			m.w.standstills.follow(id, nil, m.v.began)
			continue
		}
		m.w.standstills.follow(id, parts, m.v.began)
		m.w.judge(parts, false)
	}
}

// addDates takes in what lies below the last stable offset.
func (m *Queues) addDates(b *GroupBacklog, p *share.Progress, unread, begun *dates.Ask) {
	clk, dueTimes := m.w.clk, m.w.node.Load().dueTimes
	dueSince := func(shown, offset, ms int64) {
		if ms <= 0 || ms > clk.Wall() {
			return
		}

		found := b.in.waiting(clk, offset, ms)
		if found.Age > b.Age {
			b.first = shown
		}
		b.Add(found)
		b.waited, b.used = b.Age, b.Used
	}

	dueAt := func(a *dates.Ask) {
		if first, _ := dueTimes.Recall(a.Place); !a.Searching {
			dueSince(first, first, cmp.Or(a.Ms, a.SeenMs))
		}
	}

	dueSince(p.Start, unknownOffset, p.Due.FailingMs)
	if !p.Due.AwaitsKeys {
		dueSince(p.Start, unknownOffset, p.Due.SinceMs)
		dueAt(begun)
	}
	if !p.Due.AwaitsTail {
		dueAt(unread)
	}

	awaitsKeys := p.Due.AwaitsKeys || p.Due.AwaitsTail && unread.Offset < unread.End
	b.Unknown = b.waited == 0 && (b.Unknown || awaitsKeys || begun.Searching || unread.Searching)

	first, _ := dueTimes.Recall(unread.Place)
	first = min(first, b.in.Stable)
	addDone(p, unread.Offset, first)
	addDone(p, max(b.in.Stable-b.in.Dropped, first, unread.Offset), b.in.Stable)
}

func addDone(p *share.Progress, from, to int64) {
	if from < to {
		p.Done = append(p.Done, share.Span{First: from, Last: to - 1})
	}
}

// diagnoseQueue collects the facts. The cause is unknown if it cannot learn the queue's workers.
func (w *Watcher) diagnoseQueue(ctx context.Context, id string, stall diagnosis.Stall,
	transactions func() *diagnosis.Transactions) *diagnosis.Diagnosis {
	described := make(chan *queues.Info, 1)
	w.node.Load().DescribeQueue(id, func(info queues.Info, code *kerr.Error) {
		if code == nil {
			described <- &info
		}
		close(described)
	})

	var info *queues.Info
	select {
	case info = <-described:
	case <-ctx.Done():
	}
	if info == nil {
		return &diagnosis.Diagnosis{Cause: diagnosis.Unknown, Stall: stall}
	}

	// Like Process, Work takes its own transactional id over after a failure.
	f := &diagnosis.Facts{
		Stall: stall, Group: id, Process: true, StagedBy: -1, CommitAgo: -1, Transactions: transactions,
		Clients: w.workers.of(id).clients,
	}
	for _, m := range info.Members {
		f.Members = append(f.Members, diagnosis.Client{ID: m.ClientID, Host: strings.TrimPrefix(m.Host, "/")})
		f.Owner = new(diagnosis.Client) // the workers share the partition
	}
	if stall.Locked && len(f.Members) == 0 { // a coordinator knows only the workers that have lately asked for records
		f.Worker = new(diagnosis.Sighting)
	}
	return diagnosis.Of(f)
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
