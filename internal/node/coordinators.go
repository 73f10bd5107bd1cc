package node

import (
	"time"

	"sekali/coord"
	"sekali/internal/cluster"
	"sekali/internal/engine"
	"sekali/internal/group"
	"sekali/internal/storage/store"
)

// loadMax bounds the wait of a request for a shard that this node is about to load.
const loadMax = 500 * time.Millisecond

// AwaitTxnCoordinator is for a request about a transactional id to a cluster node. If the node has just been elected
// its coordinator, it waits briefly until the shard is loaded: a rejected client would back off for much longer.
func (n *Node) AwaitTxnCoordinator(id string) {
	n.awaitShard(engine.TxnTopic, id, coord.Partition, n.engine.ServesTxn)
}

// AwaitGroupCoordinator is AwaitTxnCoordinator for a group.
func (n *Node) AwaitGroupCoordinator(id string) {
	n.awaitShard(engine.OffsetsTopic, id, group.Partition, n.engine.ServesGroup)
}

// awaitShard waits until this node serves an id, unless the view gives the id's shard to another node. partition maps
// an id to its shard, which is a partition of the topic.
func (n *Node) awaitShard(topic, id string, partition func(string, int32) int32, serves func(string) bool) {
	if serves(id) || n.Outdated() {
		return
	}

	shard := func(v *cluster.View) *cluster.Partition {
		if t := v.Topic(topic); t != nil && len(t.Partitions) > 0 {
			return t.Partitions[partition(id, int32(len(t.Partitions)))]
		}
		return nil
	}

	tp := store.TP{Topic: topic}
	if p := shard(n.View()); p != nil {
		tp.Partition = p.TP.Partition
	}
	n.AwaitRoles([]store.TP{tp})

	n.Await(loadMax, func(v *cluster.View) bool {
		p := shard(v)
		return p == nil || p.Leader != n.member.NodeID || serves(id)
	})
}
