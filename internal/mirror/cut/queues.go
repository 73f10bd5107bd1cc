package cut

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"sekali/batch"
	"sekali/internal/share"
)

// A sekali source keeps its queues in OffsetsTopic, so their records belong to a cut by the same rules as commits of
// offsets. A claim counts as the commit of the offset after its last record.

// kafkaQueueKeyType is the type of Kafka's record that a share group has partitions. Their state is in another topic.
const kafkaQueueKeyType = 15

// Queues are the share groups of a source.
type Queues struct {
	Stored []*share.Stored
	Others []string // groups whose progress only their coordinator can tell
}

// queueRecord is a record of a share group.
type queueRecord struct {
	key         share.Key
	value       []byte
	incarnation int64 // of a state or claim
}

// decodeQueue turns a record of a share group into one whose key has the whole raw key as its Group; false: it is of
// another kind.
func decodeQueue(r batch.Record, at int64) (o offsetRecord, ok bool, err error) {
	raw := kbin.Reader{Src: r.Key}
	var key share.Key
	var value share.Value
	key.Type = raw.Int16()
	switch {
	case share.IsType(key.Type):
		key, value, err = share.Decode(r.Key, r.Value)
	case key.Type == kafkaQueueKeyType:
		key.Group = raw.String()
	default:
		return o, false, nil
	}

	o = offsetRecord{
		key: OffsetKey{string(r.Key), Partition{key.Topic, key.Partition}}, at: at, deleted: r.Value == nil,
		queue: &queueRecord{key: key, value: slices.Clone(r.Value)},
	}
	switch v := value.(type) {
	case *share.State:
		o.queue.incarnation = v.Incarnation()
	case *share.Claim:
		o.queue.incarnation = v.Incarnation
		for _, s := range v.Receipts {
			o.value.Offset = s.Last + 1
		}
	}
	return o, err == nil, err
}

// add takes the queues of one log's state. A claim in it may be of a queue that began, or was reset, only among the
// later records. The first of its states there is from before any claim, and takes effect too.
func (q *Queues) add(state map[OffsetKey]offsetRecord, later []offsetRecord) {
	var replay share.Replay
	claimed, others := map[int64]bool{}, map[string]bool{}
	for _, o := range state {
		switch {
		case o.queue == nil || o.deleted:
		case o.queue.key.Type == kafkaQueueKeyType:
			others[o.queue.key.Group] = true
		default:
			claimed[o.queue.incarnation] = claimed[o.queue.incarnation] || o.queue.key.Type == share.KeyClaim
			_ = replay.Add([]byte(o.key.Group), o.queue.value) // it was decoded before
		}
	}

	pages := map[Partition][]offsetRecord{} // they come before their state, which is void without them
	for _, o := range later {
		if o.queue != nil && !o.deleted && o.queue.key.Type == share.KeyPage {
			pages[o.key.Partition] = append(pages[o.key.Partition], o)
		}
		if o.queue == nil || o.deleted || o.queue.key.Type != share.KeyState || !claimed[o.queue.incarnation] {
			continue
		}
		if old := state[o.key].queue; old == nil || old.incarnation != o.queue.incarnation {
			state[o.key] = o
			_ = replay.Add([]byte(o.key.Group), o.queue.value)
			for _, page := range pages[o.key.Partition] {
				if page.queue.key.Group == o.queue.key.Group {
					state[page.key] = page
					_ = replay.Add([]byte(page.key.Group), page.queue.value)
				}
			}
		}
	}

	for _, g := range replay.Groups() {
		q.Stored = append(q.Stored, g)
		delete(others, g.ID)
	}
	q.Others = slices.AppendSeq(q.Others, maps.Keys(others))
}

// Queues returns the latest state of the queues that has been fed. It belongs to no cut.
func (f *Finder) Queues() (q Queues) {
	f.eachLatest(func(state map[OffsetKey]offsetRecord) { q.add(state, nil) })
	return q
}

// QueueWrites is what queues have written to the last part of OffsetsTopic. The zero value is empty.
type QueueWrites struct {
	replay  share.Replay
	claimed map[share.Key]bool // has the group and partition of every state and claim
}

// Read takes the next batches of a partition.
func (w *QueueWrites) Read(batches []byte) error {
	if w.claimed == nil {
		w.claimed = map[share.Key]bool{}
	}

	return eachWritten(batches, func(o offsetRecord) {
		if o.queue == nil {
			return
		}
		_ = w.replay.Add([]byte(o.key.Group), o.queue.value) // it was decoded before
		k := o.queue.key
		if claim := k.Type == share.KeyClaim && !o.deleted; claim || k.Type == share.KeyState {
			of := share.Key{Group: k.Group, TP: k.TP}
			w.claimed[of] = w.claimed[of] || claim
		}
	})
}

// Progress returns the last progress by the group and partition that were written. It is nil where the batches do not
// tell: the state is deleted or has older pages, or a transaction has claimed records.
func (w *QueueWrites) Progress() map[share.Key]*share.Progress {
	all := map[share.Key]*share.Progress{}
	for key := range w.claimed {
		all[key] = nil
	}

	for _, q := range w.replay.Queues() {
		for _, p := range q.Partitions {
			if key := (share.Key{Group: q.Group, TP: p.TP}); !w.claimed[key] {
				all[key] = &p
			}
		}
	}
	return all
}
