package fronttag

import "github.com/twmb/franz-go/pkg/kmsg"

// AttachStart makes an InitProducerId request abort the open transaction that began at this time, and do nothing else.
// A node that knows this tag marks its response to a marked DescribeTransactions request.
func AttachStart(tags *kmsg.Tags, ms int64) { AttachFrom(tags, ms) }

// StartOf reads that tag. A malformed one yields a time at which no transaction began.
func StartOf(tags *kmsg.Tags) (ms int64, ok bool) { return FromOf(tags) }
