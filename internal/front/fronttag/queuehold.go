package fronttag

import "github.com/twmb/franz-go/pkg/kmsg"

const queueHoldTag = 1020

// AttachQueueHold tells, beside a Topic, that its retention by time waits for a queue.
func AttachQueueHold(tags *kmsg.Tags) { tags.Set(queueHoldTag, []byte{1}) }

// QueueHold reads that tag.
func QueueHold(tags *kmsg.Tags) bool {
	_, ok := findNumber(tags, queueHoldTag)
	return ok
}
