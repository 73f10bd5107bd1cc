package shareapi

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
	"sekali/internal/share/serve"
	"sekali/internal/storage/store"
	"sekali/internal/wire"
)

// The acquire modes of KIP-1206.
const (
	modeBatches = 0
	modeExact   = 1
)

// ShareFetch acknowledges records and acquires others. It responds as soon as it has any, whatever MinBytes says.
func (s *Handlers) ShareFetch(r *api.Request) kmsg.Response {
	req, cfg := r.Msg.(*kmsg.ShareFetchRequest), s.node.Config
	respond := func(out *serve.Response) kmsg.Response { return s.fetchResponse(r, out) }
	switch {
	case req.IsRenewAck && (req.MaxBytes != 0 || req.MinBytes != 0 || req.MaxRecords != 0 || req.MaxWaitMillis != 0):
		return respond(&serve.Response{Err: kerr.InvalidRequest,
			Reason: "With IsRenewAck, MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0."})
	case req.ShareAcquireMode != modeBatches && req.ShareAcquireMode != modeExact:
		return respond(&serve.Response{Err: kerr.InvalidRequest, Reason: "The acquire mode must be 0 or 1."})
	}

	in := &serve.Request{
		Group: api.OrEmpty(req.GroupID), Session: !fronttag.Marked(&req.UnknownTags), Member: api.OrEmpty(req.MemberID),
		Epoch: req.ShareSessionEpoch, Renews: req.IsRenewAck, Fetch: true, Exact: req.ShareAcquireMode == modeExact,
		MaxRecords: req.MaxRecords, MaxBytes: max(0, min(req.MaxBytes, cfg.FetchBytesMax)),
		Wait: s.host.LimitWait(r.Caller, time.Duration(min(req.MaxWaitMillis, cfg.FetchWaitMaxMs))*time.Millisecond),
	}
	if !in.Session {
		in.Load = share.Load(fronttag.LoadOf(&req.UnknownTags))
		in.Ticket = fronttag.TicketOf[share.Ticket](&req.UnknownTags)
	}
	if in.Session && req.MaxBytes == 0 { // as in Kafka; any other limit lets the first batch pass
		in.MaxRecords = 0
	}

	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			part := asked(t.TopicID, p.Partition, p.AcknowledgementBatches)
			part.Lost = fronttag.TicketsOf[share.Ticket](&p.UnknownTags, share.LostTicketsMax)
			in.Parts = append(in.Parts, part)
		}
	}
	for _, t := range req.ForgottenTopicsData {
		for _, p := range t.Partitions {
			in.Forget = append(in.Forget, serve.Key{Topic: t.TopicID, Partition: p})
		}
	}

	in.Reserve = func(ctx context.Context) (func(), error) { return s.host.Reserve(ctx, r.Caller) }
	if q := r.Quota; q != nil {
		in.MaxBytes = int32(q.FetchLimit(int(in.MaxBytes)))
		in.Charge = func(bytes int) bool {
			send, _ := q.Fetched(bytes) // the connection sets the throttle time
			return send
		}
	}
	return s.serve(r, in, respond)
}

// ShareAcknowledge acknowledges records.
func (s *Handlers) ShareAcknowledge(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.ShareAcknowledgeRequest)
	in := &serve.Request{
		Group: api.OrEmpty(req.GroupID), Session: !fronttag.Marked(&req.UnknownTags), Member: api.OrEmpty(req.MemberID),
		Epoch: req.ShareSessionEpoch, Renews: req.IsRenewAck,
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			in.Parts = append(in.Parts, asked(t.TopicID, p.Partition, p.AcknowledgementBatches))
		}
	}
	return s.serve(r, in, func(out *serve.Response) kmsg.Response { return s.acknowledgeResponse(r, out) })
}

type (
	fetchBatch       = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
	acknowledgeBatch = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch
)

// asked converts one partition of a ShareFetch or a ShareAcknowledge, whose batches have the same fields.
func asked[B fetchBatch | acknowledgeBatch](topic [16]byte, partition int32, batches []B) serve.Asked {
	a := serve.Asked{Key: serve.Key{Topic: topic, Partition: partition}}
	for i := range batches {
		b := fetchBatch(batches[i])
		lease, _ := fronttag.LeaseOf(&b.UnknownTags)
		a.Acks = append(a.Acks, serve.Acks{Span: share.Span{First: b.FirstOffset, Last: b.LastOffset, Count: lease.Count},
			Incarnation: lease.Incarnation, Types: b.AcknowledgeTypes, Remark: remarkOf(&b.UnknownTags)})
	}
	return a
}

// serve runs a request beside its connection, which thus notices a client that goes away.
func (s *Handlers) serve(r *api.Request, in *serve.Request, encode func(*serve.Response) kmsg.Response) kmsg.Response {
	if no := s.checkLevel(); no != nil {
		return encode(&serve.Response{Err: kerr.TypedErrorForCode(no.Code), Reason: no.Why})
	}

	in.Worker.ID = in.Member
	if !in.Session {
		in.Worker = workerOf(r, in)
	}
	in.MayRead = func(id [16]byte) bool {
		t := s.node.Store.Catalog().ByID[id]
		return t == nil || s.guard.MayTopic(r.Caller, auth.Read, t, "") && s.mayAddTopic(r.Caller, in.Group, t.Name)
	}
	if no := s.checkDelays(in); no != nil {
		return encode(&serve.Response{Err: kerr.TypedErrorForCode(no.Code), Reason: no.Why})
	}

	respond := r.Later()
	s.host.Go(r.Caller, func() {
		s.awaitCluster(r, in)
		if err := s.checkAges(r.Caller.Context(), in); err != nil {
			respond(encode(&serve.Response{Err: kerr.InvalidRequest, Reason: err.Error()}))
			return
		}
		out := s.leader.Serve(r.Caller.Context(), in)
		respond(encode(&out))
	})
	return nil
}

