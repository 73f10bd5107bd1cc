package export

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/group"
	"sekali/internal/node/norecords"
	"sekali/internal/storage/store"
)

const offsetsBatch = 256 << 10 // bytes of a batch of committed offsets, about

// offsets writes the committed offsets into as many partitions as Kafka has for them. Their time is now, or Kafka would
// forget at once what a group without members holds of a partition that had no record for a week. No leader epoch is
// theirs: those of the source mean nothing there.
func (x *exporter) offsets(parts []planned) error {
	groups := map[string]bool{}
	byPartition := make([][]group.Logged, len(parts))
	for _, l := range x.positions() {
		if !x.src.has(l.Topic, l.Partition) {
			continue
		}
		n := group.Partition(l.Group, int32(len(parts)))
		byPartition[n] = append(byPartition[n], l)
		groups[l.Group] = true
		x.rep.Offsets++
	}
	x.rep.Groups = len(groups)
	for _, p := range parts {
		if err := x.committed(p, byPartition[p.n]); err != nil {
			return err
		}
	}
	return nil
}

// positions returns the committed offsets. Kafka knows no baselines, so where one says where a group begins, that
// becomes an offset too. The partitions must have been exported.
func (x *exporter) positions() (all []group.Logged) {
	var baselines []group.Logged
	committed := map[group.Logged]bool{}
	for _, key := range slices.Sorted(maps.Keys(x.src.committed)) {
		l := x.src.committed[key]
		if l.Type == group.KeyBaseline {
			baselines = append(baselines, l)
			continue
		}

		all = append(all, l)
		committed[group.Logged{Group: l.Group, Topic: l.Topic, Partition: l.Partition}] = true
	}

	ids := map[string][16]byte{}
	for _, t := range x.src.topics {
		ids[t.Name] = t.ID
	}

	for _, l := range baselines {
		for _, p := range x.rep.Partitions {
			at := group.Logged{Group: l.Group, Topic: l.Topic, Partition: p.Partition}
			if p.Topic != l.Topic || committed[at] {
				continue
			}

			if begin := l.Value.(*group.Baseline).Begin(ids[l.Topic], p.Partition, p.Start); begin >= 0 {
				at.Value = &kmsg.OffsetCommitValue{Offset: begin}
				all = append(all, at)
			}
		}
	}
	return all
}

// committed writes one partition of committed offsets.
func (x *exporter) committed(p planned, all []group.Logged) error {
	c, err := store.ParseTopic(map[string]string{"cleanup.policy": "compact"}, store.TopicConfig{})
	if err != nil {
		return err
	}
	l, err := x.begin(p, 0, c.Config)
	if err != nil {
		return err
	}
	defer l.log.Close() // after an error; else it is closed
	now, next := x.o.Clock.Wall(), int64(0)
	b := batch.Builder{BaseTime: now}
	for i, o := range all {
		v := *o.Value.(*kmsg.OffsetCommitValue)
		v.Version, v.LeaderEpoch, v.CommitTimestamp, v.ExpireTimestamp = 3, -1, now, -1
		v.Offset = x.resumeAt(o.Topic, o.Partition, v.Offset)
		o.Type, o.Value = 1, &v
		r, _ := o.Record()
		b.Add(batch.Record{Key: r.Key, Value: r.Value})
		if b.Len() < offsetsBatch && i+1 < len(all) {
			continue
		}
		v1 := b.Done(0, -1, -1, -1)
		v1.Stamp(next, l.epoch)
		if err := l.take(v1); err != nil {
			return err
		}
		next = v1.LastOffset() + 1
	}
	end, err := l.end()
	if err == nil {
		x.dst.made(p, 0, end)
	}
	return err
}

// resumeAt returns the log start for an offset below it, if only offsets without records lay between. Kafka would not
// know that, and would reset the consumer. The partitions must have been exported.
func (x *exporter) resumeAt(topic string, n int32, offset int64) int64 {
	t := slices.IndexFunc(x.src.topics, func(t store.TopicInfo) bool { return t.Name == topic })
	end := norecords.PassIn(x.src.state, x.src.topics[t].ID, n, offset)
	if end == offset {
		return offset
	}

	for _, p := range x.rep.Partitions {
		if p.Topic == topic && p.Partition == n && p.Start <= end {
			return max(offset, p.Start)
		}
	}
	return offset
}
