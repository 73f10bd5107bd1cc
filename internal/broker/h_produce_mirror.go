package broker

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/broker/topology"
	"sekali/internal/engine"
	"sekali/internal/front/fronttag"
	"sekali/internal/mirror/owner"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// fromMirror reports whether a Produce request is a mirror's. Its first partition decides for all.
func (p *produce) fromMirror(req *kmsg.ProduceRequest) bool {
	if len(p.parts) == 0 || !p.parts[0].tagged || len(req.Topics[0].Partitions) == 0 {
		return false
	}
	_, ok := fronttag.MirroredOf(&req.Topics[0].Partitions[0].UnknownTags)
	return ok
}

// appendMirrored appends the batches of a mirror's request.
func (p *produce) appendMirrored(req *kmsg.ProduceRequest) {
	s, parts := p.c.s, p.parts
	allowed := s.guard.May(p.c, auth.ClusterAction, auth.Cluster, auth.ClusterName)
	if s.clustered && allowed {
		p.awaitLeadership(req)
	}

	for i := range req.Topics {
		t := &req.Topics[i]
		for j := range t.Partitions {
			switch m, ok := fronttag.MirroredOf(&t.Partitions[j].UnknownTags); {
			case !allowed:
				parts[j].refuse(kerr.ClusterAuthorizationFailed.Code, -1)
			case !ok || p.acks != acksAll:
				parts[j].refuse(kerr.InvalidRequest.Code, -1)
			default:
				parts[j].appendMirrored(t, &t.Partitions[j], m)
			}
		}
		parts = parts[len(t.Partitions):]
	}
}

// catchUp reports whether the node has every change of a topic's settings that was made before the request.
func (p *produce) catchUp() bool {
	if s := p.c.s; s.clustered && !p.synced {
		p.synced = true
		p.stale = !s.core.CatchUp(topology.CatchUpPatient)
	}
	return !p.stale
}

// appendMirrored appends a mirror's batches to one partition, at the offsets that they have on the source, or rejects
// them.
func (q *part) appendMirrored(named *kmsg.ProduceRequestTopic, in *kmsg.ProduceRequestTopicPartition,
	m fronttag.Mirrored) {
	s, records := q.p.c.s, recordsIn(in.Records)
	_, takeover := fronttag.TakeoverOf(&in.UnknownTags)
	t := s.produceTopic(q.p.version, named)
	log, code := api.LogOf(t, in.Partition, q.ids)
	if s.clustered {
		log, code = q.leaderLog(s, t, in.Partition)
	}

	switch {
	case code != 0:
	case (t.Config.Mirror != m.Owner || !owner.IsJournal(t.Name, m.Owner)) && !q.p.catchUp():
		code = kerr.RequestTimedOut.Code // under old settings the log could miss or displace what the source keeps
	case len(in.Records) > 0 && owner.IsJournal(t.Name, m.Owner) && s.core.HoldsJournals():
		code, q.answer.ErrorMessage = kerr.RequestTimedOut.Code, new("the journal waits for a backup")
	case q.leader != nil && !q.leader.Writable():
		code = kerr.NotEnoughReplicas.Code
	case q.leader != nil && q.leader.FollowersFull() && records > 0 && !takeover:
		code, q.verdict = kerr.NotEnoughReplicas.Code, fronttag.DiskFull
	case s.store.Written() && owner.IsJournal(t.Name, m.Owner):
		code = api.CodeOf(flushGroups(s.store))
	}
	if code != 0 {
		q.refuse(code, -1)
		return
	}

	run := plog.MirroredIn{Owner: m.Owner, End: m.End, IDFloor: m.IDFloor, Batches: in.Records, Takeover: takeover}
	if q.leader != nil {
		run.Epoch = q.leader.Epoch
	}
	write := func() (err error) {
		q.out, err = log.AppendMirrored(run)
		return err
	}
	err := write()
	if errors.Is(err, plog.ErrFull) && records == 0 { // markers may use the reserve, as a coordinator's do
		err = s.store.Needed(write)
	}

	switch {
	case errors.Is(err, plog.ErrFollow):
		q.answer.ErrorMessage = new(err.Error())
		q.refuse(kerr.InvalidRecord.Code, -1)
	case err != nil:
		q.rejected(log, store.TP{Topic: t.Name, ID: t.ID, Partition: in.Partition}, err)
	default:
		s.metrics.Appended(len(in.Records), records)
		q.settle(log)
	}
}

// recordsIn counts the records of whole batches, other than markers.
func recordsIn(raw []byte) (n int) {
	for v, rest, err := batch.Next(raw); err == nil; v, rest, err = batch.Next(rest) {
		if !v.Attrs().Control() {
			n += int(v.Count())
		}
	}
	return n
}

// flushGroups makes committed offsets durable under durability=written, before a journal says that they are.
func flushGroups(st *store.Store) (err error) {
	if t := st.Catalog().ByName[engine.OffsetsTopic]; t != nil {
		for _, l := range t.Partitions {
			if l != nil {
				err = errors.Join(err, l.Flush(l.Offsets().End))
			}
		}
	}
	return err
}
