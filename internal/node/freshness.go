package node

import (
	"context"
	"fmt"
	"time"

	"sekali/internal/base/retention"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/store"
	"sekali/meta"
)

func (n *Node) freshness() *retention.Freshness { return n.store.Timekeeper().Freshness() }

// askForConfirmation has the agent find out whether the view, and so the settings, are current (store.Cluster.Confirm).
func (m *member) askForConfirmation() {
	if m.joined.Load() {
		m.agent.Probe()
	}
}

// probing is cluster.Config.Probing. A view that has caught up confirms the moment at which the probe began, and not
// its end: the process may have been paused in between.
func (n *Node) probing() (caughtUp func()) {
	began := n.freshness().Now()
	return func() {
		n.member.caughtUp.Store(int64(began))
		n.member.changed.send()
	}
}

// followViews calls Config.ViewApplied until Close, and confirms the settings as far as that has put them into force.
func (n *Node) followViews() {
	var applied *cluster.View
	for {
		changed := n.member.changed.next()
		caughtUp := retention.Moment(n.member.caughtUp.Load()) // before the view, which then covers it
		v := n.View()

		if v == applied || n.cfg.ViewApplied == nil || n.cfg.ViewApplied(v) {
			applied = v
			n.freshness().Confirm(caughtUp)
		}

		// A node setting that cannot be applied here, such as an unreadable key store, is logged and holds up no response.
		n.member.agent.PutInForce(v.Rev(), meta.Rev(n.member.configured.Load()))

		select {
		case <-changed:
		case <-n.closing:
			return
		}
	}
}

// AwaitSettings reports whether the settings that this node has are in force on every node that can take a write. It
// waits for that as cluster.Agent.AwaitInForce does. On a single node they always are.
func (n *Node) AwaitSettings(ctx context.Context) bool {
	m := n.member
	return m == nil || m.agent.AwaitInForce(ctx, meta.Rev(m.configured.Load()))
}

// AwaitLease reports whether this cluster node acts on all settings that were acknowledged before a monotonic time. A
// node without a lease waits until the heartbeats or the metadata store confirm that, but not beyond the deadline.
func (n *Node) AwaitLease(at, deadline time.Duration) bool {
	agent := n.member.agent
	if !agent.MayLackSettings(at) {
		return true
	}

	limit := min(deadline, at+agent.ProbeForLease()) - n.clk.Mono()
	n.Await(limit, func(*cluster.View) bool { return !agent.MayLackSettings(at) || n.Outdated() })
	return !agent.MayLackSettings(at)
}

func (n *Node) staleFindings() []status.Finding {
	since, overdue := n.freshness().Overdue()
	if !overdue {
		return nil
	}

	return []status.Finding{{
		Kind: status.KindStaleSettings,
		Text: fmt.Sprintf("this node has not confirmed its settings for %v, so retention, compaction and expiry wait "+
			"and its disk can fill", since.Round(time.Minute)),
		Help: "check that it reaches a majority of the nodes, and look for \"changed settings were not applied\" in its log",
	}}
}

// inSync is store.Cluster.InSync.
func (m *member) inSync(tp store.TP) bool {
	p := m.next.Load().Partition(keyOf(tp))
	return p != nil && p.InISR(m.NodeID)
}
