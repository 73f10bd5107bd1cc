package unread

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/health/diagnosis"
)

const (
	// diagnosesMax bounds the groups that a poll diagnoses. The metrics show as many.
	diagnosesMax = 500

	// blockedAfter is how long a record must have waited behind a transaction before somebody who asks is told of it.
	blockedAfter = time.Second

	// describeWait bounds the wait for the members of all groups that one call diagnoses.
	describeWait = 2 * time.Second
)

// standstill is where a group's oldest waiting record lies, and since when.
type standstill struct {
	in      partitionKey
	offset  int64
	since   time.Duration        // monotonic
	verdict *diagnosis.Diagnosis // of the latest poll; nil before diagnosis.StallAfter
}

func (s standstill) isAt(b *GroupBacklog) bool {
	return b.waited > 0 && s.in == b.in.key() && s.offset == b.Offset
}

// standstills has one for each group with a waiting record.
type standstills struct {
	mu sync.Mutex
	of map[string]standstill

	// loops has the latest poll's diagnoses of groups for which no record is known to wait, but whose workers keep
	// failing. That is all that shows of a worker which crashes at a record that is older than its group.
	loops atomic.Pointer[map[string]*diagnosis.Diagnosis]
}

// follow takes in a measurement of one group. It stays with a record for as long as that waits, since the ages of two
// records that came together may change places.
func (m *standstills) follow(id string, parts []GroupBacklog, now time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()

	known := m.of[id]
	var oldest *GroupBacklog
	for i := range parts {
		if known.isAt(&parts[i]) {
			return
		}
		if oldest == nil || parts[i].waited > oldest.waited {
			oldest = &parts[i]
		}
	}

	if oldest == nil || oldest.waited == 0 {
		delete(m.of, id)
		return
	}
	m.of[id] = standstill{in: oldest.in.key(), offset: oldest.Offset, since: now}
}

func (m *standstills) get(id string) standstill {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.of[id]
}

// explain keeps a diagnosis, unless the group has moved since at.
func (m *standstills) explain(id string, at standstill, verdict *diagnosis.Diagnosis) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if s, stands := m.of[id]; stands && s.since == at.since {
		s.verdict = verdict
		m.of[id] = s
	}
}

func (m *standstills) loopOf(id string) *diagnosis.Diagnosis {
	if loops := m.loops.Load(); loops != nil {
		return (*loops)[id]
	}
	return nil
}

func (m *standstills) keepOnly(ids map[string]bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.of, func(id string, _ standstill) bool { return !ids[id] })
}

// Stalled returns what the latest poll has found for a group that still stands there, or else nil. It does not wait.
func (w *Watcher) Stalled(id string) *diagnosis.Diagnosis {
	s := w.standstills.get(id)
	if s.verdict == nil {
		return w.standstills.loopOf(id)
	}

	current := *s.verdict
	current.For = w.clk.Mono() - s.since
	return &current
}

// Diagnose explains the measurement of one group. It returns nil if the group moves, or has nothing to do. It may
// wait for other nodes.
func (w *Watcher) Diagnose(ctx context.Context, g *group.Summary, parts []GroupBacklog) *diagnosis.Diagnosis {
	if d := BeyondEnd(parts); d != nil {
		return d
	}

	at := w.standstills.get(g.Group)
	stood := w.clk.Mono() - at.since

	var doubtful *GroupBacklog
	for i := range parts {
		b := &parts[i]
		if at.isAt(b) && (stood >= diagnosis.StallAfter || b.blocked && b.waited >= blockedAfter) {
			stall := b.stall(stood)
			stall.ImpliedElsewhere = slices.ContainsFunc(parts, func(o GroupBacklog) bool {
				return o.in != b.in && (o.unplaced || o.atRisk && o.waited > 0)
			})
			stall.Overtaken = slices.ContainsFunc(parts, func(o GroupBacklog) bool {
				return !o.Implied && o.Lost > 0 && o.Offset < o.in.Start && o.waited > 0
			})
			return w.diagnose(ctx, g, stall, w.transactionsOnce(ctx))
		}
		doubtful = firstDoubtful(doubtful, b)
	}

	if doubtful == nil {
		return nil
	}
	return w.diagnose(ctx, g, doubtful.possibleStall(), w.transactionsOnce(ctx))
}