// workerOf names the sender of a request without a session. A client of 0.3.0 gives no id, and is known by its host.
func workerOf(r *api.Request, in *serve.Request) share.Worker {
	host := api.MemberHost(r.Caller)
	return share.Worker{
		ID: api.Clip(cmp.Or(in.Member, "take"+host)), ClientID: api.Clip(r.Header.ClientID), Host: host,
		Resumes: in.Fetch && in.Epoch == share.WorkerResumes,
		Leaves:  len(in.Parts) == 0 && in.Epoch == share.WorkerLeaves,
	}
}

// awaitCluster waits briefly for partitions that a cluster node is about to lead. It creates the coordinators' topic,
// since a client without a session sends no FindCoordinator.
func (s *Handlers) awaitCluster(r *api.Request, in *serve.Request) {
	v := s.node.Topology.View()
	if v == nil {
		return
	}
	if v.Topic(cluster.OffsetsTopic) == nil {
		s.node.Topology.Coordinators(r.Caller, false)
	}

	var missing []store.TP
	for _, a := range in.Parts {
		if !s.node.Core.Leads(s.node.Store.Catalog().ByID[a.Topic], a.Partition) {
			missing = append(missing, store.TP{ID: a.Topic, Partition: a.Partition})
		}
	}
	s.node.Core.AwaitRoles(missing)
}

// hint returns the leader to name with a partition's error, or -1 and -1.
func (s *Handlers) hint(r *api.Request, k serve.Key, code int16, nodes *[]wire.Endpoint) (id, epoch int32) {
	if code != 0 && s.node.Topology.View() != nil {
		if l := s.host.Hint(r.Caller, s.node.Store.Catalog().ByID[k.Topic], k.Partition, code, nodes); l != nil {
			return l.ID, l.Epoch
		}
	}
	return -1, -1
}

func (s *Handlers) fetchResponse(r *api.Request, out *serve.Response) kmsg.Response {
	req := r.Msg.(*kmsg.ShareFetchRequest)
	resp := &kmsg.ShareFetchResponse{Version: req.Version, AcquisitionLockTimeoutMillis: out.LockMs}
	resp.ErrorCode, resp.ErrorMessage = errorFields(out.Err, out.Reason)
	if out.Ready {
		fronttag.Mark(&resp.UnknownTags)
	}

	var nodes []wire.Endpoint
	for i, p := range out.Parts {
		part := kmsg.ShareFetchResponseTopicPartition{
			Partition: p.Partition, ErrorCode: p.Code, ErrorMessage: messageOf(p.Code),
			AcknowledgeErrorCode: p.AckCode, AcknowledgeErrorMessage: messageOf(p.AckCode), Records: api.OrBytes(p.Records),
		}
		part.CurrentLeader.LeaderID, part.CurrentLeader.LeaderEpoch = s.hint(r, p.Key, p.Code, &nodes)
		for _, a := range p.Acquired {
			part.AcquiredRecords = append(part.AcquiredRecords, kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{
				FirstOffset: a.First, LastOffset: a.Last, DeliveryCount: a.Count})
		}
		if fronttag.Marked(&req.UnknownTags) {
			fronttag.Lease{Incarnation: p.Incarnation}.Attach(&part.UnknownTags)
			fronttag.AttachLast(&part.UnknownTags, int8(p.Last))
		}

		if i == 0 || out.Parts[i-1].Topic != p.Topic {
			resp.Topics = append(resp.Topics, kmsg.ShareFetchResponseTopic{TopicID: p.Topic})
		}
		t := &resp.Topics[len(resp.Topics)-1]
		t.Partitions = append(t.Partitions, part)
		s.node.Metrics.Fetched(len(p.Records))
	}

	for _, n := range nodes {
		resp.NodeEndpoints = append(resp.NodeEndpoints,
			kmsg.ShareFetchResponseNodeEndpoint{NodeID: n.ID, Host: n.Host, Port: n.Port, Rack: n.Rack})
	}
	return resp
}

func (s *Handlers) acknowledgeResponse(r *api.Request, out *serve.Response) kmsg.Response {
	resp := &kmsg.ShareAcknowledgeResponse{Version: r.Header.Version, AcquisitionLockTimeoutMillis: out.LockMs}
	if fronttag.Marked(&r.Msg.(*kmsg.ShareAcknowledgeRequest).UnknownTags) {
		fronttag.Mark(&resp.UnknownTags) // tells the client that its Remarks were read: 0.3.0 ignores them, and sets no mark
	}
	resp.ErrorCode, resp.ErrorMessage = errorFields(out.Err, out.Reason)

	var nodes []wire.Endpoint
	for i, p := range out.Parts {
		part := kmsg.ShareAcknowledgeResponseTopicPartition{
			Partition: p.Partition, ErrorCode: p.AckCode, ErrorMessage: messageOf(p.AckCode)}
		part.CurrentLeader.LeaderID, part.CurrentLeader.LeaderEpoch = s.hint(r, p.Key, p.AckCode, &nodes)
		if i == 0 || out.Parts[i-1].Topic != p.Topic {
			resp.Topics = append(resp.Topics, kmsg.ShareAcknowledgeResponseTopic{TopicID: p.Topic})
		}
		t := &resp.Topics[len(resp.Topics)-1]
		t.Partitions = append(t.Partitions, part)
	}

	for _, n := range nodes {
		resp.NodeEndpoints = append(resp.NodeEndpoints,
			kmsg.ShareAcknowledgeResponseNodeEndpoint{NodeID: n.ID, Host: n.Host, Port: n.Port, Rack: n.Rack})
	}
	return resp
}
