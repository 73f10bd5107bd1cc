package coordapi

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/front/fronttag"
	"sekali/internal/group"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// commit is what an OffsetCommit or TxnOffsetCommit asks for: the partitions that exist go to the group.
type commit struct {
	in    group.CommitIn
	codes []int16 // of all partitions, in the order of the request
	at    []int   // in.TPs[i] is partition at[i] of the request
}

// offer adds one partition of the request.
func (c *commit) offer(t *store.Topic, ids bool, partition int32, o group.Offset) {
	_, code := api.LogOf(t, partition, ids)
	if code == kerr.KafkaStorageError.Code {
		code = 0 // its offsets are kept elsewhere
	}
	if code == 0 {
		c.at = append(c.at, len(c.codes))
		c.in.TPs = append(c.in.TPs, group.TP{Topic: t.Name, ID: t.ID, Partition: partition})
		c.in.Offsets = append(c.in.Offsets, o)
	}
	c.codes = append(c.codes, code)
}

// settle puts the group's codes in their places, each translated.
func (c *commit) settle(codes []*kerr.Error, number func(*kerr.Error) int16) {
	for i, code := range codes {
		c.codes[c.at[i]] = number(code)
	}
}

// OffsetCommit stores positions of a group. The answer comes when they are durable.
func (s *Handlers) OffsetCommit(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.OffsetCommitRequest)
	ids := req.Version >= api.CommitByID
	c := commit{in: group.CommitIn{
		Member:  group.Member{Group: req.Group, Member: req.MemberID, Generation: req.Generation},
		Version: req.Version, PID: -1, Epoch: -1, RetainMs: -1, Mirrored: r.Mirror != "",
	}}
	outside := req.Generation < 0 && !c.in.Mirrored
	if outside && !r.Caller.InProcess() { // callers of HTTP commit their ordinary progress this way
		c.in.Sender = r.Caller.Remote()
		c.in.FromTool = api.ClientOf(r).IsTool()
	}
	if req.Version >= 7 {
		c.in.Instance = api.OrEmpty(req.InstanceID)
	}
	if req.Version >= 2 && req.Version <= 4 {
		c.in.RetainMs = req.RetentionTimeMillis
	}
	if c.in.Mirrored && fronttag.Marked(&req.UnknownTags) { // they never expire on the mirror's source either
		c.in.RetainMs = math.MaxInt64
	}
	cat := s.store.Catalog()
	for _, t := range req.Topics {
		topic := api.TopicOf(cat, ids, t.Topic, t.TopicID)
		for _, p := range t.Partitions {
			o := group.Offset{Offset: p.Offset, LeaderEpoch: -1, Metadata: api.OrEmpty(p.Metadata)}
			if req.Version >= 6 {
				o.LeaderEpoch = p.LeaderEpoch
			}
			c.offer(topic, ids, p.Partition, o)
		}
	}
	if len(c.in.TPs) == 0 {
		return commitAnswer(req, c.codes)
	}
	answer := r.Later()
	respond := func(codes []*kerr.Error) {
		c.settle(codes, func(code *kerr.Error) int16 { return api.ByID(api.CodeNumber(code), ids) })
		answer(commitAnswer(req, c.codes))
	}

	s.engine.Groups().Commit(c.in, func(codes []*kerr.Error, _ uint64) { s.commitHeld(&c.in, codes, respond) })
	return nil
}

func commitAnswer(req *kmsg.OffsetCommitRequest, codes []int16) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
	for _, t := range req.Topics {
		out := kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions,
				kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: codes[0]})
			codes = codes[1:]
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// TxnOffsetCommit stages positions of a group in a transaction: they hold from its commit marker on (I12). The
// answer comes when they, and where the request registers the partition of the group the registration, are durable.
func (s *Handlers) TxnOffsetCommit(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.TxnOffsetCommitRequest)
	ids := req.Version >= api.TxnCommitByID
	c := commit{in: group.CommitIn{
		Member:  group.Member{Group: req.Group, Generation: -1},
		Version: req.Version, PID: req.ProducerID, Epoch: req.ProducerEpoch, RetainMs: -1,
	}}
	if req.Version >= 3 {
		c.in.Generation, c.in.Member.Member = req.Generation, req.MemberID
		c.in.Instance = api.OrEmpty(req.InstanceID)
	}
	cat := s.store.Catalog()
	for _, t := range req.Topics {
		topic := api.TopicOf(cat, ids, t.Topic, t.TopicID)
		for _, p := range t.Partitions {
			o := group.Offset{Offset: p.Offset, LeaderEpoch: -1, Metadata: api.OrEmpty(p.Metadata)}
			if req.Version >= 2 {
				o.LeaderEpoch = p.LeaderEpoch
			}
			n := len(c.in.TPs)
			c.offer(topic, ids, p.Partition, o)
			if from, ok := fronttag.FromOf(&p.UnknownTags); ok && n < len(c.in.TPs) {
				if c.in.From == nil {
					c.in.From = map[int]int64{}
				}
				c.in.From[n] = from
			}
		}
	}
	if api.IsClaim(req) {
		s.claim(&c, r.Caller, req)
	}
	if len(c.in.TPs) > 0 {
		codes := s.commitTxn(r.Caller, &c.in, req.TransactionalID)
		c.settle(s.fenceAbandoned(r, &c.in, req.TransactionalID, codes), func(code *kerr.Error) int16 {
			return api.ByID(txnCode(req.Key(), req.Version, code), ids)
		})
		if slices.Contains(c.codes, 0) {
			s.noteUnfenced(r, &c.in, req.TransactionalID)
		}
		if slices.Contains(c.codes, 0) && !api.IsClaim(req) {
			s.unread.Staged(&c.in, req.TransactionalID, api.ClientOf(r))
		}
	}
	return txnCommitAnswer(req, c.codes)
}

func txnCommitAnswer(req *kmsg.TxnOffsetCommitRequest, codes []int16) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	for _, t := range req.Topics {
		out := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions,
				kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: codes[0]})
			codes = codes[1:]
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// commitTxn checks who asks, and stages the offsets.
func (s *Handlers) commitTxn(c api.Caller, in *group.CommitIn, txnID string) []*kerr.Error {
	switch {
	case in.Group == "":
		return slices.Repeat([]*kerr.Error{kerr.InvalidGroupID}, len(in.TPs))
	case in.PID < 0:
		return slices.Repeat([]*kerr.Error{kerr.InvalidProducerIDMapping}, len(in.TPs))
	}
	if code := c.Owns(txnID, in.PID, func() []*plog.Log { return s.journalOf(in.Group) }); code != nil {
		return slices.Repeat([]*kerr.Error{code}, len(in.TPs))
	}

	staged := s.engine.CommitTxn(*in, txnID, in.Version >= api.TxnCommitAdds)
	held := make(chan []*kerr.Error, 1)
	s.commitHeld(in, staged, func(codes []*kerr.Error) { held <- codes })
	return <-held
}

// journalOf returns the log that stores a group's offsets, if this node has it.
func (s *Handlers) journalOf(groupID string) []*plog.Log {
	tp, _ := s.engine.OffsetsTP(groupID)
	log, err := s.store.Partition(store.TP{Topic: tp.Topic, ID: tp.ID, Partition: tp.Partition})
	if err != nil {
		return nil
	}
	return []*plog.Log{log}
}
