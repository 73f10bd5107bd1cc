package cluster

import (
	"strconv"
	"strings"

	"sekali/meta"
)

// markGone returns the change which records that a group shard has forgotten a topic in deletion. It returns nil if the
// mark exists or is not needed.
func markGone(v *View, topic [16]byte, shard int32) *change {
	t := v.TopicByID(topic)
	if t == nil || !t.Deleting || hasForgotten(v, t, shard) {
		return nil
	}

	if v.Level() >= Level5 {
		return v.put(goneUpToKey(shard), strconv.AppendInt(nil, int64(t.rev), 10), topicPrefix+t.Name)
	}
	return v.put(goneKey(topic, shard), []byte("{}"), topicPrefix+t.Name)
}

// goneUpToKey holds the revision up to which a shard has committed the tombstones of all deletions. A shard sees
// deletions in order, and handles all that it has seen together, so its report of one vouches for the earlier ones.
// That saves a key for each topic and shard.
func goneUpToKey(shard int32) string { return gonePrefix + "all/" + strconv.Itoa(int(shard)) }

// hasForgotten reports whether a shard has committed the tombstones of a topic in deletion, by either form of mark.
func hasForgotten(v *View, t *Topic, shard int32) bool {
	it, _ := v.state.Get(goneUpToKey(shard))
	upTo, err := strconv.ParseInt(string(it.Value), 10, 64)
	valid := err == nil && meta.Rev(upTo) < it.Rev // otherwise the store's revisions have begun anew
	covered := valid && t.rev <= meta.Rev(upTo)
	return covered || v.Gone(t.ID, shard)
}

// free removes those topics in deletion that every group shard has forgotten, and raises the epoch key over their
// leader epochs; nil if there are none. Keys that do not fit into one transaction are left to the sweep.
func free(v *View, topics []*Topic) *change {
	var shards int32
	if offsets := v.Topic(OffsetsTopic); offsets != nil {
		shards = int32(len(offsets.Partitions))
	}

	c := &change{}
	epoch := v.epochBase()
	for _, t := range topics {
		if len(c.ops) >= opsMax || !allGone(v, t, shards) {
			continue
		}

		c.conds = append(c.conds, v.unchanged(topicPrefix+t.Name))
		c.ops = append(c.ops, meta.Op{Key: topicPrefix + t.Name}, meta.Op{Key: configPrefix + t.Name})
		c.ops = append(c.ops, topicTombstones(v, t.ID)...)
		for _, prefix := range []string{partPrefix, gonePrefix} {
			v.state.Range(prefix+formatID(t.ID)+"/", func(it meta.Item) bool {
				if r, err := decodePart(it.Value); err == nil {
					// An election that was decided before the deletion may still land.
					epoch = max(epoch, r.LeaderEpoch+1)
				}
				if len(c.ops) < opsMax {
					c.ops = append(c.ops, meta.Op{Key: it.Key})
				}
				return true
			})
		}
	}

	if len(c.ops) == 0 {
		return nil
	}

	c.conds = append(c.conds, v.unchanged(epochKey), v.unchanged(topicPrefix+OffsetsTopic))
	c.ops = append(c.ops, meta.Op{Key: epochKey, Value: strconv.AppendInt(nil, int64(epoch), 10)})
	return c
}

func allGone(v *View, t *Topic, shards int32) bool {
	for shard := range shards {
		if !hasForgotten(v, t, shard) {
			return false
		}
	}
	return true
}

// orphans returns the revisions of the part and gone keys that belong to no topic.
func orphans(v *View) map[string]meta.Rev {
	found := map[string]meta.Rev{}
	for _, prefix := range []string{partPrefix, gonePrefix} {
		v.state.Range(prefix, func(it meta.Item) bool {
			if tp, ok := parseTP(it.Key[len(prefix):]); ok && orphaned(v, tp) {
				found[it.Key] = it.Rev
			}
			return true
		})
	}
	return found
}

func orphaned(v *View, tp TP) bool {
	t := v.TopicByID(tp.Topic)
	if t == nil {
		return true
	}
	return !t.Deleting && int(tp.Partition) >= len(t.Partitions)
}

// sweep removes a key that is still an orphan at that revision, or returns nil. The condition on the topic's record
// keeps it from removing a key that has become visible.
func sweep(v *View, key string, rev meta.Rev) *change {
	it, _ := v.state.Get(key)
	if it.Rev != rev {
		return nil
	}

	name, isPart := strings.CutPrefix(key, partPrefix)
	if !isPart {
		return v.put(key, nil)
	}

	tp, _ := parseTP(name)
	r, err := decodePart(it.Value)
	if err != nil || !orphaned(v, tp) || v.invalid[topicPrefix+r.Topic] != nil {
		return nil
	}
	return v.put(key, nil, topicPrefix+r.Topic)
}
