package cluster

import (
	"slices"
	"strconv"
	"strings"

	"sekali/meta"
)

// PIDFloorKey holds, as a decimal, the producer id below which no node gives one out any more.
const PIDFloorKey = "pid-floor"

// OriginKey holds, in the backup of a cluster, the client addresses of its nodes.
const OriginKey = "origin"

// ownsKey reports whether a key describes one cluster, and so does not outlast a conversion.
func ownsKey(key string) bool {
	for _, prefix := range []string{
		nodePrefix, livePrefix, drainPrefix, vacatePrefix, partPrefix, gonePrefix, dropPrefix, SettingsPrefix,
		lostPrefix, forkedPrefix, EndsPrefix,
	} {
		if strings.HasPrefix(key, prefix) {
			return true
		}
	}
	return key == levelKey || key == RosterKey || key == MovedKey || key == PIDFloorKey || key == OriginKey
}

// DropKeys returns the deletions of the keys that a single node must not have.
func DropKeys(state *meta.State) (ops []meta.Op) {
	state.Range("", func(it meta.Item) bool {
		if ownsKey(it.Key) {
			ops = append(ops, meta.Op{Key: it.Key})
		}
		return true
	})
	return ops
}

// Adopt returns the keys of a cluster of one that begins with the metadata of a single node, whose id was former. Each
// partition has that node as its only replica, no leader yet, and a leader epoch above every start epoch.
func Adopt(single *meta.State, former int32, self Member) []meta.Op {
	ops := []meta.Op{Roster{Members: []Member{self}}.Op()}

	// The node's own settings move to its new id. Those of any other id are dropped, like the keys of a former cluster.
	single.Range("", func(it meta.Item) bool {
		switch {
		case it.Key == serverConfigKey+strconv.Itoa(int(former)):
			ops = append(ops, meta.Op{Key: nodeKey(serverConfigKey, self.ID), Value: it.Value})
		case !ownsKey(it.Key) && (it.Key == serverConfigKey || !strings.HasPrefix(it.Key, serverConfigKey)):
			ops = append(ops, meta.Op{Key: it.Key, Value: it.Value})
		}
		return true
	})

	v := NewView(single, 0)
	for t := range v.Topics() {
		only := []int32{self.ID}
		value := encode(&partRecord{Topic: t.Name, Replicas: only, ISR: only, Floor: 1, Leader: NoNode,
			LeaderEpoch: v.epochBase() + 1})
		for n := range int32(len(t.Partitions)) {
			ops = append(ops, meta.Op{Key: partKey(TP{Topic: t.ID, Partition: n}), Value: value})
		}
	}
	return ops
}

// Holds reports whether the node's copy of a partition has everything that is committed, as far as the view knows.
func (v *View) Holds(id int32, p *Partition) bool {
	n := v.Node(id)
	return p.InISR(id) && !slices.Contains(p.Damaged, id) && (n == nil || !n.record.Emptied)
}

// RaiseEpoch returns what puts the start epoch of a single node at or above least and every leader epoch of the view.
func (v *View) RaiseEpoch(least int32) meta.Op {
	least = max(least, v.epochBase())
	for p := range v.Partitions() {
		least = max(least, p.LeaderEpoch)
	}
	return meta.Op{Key: epochKey, Value: strconv.AppendInt(nil, int64(least), 10)}
}
