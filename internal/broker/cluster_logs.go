package broker

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/broker/fetchsession"
	"sekali/internal/broker/topology"
	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/wire"
)

// What requests about one partition's log need on a cluster node: its leadership, and hints at the true leader.

// hints collects the leaders that a response names (KIP-951).
type hints struct {
	nodes []wire.Endpoint
}

// leader returns the leader to name with an error, nil if the code takes no hint or the client could not reach one.
func (h *hints) leader(c *conn, t *store.Topic, partition int32, code int16) *wire.Leader {
	switch code {
	case kerr.NotLeaderForPartition.Code, kerr.FencedLeaderEpoch.Code, kerr.RequestTimedOut.Code:
	default:
		return nil
	}
	if t == nil || c.s.core.Outdated() {
		return nil
	}

	v := c.s.core.View()
	p := v.Partition(cluster.TP{Topic: t.ID, Partition: partition})
	if p == nil {
		return nil
	}
	e, ok := topology.EndpointIn(v, c, p.Leader)
	if !ok {
		return nil
	}

	if !slices.ContainsFunc(h.nodes, func(n wire.Endpoint) bool { return n.ID == e.ID }) {
		h.nodes = append(h.nodes, e)
	}
	return &wire.Leader{ID: p.Leader, Epoch: p.LeaderEpoch}
}

// awaitLeadership waits for the node's lease (R26), and briefly for partitions of the request that are not led here. It
// reports whether a topic belongs to a mirror, whose takeover may have released it.
func (p *produce) awaitLeadership(req *kmsg.ProduceRequest) (mirrored bool) {
	s := p.c.s
	p.leased = s.core.AwaitLease(p.slot.read, max(p.ends, p.slot.read+topology.CatchUpPatient))

	var missing []store.TP
	for i := range req.Topics {
		t := &req.Topics[i]
		topic := s.produceTopic(req.Version, t)
		mirrored = mirrored || (topic != nil && topic.Config.Mirror != "")
		for j := range t.Partitions {
			if partition := t.Partitions[j].Partition; !s.core.Leads(topic, partition) {
				missing = append(missing, store.TP{Topic: t.Topic, ID: t.TopicID, Partition: partition})
			}
		}
	}

	s.core.AwaitRoles(missing)
	return mirrored
}

// hasSettings reports whether a batch may be judged by the settings that this node has for a topic (R26). A topic
// without a deduplication window is no exception, since it may have got one, or its name may be another topic's by now.
func (p *produce) hasSettings(t *store.Topic) bool {
	judgedBySource := t.Config.Mirror != ""
	return p.leased || judgedBySource
}

// leaderLog returns the log of a partition, with an error code unless this cluster node leads it.
func (q *part) leaderLog(s *Server, t *store.Topic, partition int32) (*plog.Log, int16) {
	log, code := api.LogOf(t, partition, q.ids)
	if code != 0 && code != kerr.KafkaStorageError.Code {
		return log, code
	}

	var no *kerr.Error
	q.leader, no = s.core.Led(t, partition)
	switch {
	case no == nil && q.p.hasSettings(t):
		return q.leader.Log, 0
	case no == nil:
		q.answer.ErrorMessage = new("this node is out of touch with the cluster, and may lack the topic's settings")
		return q.leader.Log, kerr.NotEnoughReplicas.Code
	case s.core.Hung(): // to tell the log of the rejection would wait for its lock; the connection remembers it
		return nil, no.Code
	}
	return log, no.Code
}

// replicable completes an append for a replicated log, or rejects the batch.
func (q *part) replicable(in *plog.AppendIn) bool {
	log := q.leader.Log
	tooFewInSync := q.p.acks != acksNone && !q.leader.Writable()
	if tooFewInSync || q.leader.FollowersFull() {
		log.Refuse(in.Batch)
		q.refuse(kerr.NotEnoughReplicas.Code, plog.Tiered(log).LogStart())
		return false
	}
	in.Epoch = q.leader.Epoch
	return true
}

