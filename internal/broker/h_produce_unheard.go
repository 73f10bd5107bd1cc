package broker

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/front/fronttag"
	"sekali/internal/health/notice"
	"sekali/internal/vfs"
)

// This file is about outcomes of Produce that nobody may hear of: a rejection that the client drops without a word,
// and an acknowledgement whose client has gone.

// givenUpAfter is how long a request must have waited on a closed connection to count as given up. A producer that
// closes at once has not waited for the response, and will not send its records again.
const givenUpAfter = time.Second

// givenUp reports whether the client has waited for a request in vain and closed the connection, as it does before it
// sends the records again. It asks an open socket only once in givenUpAfter. Under the execution turn.
func (c *conn) givenUp(read time.Duration) bool {
	now := c.s.clk.Mono()
	if now < c.takenForOpen {
		return false
	}

	if !c.abandoned() {
		c.takenForOpen = now + givenUpAfter
		return false
	}

	silence := vfs.SinceData(c.raw) // first, since the socket may close meanwhile
	return max(now-read, silence, time.Duration(c.silence.Load())) >= givenUpAfter
}

// discards rejects a batch that its producer has given up, unless the log would recognise the resend.
func (q *part) discards(topic string) bool {
	p := q.p
	if q.protected || p.acks == acksNone || !p.c.givenUp(p.slot.read) {
		return false
	}

	p.c.s.notices.Post(q.notice(notice.GivenUp, topic, ""))
	q.refuse(kerr.RequestTimedOut.Code, -1)
	return true
}

// noteUnacknowledged tells of a stored batch whose producer gets no acknowledgement, if the log would store its resend
// too. Any goroutine; it does not block.
func (q *part) noteUnacknowledged() {
	c, code := q.p.c, q.answer.ErrorCode
	if q.storedIn == "" || q.p.acks == acksNone || c.front.Load() || code == 0 && !c.closed.Load() {
		return
	}

	cause := "the connection was closed"
	if code != 0 {
		cause = "the response was " + kerr.TypedErrorForCode(code).Message
	}
	go c.s.notices.Post(q.notice(notice.Unacknowledged, q.storedIn, cause))
}

// noteRejections tells of the batches of a request that will not be sent again. Under the execution turn.
func (s *Server) noteRejections(p *produce, req *kmsg.ProduceRequest) {
	parts := p.parts
	for i := range req.Topics {
		name := req.Topics[i].Topic
		if t := s.produceTopic(req.Version, &req.Topics[i]); t != nil {
			name = t.Name
		}

		for j := range req.Topics[i].Partitions {
			if q := &parts[j]; q.rejectedForGood() && name != api.WritesTopic {
				s.notices.Post(q.notice(notice.Rejected, name, q.cause()))
			}
		}
		parts = parts[len(req.Topics[i].Partitions):]
	}
}

// rejectedForGood reports whether a rejection that has no other notice is the end of the batch's records.
func (q *part) rejectedForGood() bool {
	if q.refused == nil || q.noticed || q.verdict != fronttag.Rejected {
		return false
	}
	if q.p.acks == acksNone {
		return true
	}

	switch q.refused {
	case kerr.OutOfOrderSequenceNumber, kerr.UnknownProducerID, kerr.InvalidProducerEpoch, kerr.InvalidTxnState,
		kerr.InvalidProducerIDMapping, kerr.TransactionAbortable, kerr.ConcurrentTransactions:
		return false // the client sends the batch again under another epoch, or its transaction fails
	}
	return !q.refused.Retriable
}

// cause names the code of a rejection, and its reason where the response has one.
func (q *part) cause() string {
	if text := q.answer.ErrorMessage; text != nil {
		return q.refused.Message + ", " + *text
	}
	return q.refused.Message
}

// notice returns a notice that counts the batch's records.
func (q *part) notice(kind notice.Kind, topic, cause string) notice.Notice {
	detail := fmt.Sprint("partition ", q.answer.Partition)
	if cause != "" {
		detail += ": " + cause
	}

	subject := notice.Subject{Client: q.p.c.client(q.p.slot.hdr.ClientID), Topic: topic}
	return notice.Notice{Kind: kind, Subject: subject, Detail: detail, Count: int64(q.records)}
}
