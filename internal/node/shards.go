package node

import (
	"sekali/batch"
	"sekali/coord"
	"sekali/internal/cluster"
	"sekali/internal/cluster/replica"
	"sekali/internal/engine"
	"sekali/internal/storage/store"
)

func keyOf(tp store.TP) cluster.TP { return cluster.TP{Topic: tp.ID, Partition: tp.Partition} }

// engineHooks is what the coordinators need of the cluster.
func (m *member) engineHooks() *engine.Cluster {
	return &engine.Cluster{
		Confirm: func(tp store.TP, epoch int32, done func(error)) { m.replicas.Confirm(keyOf(tp), epoch, done) },
		Leads: func(tp store.TP, epoch int32) bool {
			p := m.next.Load().Partition(keyOf(tp))
			return p != nil && p.Leader == m.NodeID && p.LeaderEpoch == epoch
		},
		Gone:   func(topic [16]byte, shard int32) { m.agent.MarkGone(topic, shard, m.next.Load().Rev()) },
		Verify: m.txns.Verify,
		Markers: func(shard store.TP, tps []coord.TP, mk batch.Marker, prepare int64, done func(coord.TP, error)) {
			m.txns.Markers(keyOf(shard), tps, mk, prepare, done)
		},
		Loaded:  m.rolesChanged,
		Timeout: m.timeout,
	}
}

// leadership passes changes of role on to the coordinators and to requests that wait for one.
func (n *Node) leadership(events []replica.Event) {
	for _, e := range events {
		tp := store.TP{Topic: e.Topic, ID: e.TP.Topic, Partition: e.TP.Partition}
		switch e.Kind {
		case replica.Gained:
			n.engine.Lead(tp, e.Log, e.Epoch)
		case replica.Lost:
			n.engine.Resign(tp, e.Epoch)
		}
	}
	n.member.rolesChanged()
}

// outdatedChanged is cluster.Config.OutdatedChanged. The manager ends the roles, but a disk that hangs holds it up. So
// the coordinators resign without waiting for it, and respond NOT_COORDINATOR.
func (n *Node) outdatedChanged(outdated bool) {
	if outdated {
		n.resignShards(engine.OffsetsTopic)
		n.resignShards(engine.TxnTopic)
	}
	n.member.replicas.SetOutdated(outdated)
	n.member.changed.send()
}

// resignShards must come before SetOutdated, which then ends every epoch that it has seen. A shard that resigned from
// an epoch that goes on would never be loaded again.
func (n *Node) resignShards(name string) {
	topic := n.View().Topic(name)
	if topic == nil {
		return
	}

	for _, p := range topic.Partitions {
		if p == nil || len(p.Replicas) == 1 {
			continue
		}
		if l := n.member.replicas.Leader(p.TP); l != nil {
			tp := store.TP{Topic: name, ID: topic.ID, Partition: p.TP.Partition}
			n.tickers.Go(func() { n.engine.Resign(tp, l.Epoch) })
		}
	}
}

func (m *member) rolesChanged() {
	m.txns.Wake()
	m.changed.send()
}
