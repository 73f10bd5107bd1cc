package fronttag

import "github.com/twmb/franz-go/pkg/kmsg"

// AttachStart makes an InitProducerId request abort the open transaction that began at this time, and do nothing else.
// The response is marked if it has.
func AttachStart(tags *kmsg.Tags, ms int64) { AttachFrom(tags, ms) }

// StartOf reads that tag. A malformed one yields a time at which no transaction began.
func StartOf(tags *kmsg.Tags) (ms int64, ok bool) { return FromOf(tags) }
