package wire

import "github.com/twmb/franz-go/pkg/kmsg"

// TaggedField returns the value of a tagged field that kmsg does not know.
func TaggedField(tags *kmsg.Tags, tag uint32) (value []byte, ok bool) {
	tags.Each(func(key uint32, v []byte) {
		if key == tag {
			value, ok = v, true
		}
	})
	return value, ok
}
