package fronttag

import "github.com/twmb/franz-go/pkg/kmsg"

const delaysTag = 1010

// AttachDelays tells, beside a Topic, that queues obey the time that a record names.
func AttachDelays(tags *kmsg.Tags) { tags.Set(delaysTag, []byte{1}) }

// Delays reads that tag.
func Delays(tags *kmsg.Tags) bool {
	_, ok := findNumber(tags, delaysTag)
	return ok
}

const queueRulesTag = 1011

// AttachQueueRules tells, beside a Topic, that queues take the settings of feature level 6.
func AttachQueueRules(tags *kmsg.Tags) { tags.Set(queueRulesTag, []byte{1}) }

// QueueRules reads that tag.
func QueueRules(tags *kmsg.Tags) bool {
	_, ok := findNumber(tags, queueRulesTag)
	return ok
}