// nameLeaders adds hints to a complete response.
func (p *produce) nameLeaders() {
	var h hints
	for i := range p.resp.Topics {
		t := &p.resp.Topics[i]
		for j := range t.Partitions {
			a := &t.Partitions[j]
			if a.ErrorCode == 0 {
				continue
			}
			topic := api.TopicOf(p.c.s.store.Catalog(), p.version >= 13, t.Topic, t.TopicID)
			if l := h.leader(p.c, topic, a.Partition, a.ErrorCode); l != nil {
				a.CurrentLeader.LeaderID, a.CurrentLeader.LeaderEpoch = l.ID, l.Epoch
			}
		}
	}

	for _, n := range h.nodes {
		p.resp.Brokers = append(p.resp.Brokers,
			kmsg.ProduceResponseBroker{NodeID: n.ID, Host: n.Host, Port: n.Port, Rack: n.Rack})
	}
}

// awaitRoles waits briefly for partitions of a Fetch that are not served here.
func (f *fetch) awaitRoles() {
	s := f.c.s
	catalog := s.store.Catalog()
	var missing []store.TP
	for i := range f.wants {
		w := &f.wants[i]
		t := api.TopicOf(catalog, f.cx.IDs, w.Topic, w.ID)
		if !s.core.Leads(t, w.Partition) && !f.servesAsFollower(t, w) {
			missing = append(missing, store.TP{Topic: w.Topic, ID: w.ID, Partition: w.Partition})
		}
	}

	s.core.AwaitRoles(missing)
}

// resolveLed finds the log of a partition that this cluster node leads, and where the client's history diverges.
func (p *fetchPart) resolveLed(w *fetchsession.Want, f *fetch) {
	if p.topic == nil {
		p.code = api.ByID(kerr.UnknownTopicOrPartition.Code, f.cx.IDs)
		return
	}

	log, led, no := f.c.s.core.Leader(store.TP{ID: p.topic.ID, Partition: w.Partition}, w.LeaderEpoch)
	if no != nil {
		p.code = old(no.Code, f.version)
		if no == kerr.UnknownTopicID && !f.cx.IDs { // deleted meanwhile
			p.code = kerr.UnknownTopicOrPartition.Code
		}
		return
	}

	p.log, p.epoch = log, led
	p.code = 0
	w.Name = p.topic.Name

	// The rest finds out whether the client's last epoch ends before its offset. A client that names no epoch,
	// or skips to the log's start, has no history to compare.
	if w.LastEpoch < 0 || p.from(w, f) > w.Offset {
		return
	}

	switch epoch, end, download, err := f.c.s.core.Whole(log).TryEpochEnd(w.LastEpoch); {
	case w.Offset < plog.Tiered(log).LogStart():
		p.code = kerr.OffsetOutOfRange.Code
	case err != nil:
		p.code = f.readCode(log, err)
	case download != nil:
		p.download = download
		p.readWatermarks()
	case epoch < 0:
		p.code = kerr.OffsetOutOfRange.Code
	case epoch < w.LastEpoch || end < w.Offset:
		p.diverging = &wire.EpochEnd{Epoch: epoch, End: end}
		p.readWatermarks()
	}
}

// readWatermarks takes the place of a read for a response without records.
func (p *fetchPart) readWatermarks() {
	at := plog.Tiered(p.log).Offsets()
	p.read.Release()
	p.read = plog.Fetch{Start: at.Start, Stable: at.Stable, High: at.High}
}

// rangeCode is the code for a failed read. A log that has lost its role meanwhile may have been truncated, and its end
// must not make a consumer reset its offset.
func (s *Server) rangeCode(log *plog.Log, err error) int16 {
	if errors.Is(err, plog.ErrRange) && !s.topology.Leads(log) {
		return kerr.NotLeaderForPartition.Code
	}
	return api.CodeOf(err)
}
