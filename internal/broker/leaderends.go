package broker

import (
	"context"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/front"
	"sekali/internal/health/diagnosis"
	"sekali/internal/health/unread"
	"sekali/internal/storage/store"
	"sekali/internal/web/console"
)

// leadersWait is how long a collector waits for other nodes. Of its 2 s, the ages may take another second.
const leadersWait = 700 * time.Millisecond

// leaderEnds implements unread.Leaders for one measurement. It uses the console's report, since ListOffsets would take
// several requests and would count dropped duplicates.
type leaderEnds struct {
	s      *Server
	byNode map[int32]func() map[store.TP]unread.Ends // each waits for its node; nil until a partition needs one
}

// Replica implements unread.Leaders.
func (e *leaderEnds) Replica(t *store.Topic, partition int32) (leads, inSync bool) {
	if !e.s.clustered {
		return true, true
	}

	p := e.s.core.View().Partition(cluster.TP{Topic: t.ID, Partition: partition})
	return e.s.core.Leads(t, partition), p == nil || slices.Contains(p.ISR, e.s.nodeID)
}

// Ask implements unread.Leaders.
func (e *leaderEnds) Ask(t *store.Topic, partition int32) (ends unread.Ends, ok bool) {
	p := e.s.core.View().Partition(cluster.TP{Topic: t.ID, Partition: partition})
	if p == nil {
		return ends, false
	}

	if e.byNode == nil {
		e.askAll()
	}
	if await := e.byNode[p.Leader]; await != nil {
		ends, ok = await()[store.TP{Topic: t.Name, Partition: partition}]
	}
	return ends, ok
}

// askAll asks the other nodes at once, so that the waits for silent ones do not add up.
func (e *leaderEnds) askAll() {
	e.byNode = map[int32]func() map[store.TP]unread.Ends{}

	live, _ := consoleSource{e.s}.Nodes()
	for _, node := range live {
		if node != e.s.nodeID {
			e.byNode[node] = e.begin(node)
		}
	}
}

// begin asks a node in the background. The result waits on a channel, since a lock would stop a simulated clock.
func (e *leaderEnds) begin(node int32) (await func() map[store.TP]unread.Ends) {
	var all map[store.TP]unread.Ends
	done := make(chan struct{})
	go func() {
		all = e.ask(node)
		close(done)
	}()

	return func() map[store.TP]unread.Ends {
		<-done
		return all
	}
}

func (e *leaderEnds) ask(node int32) map[store.TP]unread.Ends {
	ctx, cancel := clock.WithTimeout(context.Background(), e.s.clk, leadersWait)
	defer cancel()

	asked := e.s.clk.Mono()
	report, err := consoleSource{e.s}.Ask(ctx, node, &console.Query{Logs: true})
	if err != nil {
		e.s.complaints.Warn("lag metrics lack the offsets of another node", "peer", node, "err", err)
		return nil
	}

	all, now := map[store.TP]unread.Ends{}, e.s.clk.Mono()
	for _, t := range report.Logs {
		for _, l := range t.Logs {
			tp := store.TP{Topic: t.Topic, Partition: l.Partition}
			all[tp] = unread.Ends{
				Start: l.Start, Stable: l.Stable, High: l.High, Appended: l.Appended, Dropped: l.Dropped, Bytes: l.Bytes,
				Refusal: unread.Refusal{Start: l.RefusedStart, At: now - l.RefusedAge, Slack: now - asked},
			}
		}
	}
	return all
}

// attachUnread lets the node measure its groups and queues. It needs the node's own client.
func attachUnread(s *Server) {
	s.unread.Attach(unread.Node{
		Groups: s.engine.Groups().Summaries, Store: s.store, Meta: s.meta, Client: s.front.As(front.Owner),
		Describe: s.engine.Groups().Describe, NoRecords: s.core.NoRecords(),
		Hold:      s.heldLists.Of,
		Leaders:   func() unread.Leaders { return &leaderEnds{s: s} },
		IsCurrent: func() bool { return !s.clustered || s.core.Agent().Current() },

		Queues: s.engine.Groups().Queues().All, DescribeQueue: s.engine.Groups().Queues().Describe,

		Transactions: func(ctx context.Context) *diagnosis.Transactions { return surveyTransactions(ctx, s) },
	})
	s.engine.Groups().KeepBaselines(s.unread.BaselineEnds)
}

// finishUnread takes the last look at the groups of a node that serves.
func finishUnread(ctx context.Context, s *Server) {
	s.mu.Lock()
	serves := s.sweeper != nil && !s.stopping
	s.mu.Unlock()

	if serves {
		s.unread.Finish(ctx)
	}
}
