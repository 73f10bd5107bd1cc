package cluster

import (
	"strings"

	"sekali/meta"
)

// dropPrefix begins the tombstones. Only they, or the sight of the change itself, let a node delete records (R18):
// drop/<node>/<topic id> for a deleted topic, and drop/<node>/<topic id>/<partition> for a replica that has moved away.
const dropPrefix = "drop/"

// Tombstone says that a node is to delete a replica. It stays until the node has done so.
type Tombstone struct {
	meta.Cond // its key and revision
	Node      int32
	TP        TP // with AllPartitions for a deleted topic
}

// AllPartitions is the partition number in the Tombstone of a topic.
const AllPartitions = -1

func dropKey(node int32, tp TP) string {
	if tp.Partition == AllPartitions {
		return nodeKey(dropPrefix, node) + "/" + formatID(tp.Topic)
	}
	return nodeKey(dropPrefix, node) + "/" + formatTP(tp)
}

func (v *View) hasTombstone(node int32, tp TP) bool {
	_, ok := v.state.Get(dropKey(node, tp))
	return ok
}

// Dropped reports whether the view has evidence that a node's copy is to be deleted. A topic or a replica that is
// merely absent is none: the metadata may have forgotten it.
func (v *View) Dropped(node int32, tp TP) bool {
	if t := v.TopicByID(tp.Topic); t != nil && t.Deleting {
		return true
	}
	return v.hasTombstone(node, tp) || v.hasTombstone(node, TP{Topic: tp.Topic, Partition: AllPartitions})
}

// Tombstones returns those of all nodes.
func (v *View) Tombstones() (all []Tombstone) {
	v.state.Range(dropPrefix, func(it meta.Item) bool {
		number, name, _ := strings.Cut(it.Key[len(dropPrefix):], "/")
		tp, named := parseTP(name)
		if id, whole := parseID(name); whole {
			tp, named = TP{Topic: id, Partition: AllPartitions}, true
		}
		if node, ok := parseNumber(number); ok && named {
			all = append(all, Tombstone{meta.Cond{Key: it.Key, Rev: it.Rev}, node, tp})
		}
		return true
	})
	return all
}

// topicTombstones has one for every node, since any may have a copy from before a reassignment.
func topicTombstones(v *View, topic [16]byte) (ops []meta.Op) {
	for _, n := range v.nodes {
		ops = append(ops, meta.Op{Key: dropKey(n.ID, TP{Topic: topic, Partition: AllPartitions}), Value: []byte("{}")})
	}
	return ops
}

// tombstones marks the replicas that the edit drops, and unmarks those that it brings back. A replica that may
// hold overridden records gets no mark, so its node sets the copy aside (R24).
func (e *edit) tombstones() (ops []meta.Op) {
	for _, id := range without(e.p.Replicas, e.Replicas) {
		if !e.p.MayHoldOverridden(id) {
			ops = append(ops, meta.Op{Key: dropKey(id, e.p.TP), Value: []byte("{}")})
		}
	}

	for _, id := range without(e.Replicas, e.p.Replicas) {
		if e.v.hasTombstone(id, e.p.TP) {
			ops = append(ops, meta.Op{Key: dropKey(id, e.p.TP)})
		}
	}
	return ops
}
