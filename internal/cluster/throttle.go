package cluster

import (
	"encoding/json/v2"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sekali/meta"
)

// Kafka's settings for the bytes a second that a node sends to, and receives for, throttled replicas.
const (
	LeaderRateSetting   = "leader.replication.throttled.rate"
	FollowerRateSetting = "follower.replication.throttled.rate"
)

// MoveRateSetting is the rate of moves that Kafka's settings do not cover.
const MoveRateSetting = "sekali.replica.move.bytes.per.second"

// A topic's lists of the replicas that Kafka's rates apply to.
const (
	leaderListSetting   = "leader.replication.throttled.replicas"
	followerListSetting = "follower.replication.throttled.replicas"
)

// DropThrottles returns what takes the throttles of moves out of the stored settings, for data that leaves its cluster.
// They would slow the moves of the next one, whose nodes have the same ids.
func DropThrottles(state *meta.State) (ops []meta.Op) {
	throttles := []string{LeaderRateSetting, FollowerRateSetting, MoveRateSetting, leaderListSetting, followerListSetting}
	for _, prefix := range []string{serverConfigKey, configPrefix} {
		state.Range(prefix, func(it meta.Item) bool {
			var set map[string]string
			if json.Unmarshal(it.Value, &set) != nil {
				return true
			}

			before := len(set)
			maps.DeleteFunc(set, func(name, _ string) bool { return slices.Contains(throttles, name) })
			if len(set) < before {
				ops = append(ops, meta.Op{Key: it.Key, Value: encode(&set)})
			}
			return true
		})
	}
	return ops
}

// ThrottledRate returns the value of one of these settings as it is stored for a node, or for all; 0 if it is not.
func (v *View) ThrottledRate(setting string, id int32) int64 {
	for _, key := range []string{nodeKey(serverConfigKey, id), serverConfigKey} {
		var set map[string]string
		if it, ok := v.state.Get(key); ok && json.Unmarshal(it.Value, &set) == nil {
			if rate, err := strconv.ParseInt(strings.TrimSpace(set[setting]), 10, 64); err == nil {
				return max(rate, 1)
			}
		}
	}
	return 0
}

// Throttled reports whether the topic's settings subject a leader's copying to its own rate, and to the follower's.
func (v *View) Throttled(tp TP, leader, follower int32) (sending, receiving bool) {
	t := v.TopicByID(tp.Topic)
	if t == nil {
		return false, false
	}
	return lists(t.settings.throttledLeaders, tp.Partition, leader),
		lists(t.settings.throttledFollowers, tp.Partition, follower)
}

// lists reports whether "*" or a list of partition:node names a replica.
func lists(list string, partition, node int32) bool {
	if list == "" {
		return false
	}

	replica := strconv.Itoa(int(partition)) + ":" + strconv.Itoa(int(node))
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item == "*" || item == replica {
			return true
		}
	}
	return false
}
