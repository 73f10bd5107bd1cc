package broker

import (
	"fmt"

	"sekali/internal/health/notice"
)

// mayMissAborts reports whether the client reads uncommitted records, and may not know it. Most clients do so by
// default, and sekali's own only when their user has asked for it.
func (f *fetch) mayMissAborts() bool { return !f.committed && !f.ownClient && !f.c.Own() }

// postAborted names a client whose response reaches into an aborted transaction. A client that follows the log closely
// gets the records while their transaction is open, and is named when it reaches the abort marker.
func (f *fetch) postAborted(p *fetchPart, partition int32) {
	board, id := f.c.s.notices, f.slot.hdr.ClientID
	if !board.SampleFetch(id, p.topic.Name, f.slot.read) {
		return
	}

	txn := p.read.Aborted[0]
	board.Post(notice.Notice{
		Kind:    notice.ReadsAborted,
		Subject: notice.Subject{Client: f.c.client(id), Topic: p.topic.Name},
		Detail:  fmt.Sprintf("the transaction began at offset %d of partition %d", txn.First, partition),
	})
}
