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
	"sekali/internal/health/duecount"
	"sekali/internal/share"
	"sekali/internal/share/queues"
)

// A record waits for a queue as for a group, but only while it is due (share.DueWork).

// Queues are the queues of one measurement.
type Queues struct {
	w *Watcher
	v *view

	Parts []GroupBacklog // queue by queue; until Date, they have only an upper bound of the lag

	all      []share.Queue
	progress []*share.Progress // one for each part
	tails    []dates.Ask       // likewise: for the records that no fetch has seen
}

// MeasureQueues finds the ends of the queues' partitions, for which it may wait for the leaders on other nodes. It
// adds to each queue's Partitions those of its Unfetched that have records, or may have.
func (w *Watcher) MeasureQueues(all []share.Queue) *Queues {
	if w.node.Load() == nil {
		return &Queues{w: w, all: all}
	}
	return w.measureQueues(w.newView(), all)
}

func (w *Watcher) measureQueues(v *view, all []share.Queue) *Queues {
	m := &Queues{w: w, v: v, all: all}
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
				mayFail: p.Due.MayFail, jammed: p.Stalled && p.Due.Records == 0, unfinished: p.Start,
			}
			if b.failing || b.mayFail {
				b.done = whileFailing
			}
			b.countLag(p)
			m.Parts, m.progress = append(m.Parts, b), append(m.progress, p)
			m.tails = append(m.tails, in.askTail(&p.Due))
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

// askTail asks for the first due record that no fetch has seen. If there may be one, it sorts the HeldKeys. Beyond
// the look-ahead any record counts, since the queue would leave it waiting whatever its key.
func (p *partition) askTail(due *share.DueWork) dates.Ask {
	a, held := p.ask(due.Undelivered), due.HeldKeys
	if a.Offset >= a.End || len(held) == 0 {
		return a
	}

	slices.Sort(held)
	for _, key := range held {
		a.Variant += uint64(key)
	}

	room := due.Room
	a.Skips = func(record *front.Lent) bool {
		if _, blocked := slices.BinarySearch(held, share.HashOf(record.Key)); !blocked || room <= 0 {
			return false
		}
		room--
		return true
	}
	return a
}

// CountDue returns for each queue how many records workers have or could get, up to duecount.Max, or
// duecount.Unknown. It waits at most dates.Wait, and may run beside Date.
func (m *Queues) CountDue(ctx context.Context) []int64 {
	if m.v == nil {
		return slices.Repeat([]int64{duecount.Unknown}, len(m.all))
	}

	asks := make([]duecount.Queue, len(m.all))
	for i, q := range m.all {
		asks[i] = duecount.Queue{Group: q.Group, Ordered: q.Ordered}
	}

	for i, p := range m.progress {
		in, ask := m.Parts[i].in, &asks[m.Parts[i].summary]
		ask.Seen += p.Due.Records
		ask.Unknown = ask.Unknown || p.Due.AwaitsKeys || in.stale || in.behind

		if tail := m.tails[i]; tail.Offset < tail.End {
			ask.Tails = append(ask.Tails, duecount.Tail{
				Ask: tail, HeldKeys: p.Due.HeldKeys, Room: p.Due.Room, Compacted: in.topic.Config.Compact,
			})
		}
	}
	return m.w.node.Load().dueCounts.Count(ctx, asks)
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
		asks[2*i] = m.tails[i]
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
		if !a.Searching {
			dueSince(a.At, a.At, cmp.Or(a.Ms, a.SeenMs))
		}
	}

	dueSince(p.Start, unknownOffset, p.Due.FailingMs)
	if !p.Due.AwaitsKeys {
		dueSince(p.Start, unknownOffset, p.Due.SinceMs)
		dueAt(begun)
		dueAt(unread)
	}
	b.Unknown = b.waited == 0 && (b.Unknown || p.Due.AwaitsKeys || begun.Searching || unread.Searching)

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
