package broker

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"sekali/batch"
	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/health/notice"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/protect"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// arrival is a client's batch, as the notices need it.
type arrival struct {
	client telemetry.Client
	topic  string
	batch  batch.View
	at     time.Duration
	acks   int16
}

func (q *part) arrival(v batch.View, tp store.TP) *arrival {
	return &arrival{q.p.c.client(q.p.slot.hdr.ClientID), tp.Topic, v, q.p.slot.read, q.p.acks}
}

func (a *arrival) subject() notice.Subject { return notice.Subject{Client: a.client, Topic: a.topic} }

// ofNode reports whether the batch is the node's own record of an HTTP request, whose caller is told the outcome.
func (a *arrival) ofNode() bool { return a.topic == api.WritesTopic }

// stored tells of the records that the batch has lost, and checks a sample of all batches for ignored ids and for
// weak acknowledgements.
func (a *arrival) stored(s *Server, drops *plog.Drops) {
	if drops != nil && !a.ofNode() {
		a.postDrops(s, notice.Duplicate, drops)
		a.postDrops(s, notice.ConflictDropped, drops)
	}

	if s.notices.SampleBatch(a.client.ID, a.topic, len(a.batch), a.at) {
		s.notices.CheckHeaders(a.subject(), a.batch, s.store.Catalog())
		a.checkAcks(s)
	}
}

// postDrops posts either the duplicates or the conflicts among the drops, if there are any.
func (a *arrival) postDrops(s *Server, kind notice.Kind, drops *plog.Drops) {
	n := notice.Notice{Kind: kind, Subject: a.subject()}
	var last plog.Drop
	for _, d := range drops.List {
		if d.Conflict == (kind == notice.ConflictDropped) {
			n.Count++
			last = d
		}
	}

	if n.Count > 0 {
		n.Detail = fmt.Sprintf("the original of the latest is in partition %d at offset %d", last.Partition, last.Offset)
		s.notices.Post(n)
	}
}

// checkAcks names a producer that does not wait for replicas, if the topic's settings show that its records matter.
func (a *arrival) checkAcks(s *Server) {
	if a.acks != acksNone || !s.clustered {
		return
	}

	t := s.store.Catalog().ByName[a.topic]
	if t == nil || !t.Config.IDs.On() && !protect.On(t.Config.Set) {
		return
	}

	if p := s.core.View().Partition(cluster.TP{Topic: t.ID}); p != nil && len(p.Replicas) > 1 {
		s.notices.Post(notice.Notice{Kind: notice.WeakAcks, Subject: a.subject(), Detail: "acks=0"})
	}
}

// rejected tells why the log has rejected the batch, if that was for a record's id. Most clients show only the code.
func (a *arrival) rejected(s *Server, err error) (told bool) {
	record, ok := errors.AsType[*batch.RecordError](err)
	if !ok || a.ofNode() {
		return false
	}

	kind := notice.InvalidID
	if errors.Is(err, plog.ErrIDConflict) {
		kind = notice.Conflict
	}

	// What follows the semicolon is a remedy that would double a repeat. The notice has its own.
	cause, _, _ := strings.Cut(record.Text, "; ")
	detail := fmt.Sprintf("index %d of a batch of %d: %s", record.Index, a.batch.Count(), cause)
	s.notices.Post(notice.Notice{Kind: kind, Subject: a.subject(), Detail: detail})
	return true
}
