package fronttag

import "github.com/twmb/franz-go/pkg/kmsg"

// AttachLoad tells, in a marked ShareFetch, the worker's share.Load.
func AttachLoad(tags *kmsg.Tags, load int8) { attachByte(tags, load) }

// LoadOf reads that tag, or returns 0.
func LoadOf(tags *kmsg.Tags) int8 { return byteOf(tags) }

// AttachLast tells share.Last in a partition of the response.
func AttachLast(tags *kmsg.Tags, last int8) { attachByte(tags, last) }

// LastOf reads that tag, or returns 0.
func LastOf(tags *kmsg.Tags) int8 { return byteOf(tags) }

func attachByte(tags *kmsg.Tags, value int8) {
	if value != 0 {
		tags.Set(queueTag, []byte{byte(value)})
	}
}

func byteOf(tags *kmsg.Tags) int8 {
	b, _ := findNumber(tags, queueTag)
	if len(b) == 0 {
		return 0
	}
	return int8(b[0])
}
