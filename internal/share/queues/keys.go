package queues

import (
	"time"

	"sekali/internal/share"
)

// The keys of ordered queues are a cache, which can be read again from the topic. So they have a budget of their own,
// and never make the node refuse a group. Beyond it, queues look less far ahead, and those without fetches drop theirs.

const (
	// cacheShare is that budget, as a divisor of what the groups may take.
	cacheShare = 2
	// cacheIdle is how long a partition has had no fetch before it may lose its keys. A worker that waits has one every
	// second.
	cacheIdle = 10 * time.Second

	// seenKeys is how many keys of a topic are compared between its partitions.
	seenKeys = 2048
	// splitShownFor is how long a key is reported after it was last met in two partitions.
	splitShownFor = time.Hour
)

// cacheIsFull reports whether the keys of the node's queues have used up their budget.
func (t *Table) cacheIsFull() bool {
	most := t.shard.BytesMax()
	return most > 0 && t.service.cached.Load() > most/cacheShare
}

// tight returns share.Settings.Tight.
func (t *Table) tight(set *share.Settings) bool {
	return set.Ordered && (t.cacheIsFull() || t.shard.Tight())
}

// weighCache brings the node's sum up to date with a partition.
func (t *Table) weighCache(p *partition) {
	if now := p.CacheWeight(); now != p.cached {
		t.service.cached.Add(int64(now - p.cached))
		p.cached = now
	}
}

// trimCache frees memory if that is needed: the reasons of any partition, and the keys of one that nobody works on.
func (t *Table) trimCache(p *partition) {
	if p.cached == 0 || !t.cacheIsFull() {
		return
	}

	p.DropReasons()
	if t.shard.Now()-p.fetched > cacheIdle {
		p.DropCache()
		p.surveys = surveys{paused: t.shard.Now() + pauseAfterTrim}
	}
	t.weighCache(p)
}

// keyPlaces remembers where an ordered queue has last met some keys of a topic. A key that turns up in a second
// partition has no order, which happens if producers use different partitioners.
//
// A key replaces any other in its slot. That misses some, but such producers split most of their keys.
type keyPlaces struct {
	topic      [16]byte
	partitions int32
	slots      [seenKeys]keyPlace
}

type keyPlace struct {
	share.RecordKey
	partition int32
}

// splitSighting is the latest key of a partition that was in another one too.
type splitSighting struct {
	key *share.SplitKey // nil: none
	at  time.Duration
}

// compareKeys takes the keys that a leader has read in a partition.
func (g *group) compareKeys(p *partition, keys []share.RecordKey) {
	_, partitions, _ := g.shard.Topic(p.Topic)
	if partitions < 2 {
		return
	}

	// Added partitions move keys, which does no harm if the queue had finished their records.
	seen := g.keyPlaces[p.Topic]
	if seen == nil || seen.topic != p.ID || seen.partitions != partitions {
		seen = &keyPlaces{topic: p.ID, partitions: partitions}
		g.keyPlaces[p.Topic] = seen
	}

	if split, found := seen.add(p.TP.Partition, keys); found {
		p.split = splitSighting{&split, g.shard.Now()}
		g.warn("an ordered queue has met one key in two partitions, between which it keeps no order", "group", g.id,
			"topic", p.Topic, "partition", p.TP.Partition, "offset", split.Offset, "other_partition", split.OtherPartition,
			"other_offset", split.OtherOffset, "help", share.PartitionerAdvice)
	}
}

func (seen *keyPlaces) add(partition int32, keys []share.RecordKey) (split share.SplitKey, found bool) {
	for _, k := range keys {
		if k.Key == share.NoKey {
			continue
		}

		slot := &seen.slots[k.Key%seenKeys]
		if slot.Key == k.Key && slot.partition != partition {
			split, found = share.SplitKey{Offset: k.Offset, OtherPartition: slot.partition, OtherOffset: slot.Offset}, true
		}
		*slot = keyPlace{k, partition}
	}
	return split, found
}

// shown returns the key for as long as it is reported, and then nil.
func (s splitSighting) shown(now time.Duration) *share.SplitKey {
	if now-s.at > splitShownFor {
		return nil
	}
	return s.key
}
