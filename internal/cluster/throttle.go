package cluster

import (
	"strconv"
	"strings"

	"github.com/go-json-experiment/json"
)

// Kafka's settings for the bytes a second that a node sends to, and receives for, throttled replicas.
const (
	LeaderRateSetting   = "leader.replication.throttled.rate"
	FollowerRateSetting = "follower.replication.throttled.rate"
)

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
		if item = strings.TrimSpace(item); item == "*" || item == replica {
			return true
		}
	}
	return false
}
