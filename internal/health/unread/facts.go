package unread

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/health/diagnosis"
)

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
		Group: g.Group, Clients: h.clients, StagedBy: -1, CommitAgo: -1, Transactions: transactions,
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
