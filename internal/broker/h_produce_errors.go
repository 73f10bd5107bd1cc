package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
)

const (
	// recordErrorsVersion is the first version of Produce whose response names records (KIP-467).
	recordErrorsVersion = 8

	// recordErrorsMax is how many records one response names, besides one for each further partition: more than an
	// uncompressed batch of the default size can hold. A client resends the others and has them named then.
	recordErrorsMax = 1 << 17

	// recordMessagesMax is how many of them have a message of their own; for the others clients show that of the
	// partition. Together the two limits keep the record errors of a response below 1 MiB.
	recordMessagesMax = 1 << 10
)

// nameRecords lists in the response the records for which Validate rejected v with err.
func (q *part) nameRecords(v batch.View, l batch.Limits, err error) {
	p := q.p
	if p.version < recordErrorsVersion || p.acks == acksNone || p.named >= recordErrorsMax {
		return
	}

	var named []kmsg.ProduceResponseTopicPartitionErrorRecord
	v.RecordErrors(l, err, func(r batch.RecordError) bool {
		e := kmsg.ProduceResponseTopicPartitionErrorRecord{RelativeOffset: r.Index}
		if p.named < recordMessagesMax {
			e.ErrorMessage = new(r.Text)
		}
		named = append(named, e)
		p.named++
		return p.named < recordErrorsMax
	})
	q.answer.ErrorRecords = named

	// They weigh like partitions, so that a client which leaves its responses unread cannot pile them up.
	p.slot.parts += len(named)
	p.c.slots.parts.Add(int64(len(named)))
}

// errSeveral refuses what Kafka would cut or merge: one batch for each partition of a request, nothing behind it.
var errSeveral = &batch.RecordError{Code: kerr.InvalidRecord.Code, Text: "more than one batch for a partition"}
