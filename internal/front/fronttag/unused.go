package fronttag

import "github.com/twmb/franz-go/pkg/kmsg"

// AttachUnused says for how many milliseconds a group has been unused, in the response to a marked ListGroups request.
// In a DeleteGroups request it spares each group that has not been unused for longer.
func AttachUnused(tags *kmsg.Tags, ms int64) { tags.Set(Tag, be.AppendUint64(nil, uint64(ms))) }

// UnusedOf reads that tag.
func UnusedOf(tags *kmsg.Tags) (ms int64, ok bool) {
	b, _ := find(tags)
	if len(b) != 8 {
		return 0, false
	}
	return int64(be.Uint64(b)), true
}
