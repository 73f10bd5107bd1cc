package broker

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"sekali/batch"
	"sekali/internal/broker/api"
	"sekali/internal/metrics/notice"
	"sekali/internal/metrics/telemetry"
	"sekali/plog"
	"sekali/store"
)

// arrival is a client's batch, as the notices about message ids need it.
type arrival struct {
	client telemetry.Client
	topic  string
	batch  batch.View
	at     time.Duration
}

func (q *part) arrival(v batch.View, tp store.TP) *arrival {
	return &arrival{q.p.c.client(q.p.slot.hdr.ClientID), tp.Topic, v, q.p.slot.read}
}

func (a *arrival) subject() notice.Subject { return notice.Subject{Client: a.client, Topic: a.topic} }

// ofNode reports whether the batch is the node's own record of an HTTP request, whose caller is told the outcome.
func (a *arrival) ofNode() bool { return a.topic == api.WritesTopic }

// stored tells of the duplicates that the batch has lost, and has a sample of all batches checked for ignored ids.
func (a *arrival) stored(s *Server, drops *plog.Drops) {
	if drops != nil && !a.ofNode() {
		last := drops.List[len(drops.List)-1]
		detail := fmt.Sprintf("the original of the latest is in partition %d at offset %d", last.Partition, last.Offset)
		s.notices.Post(notice.Notice{
			Kind: notice.Duplicate, Subject: a.subject(), Count: int64(len(drops.List)), Detail: detail,
		})
	}

	if s.notices.SampleBatch(a.client.ID, a.topic, len(a.batch), a.at) {
		s.notices.CheckHeaders(a.subject(), a.batch, s.store.Catalog())
	}
}

// rejected tells why the log has rejected the batch, if that was for a record's id. Most clients show only the code.
func (a *arrival) rejected(s *Server, err error) {
	record, ok := errors.AsType[*batch.RecordError](err)
	if !ok || a.ofNode() {
		return
	}

	kind := notice.InvalidID
	if errors.Is(err, plog.ErrIDConflict) {
		kind = notice.Conflict
	}

	// What follows the semicolon is a remedy that would double a repeat. The notice has its own.
	cause, _, _ := strings.Cut(record.Text, "; ")
	detail := fmt.Sprintf("index %d of a batch of %d: %s", record.Index, a.batch.Count(), cause)
	s.notices.Post(notice.Notice{Kind: kind, Subject: a.subject(), Detail: detail})
}
