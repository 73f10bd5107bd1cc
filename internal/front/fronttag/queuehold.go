package fronttag

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const queueHoldTag = 1020

// AttachQueueHold tells, beside a Topic, that its retention by time waits for a queue.
func AttachQueueHold(tags *kmsg.Tags) { tags.Set(queueHoldTag, []byte{1}) }

// QueueHold reads that tag.
func QueueHold(tags *kmsg.Tags) bool {
	_, ok := findNumber(tags, queueHoldTag)
	return ok
}

const groupHoldTag = 1021

// AttachGroupHold tells, beside a Topic, that its retention by time waits for a consumer group, or may.
func AttachGroupHold(tags *kmsg.Tags) { tags.Set(groupHoldTag, []byte{1}) }

// GroupHold reads that tag.
func GroupHold(tags *kmsg.Tags) bool {
	_, ok := findNumber(tags, groupHoldTag)
	return ok
}

const heldNamesTag = 1012

// AttachHeldNames tells, in a group of a DescribeShareGroupOffsets response, the deleted topics whose names the queue
// holds. It sets no tag for none.
func AttachHeldNames(tags *kmsg.Tags, topics []string) {
	if len(topics) > 0 {
		tags.Set(heldNamesTag, []byte(strings.Join(topics, " ")))
	}
}

// HeldNames reads that tag.
func HeldNames(tags *kmsg.Tags) []string {
	b, _ := findNumber(tags, heldNamesTag)
	return strings.Fields(string(b))
}

// FilterHeldNames leaves only the topics in that tag that keep accepts.
func FilterHeldNames(tags *kmsg.Tags, keep func(topic string) bool) {
	if all := HeldNames(tags); len(all) > 0 {
		kept := slices.DeleteFunc(all, func(topic string) bool { return !keep(topic) })
		tags.Set(heldNamesTag, []byte(strings.Join(kept, " ")))
	}
}
