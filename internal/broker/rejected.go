package broker

import (
	"cmp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/quota"
	"sekali/internal/broker/api"
	"sekali/internal/broker/fetchsession"
	"sekali/internal/health/notice"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/wire/errcodes"
)

// Every error that a worker gets passes through this file into the table of clients, where a diagnosis finds it. Any
// goroutine may call these methods, and none of them waits.

// ofWorkers reports whether a program needs a request to read, write or commit. Produce and Fetch have paths of their
// own.
func ofWorkers(req kmsg.Request) bool {
	switch kmsg.Key(req.Key()) {
	case kmsg.Metadata:
		// A list of all topics says nothing of those that it needs. An empty list remains if the guard has denied each.
		asked := req.(*kmsg.MetadataRequest)
		return len(asked.Topics) > 0 || asked.Topics != nil && asked.Version > 0
	case kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.FindCoordinator, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch,
		kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.ConsumerGroupHeartbeat, kmsg.OffsetFetch, kmsg.OffsetCommit,
		kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn,
		kmsg.ShareGroupHeartbeat, kmsg.ShareFetch, kmsg.ShareAcknowledge:
		return true
	}
	return false
}

// noteErrors takes the response, which may be nil.
func (r *connRequest) noteErrors(resp kmsg.Response) {
	if resp == nil || !ofWorkers(r.Msg) {
		return
	}
	for _, e := range errcodes.Find(r.Msg, resp) {
		r.conn.noteError(r.Header.ClientID, kmsg.Key(r.Header.Key), e, 0)
	}
}

func (q *part) noteError() {
	// A transactional write also has this code because its client has hung up, and then nobody gets it.
	if q.answer.ErrorCode == kerr.NotEnoughReplicas.Code && q.p.c.abandoned() {
		return
	}

	q.p.c.noteError(q.p.slot.hdr.ClientID, kmsg.Produce, errcodes.Error{
		Code: q.answer.ErrorCode, Message: api.OrEmpty(q.answer.ErrorMessage),
		Topic: q.topic.Topic, TopicID: q.topic.TopicID, TxnID: q.p.txnID,
	}, q.records)
}

func (f *fetch) noteError(p *fetchPart, w *fetchsession.Want) {
	e := errcodes.Error{Code: p.code, Topic: cmp.Or(w.Topic, w.Name), TopicID: w.ID}
	f.c.noteError(f.slot.hdr.ClientID, kmsg.Fetch, e, 0)
}

func (c *conn) noteError(clientID string, request kmsg.Key, e errcodes.Error, records int32) {
	if telemetry.Routine(e.Code) {
		return
	}
	if t := c.s.store.Catalog().ByID[e.TopicID]; t != nil {
		e.Topic = t.Name
	}

	// The protocol has no code for a full disk, which clients get as one of several that they retry.
	if e.Message == "" && kerr.IsRetriable(kerr.ErrorForCode(e.Code)) && c.s.core.AnyDiskFull() {
		e.Message = kerr.TypedErrorForCode(e.Code).Description + " A disk of the node is full."
	}

	c.s.clients.Note(telemetry.Rejection{
		Client: c.client(clientID), Request: request, Code: e.Code, Detail: e.Message, Records: int64(records),
		Topic: e.Topic, Group: e.Group, TxnID: e.TxnID,
	})
}

// noteTxnID keeps the transactional id for noteThrottle. A muted worker falls silent, and its queue forgets it, so only
// that id tells whose worker it is.
func (c *conn) noteTxnID(txnID string) {
	if last := c.quotaTxnID.Load(); last == nil || *last != txnID {
		c.quotaTxnID.Store(new(strings.Clone(txnID))) // it may lie in a frame
	}
}

func (c *conn) noteThrottle(clientID string, k quota.Kind, wait time.Duration) {
	r := telemetry.Rejection{Client: c.client(clientID), Quota: k.String(), Wait: wait}
	if txnID := c.quotaTxnID.Load(); txnID != nil && k == quota.Produce {
		r.TxnID = *txnID
	}
	c.s.clients.Note(r)
}

// postRejections has the log and the console name the clients that keep making a request which cannot succeed. Produce
// and logins have lines of their own, and tools and the program that runs the node are told directly.
func (s *Server) postRejections() {
	const stepsLeast = 6 // a program may start somewhat before its topics and ACLs exist

	for _, r := range s.clients.Rejections(telemetry.Step) {
		logged := r.Request == kmsg.Produce || r.Client.Principal == ""
		told := r.Client.IsTool() || r.Client.Principal == api.OwnerPrincipal
		if logged || told || r.Steps < stepsLeast || !r.IsFinal() && !r.IsMissingTopic() {
			continue
		}

		s.notices.Post(notice.Notice{
			Kind: notice.KeepsFailing, Detail: r.Request.Name() + ": " + telemetry.CodeName(r.Code),
			Subject: notice.Subject{Client: r.Client, Topic: r.Topic, Group: r.Group, TxnID: r.TxnID},
		})
	}
}
