package cut

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/group"
)

const (
	lastOffsetKeyType = 1 // higher types of keys describe groups and their members

	baselineIndex = -1 // stands for all partitions of a topic

	// An offset with a leader epoch has no field for its expiry, so package group marks a permanent one by a tag.
	markTag       = 1000
	markPermanent = "\x03"
)

// offsetRecord is the commit or the deletion of a group offset.
type offsetRecord struct {
	key     OffsetKey
	value   Offset
	at      int64
	deleted bool
	queue   *queueRecord // if set, it is no offset

	baseline *group.Baseline // of the group in the whole topic, if the key has baselineIndex
}

// isOffset reports whether the record is that of a group's offset.
func (o *offsetRecord) isOffset() bool { return o.queue == nil && o.key.Index != baselineIndex }

func (f *Finder) readOffsets(l *log, v batch.View) error {
	into := &l.plain
	if v.Attrs().Transactional() {
		into = &l.extend(v).staged
	}

	return eachOffset(v, func(o offsetRecord) {
		wholeQueue := o.queue != nil && o.key.Topic == ""
		if wholeQueue || f.mirrors(o.key.Topic) {
			*into = append(*into, o)
			f.added++
		}
	})
}

// ReadCommits stores the offsets that batches of OffsetsTopic write, whatever becomes of their transactions. A deleted
// offset is -1.
func ReadCommits(into map[OffsetKey]Offset, batches []byte) error {
	return eachWritten(batches, func(o offsetRecord) {
		if o.isOffset() {
			into[o.key] = o.value
		}
	})
}

func eachWritten(batches []byte, visit func(offsetRecord)) error {
	for len(batches) > 0 {
		v, rest, err := batch.Next(batches)
		if err == nil && v.Count() > 0 && !v.Attrs().Control() {
			err = eachOffset(v, visit)
		}
		if err != nil {
			return err
		}
		batches = rest
	}
	return nil
}

func eachOffset(v batch.View, visit func(offsetRecord)) error {
	return v.Records(func(r batch.Record) error {
		if len(r.Key) >= 2 && !ofPosition(binary.BigEndian.Uint16(r.Key)) {
			o, ok, err := decodeQueue(r, v.BaseOffset()+int64(r.OffsetDelta))
			if ok {
				visit(o)
			}
			return err
		}

		rec, err := group.DecodeRecord(group.Record{Key: r.Key, Value: r.Value})
		if err != nil {
			return err
		}

		o := offsetRecord{
			key: OffsetKey{rec.Group, Partition{rec.Topic, rec.Partition}},
			at:  v.BaseOffset() + int64(r.OffsetDelta), value: Offset{Offset: -1}, deleted: true,
		}
		if c, ok := rec.Value.(*kmsg.OffsetCommitValue); ok {
			o.value = Offset{Offset: c.Offset, Metadata: c.Metadata, Permanent: permanent(c)}
			o.deleted = false
		}
		if rec.Type == group.KeyBaseline {
			o.baseline, _ = rec.Value.(*group.Baseline)
			o.key.Index, o.deleted = baselineIndex, o.baseline == nil
		}
		visit(o)
		return nil
	})
}

// ofPosition reports whether a type of key is that of an offset or a baseline.
func ofPosition(keyType uint16) bool {
	return keyType <= lastOffsetKeyType || keyType == uint16(group.KeyBaseline)
}

func permanent(c *kmsg.OffsetCommitValue) bool {
	is := c.ExpireTimestamp == math.MaxInt64
	c.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == markTag && string(value) == markPermanent {
			is = true
		}
	})
	return is
}

// apply adds records to a state. As in the coordinators the later record holds, wherever the markers lie, so the order
// of the calls does not matter.
func apply(state map[OffsetKey]offsetRecord, records []offsetRecord) {
	for _, o := range records {
		if old, ok := state[o.key]; !ok || old.at < o.at {
			state[o.key] = o
		}
	}
}

func (l *log) plainBelow(end int64) []offsetRecord {
	return l.plain[:prefix(l.plain, func(o offsetRecord) bool { return o.at < end })]
}

// foldPlain moves the plain commits below an offset into the state, and drops the deletions that no earlier record can
// follow any more.
func (l *log) foldPlain(below int64) {
	old := l.plainBelow(below)
	if len(old) == 0 {
		return
	}

	apply(l.offsets, old)
	l.plain = slices.Clone(l.plain[len(old):])

	// A transaction that is not folded yet may still bring an earlier commit, which a deletion must override.
	for _, s := range l.open {
		below = min(below, s.first)
	}
	for _, s := range l.commits {
		below = min(below, s.first)
	}
	maps.DeleteFunc(l.offsets, func(_ OffsetKey, o offsetRecord) bool { return o.deleted && o.at < below })
}

// groups returns the group offsets and the queues at the cut. Plain commits count below S1, so that the records which
// were written before them are below D.
func (c *closure) groups() (all map[OffsetKey]Offset, queues Queues) {
	all = map[OffsetKey]Offset{}
	for p, l := range c.f.logs {
		if p.Topic != OffsetsTopic {
			continue
		}

		state := maps.Clone(l.offsets)
		plain := l.plainBelow(c.r.S1[p])
		if c.f.omit == rulePlainOffsets {
			plain = l.plainBelow(c.r.D[p])
		}
		apply(state, plain)
		for _, s := range l.commits {
			if s.marker < c.r.D[p] || c.taken[s.txn] {
				apply(state, s.staged)
			}
		}

		for key, o := range state {
			if end, ok := c.ends[key.Partition]; ok && !o.deleted && o.isOffset() {
				o.value.Offset = min(o.value.Offset, end)
				all[key] = o.value
			}
		}
		c.addBeginnings(all, state)
		queues.add(state, l.plain[len(plain):])
	}
	return all, queues
}

// addBeginnings gives a group an offset in each partition where it has none and its baseline says where it begins. On
// the target, a consumer at "latest" would otherwise skip the records that wait there.
func (c *closure) addBeginnings(all map[OffsetKey]Offset, state map[OffsetKey]offsetRecord) {
	for key, o := range state {
		if o.baseline == nil {
			continue
		}

		for key.Index = 0; ; key.Index++ {
			end, mirrored := c.ends[key.Partition]
			if !mirrored {
				break
			}

			// A deleted topic takes its baselines along, so this one is of the topic that has the name now.
			begin := o.baseline.Begin(o.baseline.TopicID, key.Index, c.r.Starts[key.Partition])
			if _, has := all[key]; !has && begin >= 0 {
				all[key] = Offset{Offset: min(begin, end)}
			}
		}
	}
}

// Offsets returns the latest committed offsets that have been fed. They belong to no cut.
func (f *Finder) Offsets() map[OffsetKey]Offset {
	all := map[OffsetKey]Offset{}
	f.eachLatest(func(state map[OffsetKey]offsetRecord) {
		for key, o := range state {
			if !o.deleted && o.isOffset() {
				all[key] = o.value
			}
		}
	})
	return all
}

// eachLatest visits all that has been fed and is committed, for each partition of OffsetsTopic.
func (f *Finder) eachLatest(visit func(map[OffsetKey]offsetRecord)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for p, l := range f.logs {
		if p.Topic != OffsetsTopic {
			continue
		}

		state := maps.Clone(l.offsets)
		apply(state, l.plain)
		for _, s := range l.commits {
			apply(state, s.staged)
		}
		visit(state)
	}
}
