package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// fromZeroVersion is the Produce version from which a log demands sequence 0 of an unknown transactional producer.
const fromZeroVersion = 12

// trackFirst keeps a batch from overtaking the first one of its producer (I5). log is nil if the node has none, and
// code is what rejects the batch before it gets there.
func (q *part) trackFirst(named store.TP, records []byte, log *plog.Log, code int16) {
	v, _, err := batch.Next(records)
	if err != nil || (v.Attrs().Transactional() && q.p.version >= fromZeroVersion) {
		return
	}

	q.first, q.behind = q.p.c.firsts.Track(named, v, q.p.slot.read)

	// The log learns of a first batch that never reaches it, so that it rejects those behind it as out of order and does
	// not take one of them for the first.
	switch {
	case log == nil:
	case q.behind:
		log.Refuse(q.first.Header())
	case code != 0:
		log.Refuse(v)
	}
}

// settleFirst forgets the producer's first batch unless the response makes the client send it again. The header of a
// corrupt batch says nothing about any producer.
func (q *part) settleFirst() {
	if q.first == nil {
		return
	}

	code := q.answer.ErrorCode
	retried := code != kerr.CorruptMessage.Code && kerr.IsRetriable(kerr.ErrorForCode(code))
	if code == 0 || (!q.behind && !retried) {
		q.first.Remove()
	}
}
