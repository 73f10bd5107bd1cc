package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// embeddedVersionMax is the newest version of the subscriptions and assignments of classic consumers. A newer
// subscription is read as far as it is known.
const embeddedVersionMax = 3

// tagClassicMember is the tagged field of a member's record that marks a classic member.
const tagClassicMember = 0

// consumerSubscription is the protocol metadata of a classic consumer.
type consumerSubscription struct {
	topics []string // sorted, each once, not nil
	rack   string
	owned  []TP // of topics that exist; not nil
}

func decodeSubscription(b []byte, topics Topics) (sub consumerSubscription, ok bool) {
	var v kmsg.ConsumerMemberMetadata
	if err := v.ReadFrom(b); err != nil || v.Version < 0 {
		return sub, false
	}

	slices.Sort(v.Topics)
	sub.topics, sub.owned = append([]string{}, slices.Compact(v.Topics)...), []TP{}
	if v.Rack != nil {
		sub.rack = *v.Rack
	}

	for _, t := range v.OwnedPartitions {
		sub.owned = appendExisting(sub.owned, topics, t.Topic, t.Partitions)
	}
	return sub, true
}

// decodeAssignment reads what a leader gave a classic consumer; no bytes are no partitions.
func decodeAssignment(b []byte, topics Topics) (assigned []TP, userData, ok bool) {
	if len(b) == 0 {
		return nil, false, true
	}

	var v kmsg.ConsumerMemberAssignment
	if err := v.ReadFrom(b); err != nil || v.Version < 0 {
		return nil, false, false
	}

	for _, t := range v.Topics {
		assigned = appendExisting(assigned, topics, t.Topic, t.Partitions)
	}
	return assigned, len(v.UserData) > 0, true
}

// appendExisting appends those partitions of a topic that exist, by the topic's id.
func appendExisting(tps []TP, topics Topics, name string, partitions []int32) []TP {
	id, count, exists := topics.Lookup(name)
	for _, p := range partitions {
		if exists && p >= 0 && p < count {
			tps = append(tps, TP{ID: id, Partition: p})
		}
	}
	return tps
}

// encodeAssignment writes the partitions of a classic member in the version of its subscription.
func encodeAssignment(m *consumerMember, topics Topics) []byte {
	// A subscription begins with its version.
	version := (&flexReader{b: m.classic.protocols[0].Metadata}).int16()
	v := kmsg.ConsumerMemberAssignment{Version: min(max(version, 0), embeddedVersionMax)}

	partitions := map[[16]byte][]int32{}
	for _, p := range m.assigned.sorted() {
		partitions[p.id] = append(partitions[p.id], p.partition)
	}

	for _, name := range m.topics {
		if id, _, ok := topics.Lookup(name); ok && partitions[id] != nil {
			v.Topics = append(v.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: name, Partitions: partitions[id]})
		}
	}
	return v.AppendTo(nil)
}

// memberTags writes the tagged fields of a member's record.
func (w *flexWriter) memberTags(m *consumerMember) {
	var tag flexWriter
	if m.isClassic() {
		tag.uvarint(1) // the structure is not null
		tag.int32(m.classic.sessionMs)
		tag.uvarint(len(m.classic.protocols) + 1)
		for _, p := range m.classic.protocols {
			tag.string(p.Name)
			tag.string(string(p.Metadata))
			tag.noTags()
		}
		tag.noTags()
	} else {
		tag.uvarint(0) // null; Kafka reads an absent field as a classic member without protocols
	}

	w.uvarint(1)
	w.uvarint(tagClassicMember)
	w.uvarint(len(tag.b))
	w.b = append(w.b, tag.b...)
}

// memberTags reads what flexWriter.memberTags writes.
func (r *flexReader) memberTags(m *consumerMember) {
	r.tags(func(tag int, f *flexReader) {
		if tag != tagClassicMember || f.int8() <= 0 {
			return
		}

		m.classic.sessionMs = f.int32()
		for range f.length(3) {
			m.classic.protocols = append(m.classic.protocols, Protocol{Name: f.string(), Metadata: []byte(f.string())})
			f.tags(nil)
		}
		f.tags(nil)
	})
}

// fields lists what a record says of a classic member, for print.
func (c classicInfo) fields() []Field {
	if len(c.protocols) == 0 {
		return nil
	}

	names := make([]string, len(c.protocols))
	for i, p := range c.protocols {
		names[i] = p.Name
	}
	return []Field{{"classic_session_timeout_ms", c.sessionMs}, {"classic_protocols", names}}
}