// BeyondEnd returns the diagnosis for the first of a group's offsets that lies beyond the end of its log, or nil.
func BeyondEnd(parts []GroupBacklog) *diagnosis.Diagnosis {
	var first *GroupBacklog
	for i := range parts {
		if b := &parts[i]; b.Beyond && (first == nil || compareTPs(b, first) < 0) {
			first = b
		}
	}
	if first == nil {
		return nil
	}

	in := diagnosis.Partition{Topic: first.in.topic.Name, Number: first.in.number}
	return &diagnosis.Diagnosis{Cause: diagnosis.BeyondEnd, Stall: diagnosis.Stall{Partition: in, Offset: first.Offset}}
}

// firstDoubtful finds the first partition whose records may wait. known is the result so far, or nil.
func firstDoubtful(known, b *GroupBacklog) *GroupBacklog {
	if (b.unplaced || b.MayHaveLost) && (known == nil || compareTPs(b, known) < 0) {
		return b
	}
	return known
}

func compareTPs(a, b *GroupBacklog) int {
	return cmp.Or(cmp.Compare(a.in.topic.Name, b.in.topic.Name), cmp.Compare(a.in.number, b.in.number))
}

func (b *GroupBacklog) stall(stood time.Duration) diagnosis.Stall {
	return diagnosis.Stall{
		Partition: diagnosis.Partition{Topic: b.in.topic.Name, Number: b.in.number},
		Offset:    b.first, For: stood, Blocked: b.blocked, Unproven: b.uncommitted, Implied: b.atRisk,
	}
}

// possibleStall is where the group stands if it owes the records below its implied offset.
func (b *GroupBacklog) possibleStall() diagnosis.Stall {
	stall := b.stall(0)
	stall.Offset, stall.Blocked, stall.Unproven = min(b.Offset, b.in.Start), false, true
	return stall
}

// diagnoseAll renews the diagnoses of the groups whose records have waited longest. Only Run calls it.
func (w *Watcher) diagnoseAll(ctx context.Context, groups []group.Summary, all []GroupBacklog) {
	now := w.clk.Mono()
	var stalled []*GroupBacklog
	for i := range all {
		b := &all[i]
		if b.waited == 0 || b.Abandoned {
			continue
		}
		if at := w.standstills.get(b.Group); at.isAt(b) && now-at.since >= diagnosis.StallAfter {
			stalled = append(stalled, b)
		}
	}
	slices.SortFunc(stalled, func(a, b *GroupBacklog) int { return cmp.Compare(b.waited, a.waited) })

	ctx, cancel := clock.WithTimeout(ctx, w.clk, describeWait)
	defer cancel()

	transactions := w.transactionsOnce(ctx)
	for i, b := range stalled {
		at := w.standstills.get(b.Group)

		if i >= diagnosesMax {
			w.standstills.explain(b.Group, at, nil)
			continue
		}

		// Without the facts, the last diagnosis is better than none, which would say that the group moves.
		verdict := w.diagnose(ctx, &groups[b.summary], b.stall(now-at.since), transactions)
		if at.verdict == nil || verdict == nil || verdict.Cause != diagnosis.Unknown {
			w.standstills.explain(b.Group, at, verdict)
		}
	}

	w.findLoops(ctx, groups, all, transactions)
}

