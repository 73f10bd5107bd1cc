package unread

import (
	"cmp"
	"context"
	"iter"
	"regexp"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/health/diagnosis"
)

// This file is the only one that judges a group or a queue. Each measurement leaves it with a Diagnosis and a Concern
// in its backlogs, and the console, the commands and the metrics show those.

const (
	// These are the thresholds of SekaliGroupFallsBehind in docs/alerts.yml.
	lateAge     = 15 * time.Minute
	lateUsed    = 0.25
	lateUsedAge = time.Minute

	// blockedAfter is how long a record must have waited behind a transaction before somebody who asks is told of it.
	blockedAfter = time.Second

	// describeWait bounds the wait for the facts of all diagnoses of a poll.
	describeWait = 2 * time.Second
)

// ConsoleConsumer matches the groups of Kafka's console consumer, which never commits and must alarm nobody.
var ConsoleConsumer = regexp.MustCompile(`^console-consumer-[0-9]+$`)

// ByGroup yields the backlogs of each group or queue of a measurement.
func ByGroup(all []GroupBacklog) iter.Seq2[string, []GroupBacklog] {
	return func(yield func(string, []GroupBacklog) bool) {
		for begin, end := 0, 0; begin < len(all); begin = end {
			for end < len(all) && all[end].summary == all[begin].summary {
				end++
			}
			if !yield(all[begin].Group, all[begin:end]) {
				return
			}
		}
	}
}

// Verdict returns the diagnosis that stands for a whole group, or nil. An offset beyond the end comes first.
func Verdict(parts []GroupBacklog) *diagnosis.Diagnosis {
	var first *GroupBacklog
	for i := range parts {
		b := &parts[i]
		if b.Diagnosis != nil && (first == nil || b.Beyond && (!first.Beyond || compareTPs(b, first) < 0)) {
			first = b
		}
	}

	if first == nil {
		return nil
	}
	return first.Diagnosis
}

// suspect is the partition that the diagnosis of a group is about.
type suspect struct {
	*GroupBacklog
	parts []GroupBacklog // all of the group
	at    *standstill
	stood time.Duration
	doubt bool // at is that of standing.doubt
}

// suspectIn finds where a group has stood for diagnosis.StallAfter. Somebody who has asked is told sooner of what
// needs no watching: an open transaction, and a missing offset.
func (w *Watcher) suspectIn(parts []GroupBacklog, asked bool) (s suspect, found bool) {
	if len(parts) == 0 {
		return s, false
	}
	known, now := w.standstills.get(parts[0].Group), w.clk.Mono()

	var doubtful *GroupBacklog
	for i := range parts {
		b := &parts[i]
		if b.isDoubtful() && (doubtful == nil || compareTPs(b, doubtful) < 0) {
			doubtful = b
		}
		if !known.stall.isAt(b) {
			continue
		}

		stood := now - known.stall.since
		if b.waited > 0 { // the partition may have been undecided long before the record came
			stood = min(stood, b.waited)
		}
		if stood >= diagnosis.StallAfter || asked && b.blocked && b.waited >= blockedAfter {
			return suspect{b, parts, known.stall, stood, false}, true
		}
	}

	if doubtful == nil || known.doubt == nil {
		return s, false
	}
	stood := now - known.doubt.since
	return suspect{doubtful, parts, known.doubt, stood, true}, asked || stood >= diagnosis.StallAfter
}

func compareTPs(a, b *GroupBacklog) int {
	return cmp.Or(cmp.Compare(a.in.topic.Name, b.in.topic.Name), cmp.Compare(a.in.number, b.in.number))
}

func (b *GroupBacklog) stallAt(offset int64) diagnosis.Stall {
	in := diagnosis.Partition{Topic: b.in.topic.Name, Number: b.in.number}
	return diagnosis.Stall{
		Partition: in, Offset: offset, Queue: b.Queue,
		Locked: b.locked, Failing: b.failing, MayFail: b.mayFail, Jammed: b.jammed,
	}
}

func (s suspect) stall() diagnosis.Stall {
	stall := s.stallAt(s.first)
	stall.For, stall.Implied = s.stood, s.atRisk

	switch {
	case s.doubt: // the group stands there if it owes the records below its implied offset
		stall.Offset, stall.Unproven = min(s.Offset, s.in.Start), true
	case s.isUndecided() && s.Queue:
		stall.Offset, stall.Unproven = s.unfinished, true
	case s.isUndecided():
		stall.Offset, stall.Unproven = s.Offset, true
	default:
		stall.Blocked, stall.Unproven = s.blocked, s.uncommitted
		if s.blocked || s.atRisk { // a reset to a later offset would skip an open transaction, which may still commit
			stall.Offset = min(s.first, s.in.Stable)
		}

		for i := range s.parts {
			o := &s.parts[i]
			stall.ImpliedElsewhere = stall.ImpliedElsewhere || o.in != s.in && (o.unplaced || o.atRisk && o.waited > 0)
			stall.Jammed = stall.Jammed && (o.jammed || o.waited == 0)
			stall.Overtaken = stall.Overtaken || !o.Implied && o.Lost > 0 && o.Offset < o.in.Start && o.waited > 0
		}
	}
	return stall
}

