package node

import (
	"errors"
	"slices"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/replica"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// catchUpMax and roleMax bound the two waits of AwaitRoles.
	catchUpMax = 100 * time.Millisecond
	roleMax    = 200 * time.Millisecond
)

// Leader returns the log of a partition that this node leads, and its leader epoch. epoch is the one that the caller
// believes in; -1 is not tested. A log that is hosted here is returned with an error too.
func (n *Node) Leader(tp store.TP, epoch int32) (*plog.Log, int32, *kerr.Error) {
	catalog := n.store.Catalog()
	t, unknown := catalog.ByName[tp.Topic], kerr.UnknownTopicOrPartition
	if tp.ID != (store.TopicID{}) {
		t, unknown = catalog.ByID[tp.ID], kerr.UnknownTopicID
	}
	if t == nil {
		return nil, -1, unknown
	}
	if tp.Partition < 0 || int(tp.Partition) >= len(t.Partitions) {
		return nil, -1, kerr.UnknownTopicOrPartition
	}

	log, own := t.Partitions[tp.Partition], int32(-1)
	if n.member != nil {
		l, code := n.Led(t, tp.Partition)
		if code != nil {
			return log, -1, code
		}
		log, own = l.Log, l.Epoch
	} else if log != nil {
		own = log.Epoch()
	}

	switch {
	case log == nil:
		return nil, -1, kerr.KafkaStorageError
	case epoch < 0 || epoch == own:
		return log, own, nil
	case epoch < own:
		return log, own, kerr.FencedLeaderEpoch
	}
	return log, own, kerr.UnknownLeaderEpoch
}

// mayBeDeposed reports whether another replica may lead by now, unknown to this node. The role ends then too, unless a
// disk that hangs holds that up. Such a disk serves no partition, not even one without other replicas: each request
// would block a goroutine and keep its memory.
func (n *Node) mayBeDeposed(t *store.Topic, partition int32) bool {
	if n.Hung() {
		return true
	}
	if !n.Outdated() {
		return false
	}

	p := n.View().Partition(cluster.TP{Topic: t.ID, Partition: partition})
	return p == nil || len(p.Replicas) > 1
}

// Led returns a cluster node's leadership of an existing partition. Without one the error is a storage error if the
// node ought to lead and its log is offline, and NotLeaderForPartition otherwise.
func (n *Node) Led(t *store.Topic, partition int32) (*replica.Leader, *kerr.Error) {
	m, tp := n.member, cluster.TP{Topic: t.ID, Partition: partition}
	if l := m.leader(tp); l != nil && !n.mayBeDeposed(t, partition) {
		return l, nil
	}

	if p := m.view.Load().Partition(tp); p != nil && p.Leader == m.NodeID && offline(t, partition) {
		return nil, kerr.KafkaStorageError
	}
	return nil, kerr.NotLeaderForPartition
}

// leader returns this node's leadership of a partition, or nil. It asks the log too, whose role ends a moment before
// the manager says so.
func (m *member) leader(tp cluster.TP) *replica.Leader {
	if l := m.replicas.Leader(tp); l != nil {
		if role := l.Log.Role(); role.Leader && role.Epoch == l.Epoch {
			return l
		}
	}
	return nil
}

// offline reports whether this node's copy of a partition has failed or did not open.
func offline(t *store.Topic, partition int32) bool {
	if l := t.Partitions[partition]; l != nil {
		return l.Err() != nil
	}
	return !errors.Is(t.Faults[partition], store.ErrNotHosted)
}

// Leads reports whether a cluster node leads a partition of a topic, which may be nil.
func (n *Node) Leads(t *store.Topic, partition int32) bool {
	return t != nil && n.member.leader(cluster.TP{Topic: t.ID, Partition: partition}) != nil
}

// AwaitRoles is for partitions that a client takes for led here and that are not. The client may have heard of an
// election before this node, so it waits briefly until the view is current and the logs have the roles that it gives
// them. A rejection afterwards can name the true leader.
func (n *Node) AwaitRoles(tps []store.TP) {
	m := n.member
	if len(tps) == 0 || n.Outdated() {
		return
	}

	if m.MetaLeader == nil || m.MetaLeader() >= 0 {
		n.CatchUp(catchUpMax)
	}

	// Wait while the view makes this node the leader of a partition whose log has yet to take the role, and can.
	n.Await(roleMax, func(v *cluster.View) bool {
		catalog := n.store.Catalog()
		return !slices.ContainsFunc(tps, func(tp store.TP) bool {
			t := catalog.ByID[tp.ID]
			if t == nil {
				t = catalog.ByName[tp.Topic]
			}
			if t == nil || tp.Partition < 0 || int(tp.Partition) >= len(t.Partitions) {
				return false
			}

			p := v.Partition(cluster.TP{Topic: t.ID, Partition: tp.Partition})
			return p != nil && p.Leader == m.NodeID && m.leader(p.TP) == nil && !offline(t, tp.Partition)
		})
	})
}