// findLoops renews standstills.loops.
func (w *Watcher) findLoops(ctx context.Context, groups []group.Summary, all []GroupBacklog,
	transactions func() *diagnosis.Transactions) {
	doubtful := map[int]*GroupBacklog{} // by the group's place in groups
	for i := range all {
		if b := firstDoubtful(doubtful[all[i].summary], &all[i]); b != nil {
			doubtful[b.summary] = b
		}
	}

	loops, tried := map[string]*diagnosis.Diagnosis{}, 0
	for _, b := range doubtful {
		if len(w.workers.of(b.Group).starts) < diagnosis.LoopStarts || tried == diagnosesMax {
			continue
		}

		tried++
		d := w.diagnose(ctx, &groups[b.summary], b.possibleStall(), transactions)
		if d != nil && d.Cause == diagnosis.Unknown {
			d = w.standstills.loopOf(b.Group)
		}
		if d != nil && d.Cause.IsLoop() {
			loops[b.Group] = d
		}
	}
	w.standstills.loops.Store(&loops)
}

// transactionsOnce returns a function that asks the nodes when it is first called. One goroutine uses it.
func (w *Watcher) transactionsOnce(ctx context.Context) func() *diagnosis.Transactions {
	var found *diagnosis.Transactions
	return func() *diagnosis.Transactions {
		if found == nil {
			found = w.node.Load().Transactions(ctx)
		}
		return found
	}
}

// diagnose collects the facts. The cause is unknown if it cannot learn the group's members.
func (w *Watcher) diagnose(ctx context.Context, g *group.Summary, stall diagnosis.Stall,
	transactions func() *diagnosis.Transactions) *diagnosis.Diagnosis {
	h := w.workers.of(g.Group)
	f := &diagnosis.Facts{
		Stall: stall, Worker: w.Worker(g), Process: h.processTopic != "", TxnIDs: h.txnIDs,
		StagedBy: -1, CommitAgo: -1, Transactions: transactions,
	}

	for _, start := range h.starts {
		f.Starts = append(f.Starts, start.at(w.clk))
	}
	if pid, staged := g.Staged[group.TP{Topic: stall.Topic, Partition: stall.Number}]; staged {
		f.StagedBy = pid
	}
	if g.CommitMs > 0 {
		f.CommitAgo = clock.Millis(max(w.clk.Wall()-g.CommitMs, 0))
	}

	// A consumer that assigns its own partitions shows itself only by its commits.
	if f.Worker == nil && g.Assigns && !f.Process && f.CommitAgo >= 0 && f.CommitAgo < diagnosis.CommitsWithin {
		f.Worker = &diagnosis.Sighting{Ago: f.CommitAgo}
	}

	if g.Size > 0 && !w.addMembers(ctx, f, g) {
		return &diagnosis.Diagnosis{Cause: diagnosis.Unknown, Stall: stall}
	}
	return diagnosis.Of(f)
}

func (w *Watcher) addMembers(ctx context.Context, f *diagnosis.Facts, g *group.Summary) (ok bool) {
	described := make(chan []group.MemberInfo, 1)
	w.node.Load().Describe(g.Group, func(info group.Info, _ *kerr.Error) { described <- info.Members })

	var members []group.MemberInfo
	select {
	case members = <-described:
	case <-ctx.Done():
	}

	for i := range members {
		m := &members[i]
		client := diagnosis.Client{ID: m.ClientID, Host: strings.TrimPrefix(m.Host, "/")}
		f.Members = append(f.Members, client)
		if m.Member == g.Awaited {
			f.Awaited = client
		}
		if owns(m, f.Partition) {
			f.Owner = &client
		}
	}

	f.Rebalancing = g.State != "Stable"
	return len(members) > 0
}

// owns reports whether a partition is assigned to a member.
func owns(m *group.MemberInfo, p diagnosis.Partition) bool {
	if m.Consumer != nil {
		return slices.ContainsFunc(m.Consumer.Assigned, func(tp group.TP) bool {
			return tp.Topic == p.Topic && tp.Partition == p.Number
		})
	}

	var assignment kmsg.ConsumerMemberAssignment
	if assignment.ReadFrom(m.Assignment) != nil {
		return false
	}
	return slices.ContainsFunc(assignment.Topics, func(t kmsg.ConsumerMemberAssignmentTopic) bool {
		return t.Topic == p.Topic && slices.Contains(t.Partitions, p.Number)
	})
}