// latest returns the latest diagnosis of the standstill, or nil.
func (s suspect) latest() *diagnosis.Diagnosis {
	last := s.at.verdict.Load()
	if s.isUndecided() && (last == nil || s.mayFail) { // with mayFail, the last one was about a job that has run since
		return &diagnosis.Diagnosis{Cause: diagnosis.Unknown, Stall: s.stall()}
	}
	if last == nil {
		return nil
	}

	current := *last
	current.For = s.stood
	return &current
}

// explainer collects the facts of a stall, and returns their diagnosis.
type explainer func(diagnosis.Stall) *diagnosis.Diagnosis

// renew keeps the last diagnosis if facts are missing, since none would say that the group moves.
func (s suspect) renew(ctx context.Context, explain explainer) {
	if s.isUndecided() {
		return
	}

	found := explain(s.stall())
	lacksFacts := ctx.Err() != nil || found != nil && found.Cause == diagnosis.Unknown
	if !lacksFacts || s.at.verdict.Load() == nil {
		s.at.verdict.Store(found)
	}
}

// judge fills in the diagnoses and the concerns of one group. It does not wait.
func (w *Watcher) judge(parts []GroupBacklog, asked bool) {
	if len(parts) == 0 {
		return
	}
	stall := w.standstills.get(parts[0].Group).stall
	s, found := w.suspectIn(parts, asked)

	for i := range parts {
		b := &parts[i]
		switch {
		case b.Beyond:
			b.Diagnosis = &diagnosis.Diagnosis{Cause: diagnosis.BeyondEnd, Stall: b.stallAt(b.Offset)}
		case found && b == s.GroupBacklog:
			b.Diagnosis = s.latest()
		default:
			b.Diagnosis = nil
		}

		if b.Diagnosis == nil && stall.isAt(b) && stall.unwatched && !b.isLate() {
			b.Diagnosis = &diagnosis.Diagnosis{Cause: diagnosis.Unknown, Stall: b.stallAt(b.first)}
		}
		b.Concern = b.concern()
	}
}

// isLate reports whether the age of the waiting record is a warning by itself.
func (b *GroupBacklog) isLate() bool {
	return b.waited > lateAge || b.used > lateUsed && b.waited >= lateUsedAge
}

func (b *GroupBacklog) concern() diagnosis.Concern {
	concern := b.Diagnosis.Concern()
	if b.isLate() {
		concern = diagnosis.Warning
	}

	if concern == diagnosis.Fine || b.Abandoned || ConsoleConsumer.MatchString(b.Group) {
		return diagnosis.Fine
	}
	return concern
}

// Diagnose renews the diagnosis in the measurement of one group, and returns its Verdict. It may wait for other nodes.
func (w *Watcher) Diagnose(ctx context.Context, g *group.Summary, parts []GroupBacklog) *diagnosis.Diagnosis {
	return w.rejudge(ctx, parts, func(stall diagnosis.Stall) *diagnosis.Diagnosis {
		return w.diagnose(ctx, g, stall, w.transactionsOnce(ctx))
	})
}

// DiagnoseQueue is Diagnose for a queue.
func (w *Watcher) DiagnoseQueue(ctx context.Context, parts []GroupBacklog) *diagnosis.Diagnosis {
	return w.rejudge(ctx, parts, func(stall diagnosis.Stall) *diagnosis.Diagnosis {
		return w.diagnoseQueue(ctx, parts[0].Group, stall, w.transactionsOnce(ctx))
	})
}

func (w *Watcher) rejudge(ctx context.Context, parts []GroupBacklog, explain explainer) *diagnosis.Diagnosis {
	if s, found := w.suspectIn(parts, true); found {
		s.renew(ctx, explain)
	}
	w.judge(parts, true)
	return Verdict(parts)
}

// diagnoseAll renews the diagnoses of a poll's groups and queues, first of those whose records have waited longest.
func (w *Watcher) diagnoseAll(ctx context.Context, groups []group.Summary, ofGroups, ofQueues []GroupBacklog) {
	var suspects []suspect
	for _, all := range [][]GroupBacklog{ofGroups, ofQueues} {
		for _, parts := range ByGroup(all) {
			if s, found := w.suspectIn(parts, false); found {
				suspects = append(suspects, s)
			}
		}
	}
	slices.SortFunc(suspects, func(a, b suspect) int { return cmp.Compare(b.waited, a.waited) })

	ctx, cancel := clock.WithTimeout(ctx, w.clk, describeWait)
	defer cancel()

	transactions := w.transactionsOnce(ctx)
	for _, s := range suspects {
		s.renew(ctx, func(stall diagnosis.Stall) *diagnosis.Diagnosis {
			if s.Queue {
				return w.diagnoseQueue(ctx, s.Group, stall, transactions)
			}
			return w.diagnose(ctx, &groups[s.summary], stall, transactions)
		})
	}
}
