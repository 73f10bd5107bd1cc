package broker

import (
	"sekali/internal/cluster"
	"sekali/store"
)

// acks of a Produce request.
const (
	acksAll    = -1
	acksNone   = 0
	acksLeader = 1
)

// respondsEarly reports whether the response leaves before the batch is committed.
//
// With acks=1 it does so only where followers must copy the batch. Elsewhere Kafka shows a record to every request that
// follows its acknowledgement, and programs rely on that. A record is shown only after its flush, so the response waits
// for that. The other way, in which readers wait, would have to be part of everything that looks at the end of a log.
func (q *part) respondsEarly(t *store.Topic) bool {
	if q.p.acks != acksLeader || q.leader == nil {
		return q.p.acks == acksNone
	}
	p := q.p.c.s.core.View().Partition(cluster.TP{Topic: t.ID, Partition: q.answer.Partition})
	return p == nil || len(p.ISR) > 1 || !q.leader.Writable()
}
