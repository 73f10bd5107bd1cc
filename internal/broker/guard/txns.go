package guard

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/front/fronttag"
	"sekali/internal/twophase"
)

// InitProducerID: Write of the transactional id; without one IdempotentWrite, or Write of any topic (KIP-679).
func InitProducerID(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.InitProducerIDRequest)
	code := noTxn.Code
	if req.TransactionalID == nil {
		if g.quietly(auth.IdempotentWrite, auth.Cluster, auth.ClusterName) ||
			g.s.authorizer.MaySomewhere(g.Caller.Who(), auth.Write, auth.Topic) {
			return nil
		}
		g.s.Denied(g.Caller.Actor(), auth.IdempotentWrite, auth.Cluster, auth.ClusterName)
		code = noCluster.Code
	} else if g.txn(auth.Write, *req.TransactionalID) {
		return nil
	}
	resp := req.ResponseKind().(*kmsg.InitProducerIDResponse)
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = code, -1, -1
	return resp
}

// AddPartitionsToTxn: Write of the transactional id and of each topic; where one is refused nothing of the
// transaction is registered. From version 4 on only nodes may ask.
func AddPartitionsToTxn(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.AddPartitionsToTxnRequest)
	resp := req.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
	if req.Version >= 4 {
		if g.cluster(auth.ClusterAction) {
			return nil
		}
		resp.ErrorCode = noCluster.Code
		return resp
	}
	mine, any := g.txn(auth.Write, req.TransactionalID), false
	for _, t := range req.Topics {
		out := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
		code := kerr.OperationNotAttempted.Code
		switch {
		case !mine:
			code, any = noTxn.Code, true
		case !g.topic(auth.Write, t.Topic):
			code, any = noTopic.Code, true
		}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions,
				kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: p, ErrorCode: code})
		}
		resp.Topics = append(resp.Topics, out)
	}
	if any || !mine { // a request without topics is about the transaction all the same
		return resp
	}
	return nil
}

// AddOffsetsToTxn: Write of the transactional id, Read of the group.
func AddOffsetsToTxn(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.AddOffsetsToTxnRequest)
	resp := req.ResponseKind().(*kmsg.AddOffsetsToTxnResponse)
	switch {
	case !g.txn(auth.Write, req.TransactionalID):
		resp.ErrorCode = noTxn.Code
	case !g.group(auth.Read, req.Group):
		resp.ErrorCode = noGroup.Code
	default:
		return nil
	}
	return resp
}

// EndTxn needs Write on the transactional id, and TwoPhaseCommit too for a call about a prepared transaction.
func EndTxn(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.EndTxnRequest)
	_, isCall := twophase.CallOf(req)
	if g.inherits() {
		return nil
	}
	if g.txn(auth.Write, req.TransactionalID) && (!isCall || g.txn(auth.TwoPhaseCommit, req.TransactionalID)) {
		return nil
	}
	resp := req.ResponseKind().(*kmsg.EndTxnResponse)
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = noTxn.Code, -1, -1
	return resp
}

// inherits reports whether a failover hands over a prepared transaction, for which it needs no right on the id.
func (g *Request) inherits() bool {
	_, fromMirror := fronttag.OwnerOf(fronttag.OwnerTags(g.Msg))
	return fromMirror && g.quietly(auth.ClusterAction, auth.Cluster, auth.ClusterName)
}

// WriteTxnMarkers: Alter of the cluster, for administrators, or ClusterAction, for nodes.
func WriteTxnMarkers(g *Request) kmsg.Response {
	if g.quietly(auth.Alter, auth.Cluster, auth.ClusterName) || g.cluster(auth.ClusterAction) {
		return nil
	}
	req := g.Msg.(*kmsg.WriteTxnMarkersRequest)
	resp := req.ResponseKind().(*kmsg.WriteTxnMarkersResponse)
	for _, m := range req.Markers {
		out := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			topic := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions,
					kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: p, ErrorCode: noCluster.Code})
			}
			out.Topics = append(out.Topics, topic)
		}
		resp.Markers = append(resp.Markers, out)
	}
	return resp
}

// TxnOffsetCommit: Write of the transactional id, Read of the group and of each topic.
func TxnOffsetCommit(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.TxnOffsetCommitRequest)
	answer := func(t *kmsg.TxnOffsetCommitRequestTopic, code int16) kmsg.TxnOffsetCommitResponseTopic {
		out := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions,
				kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
		}
		return out
	}
	mayRead := func(t *kmsg.TxnOffsetCommitRequestTopic) bool {
		name, known := g.nameOf(req.Version >= api.TxnCommitByID, t.Topic, t.TopicID)
		return !known || g.topic(auth.Read, name)
	}
	code := int16(0)
	switch {
	case !g.inherits() && !g.txn(auth.Write, req.TransactionalID):
		code = noTxn.Code
	case !g.group(auth.Read, req.Group):
		code = noGroup.Code
	case api.IsClaim(req): // it is all or nothing
		if _, no := split(req.Topics, mayRead); len(no) == 0 {
			return nil
		}
		code = noTopic.Code
	}
	if code != 0 {
		resp := req.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
		for i := range req.Topics {
			resp.Topics = append(resp.Topics, answer(&req.Topics[i], code))
		}
		return resp
	}
	req.Topics = hold(g, req.Topics, mayRead,
		func(resp *kmsg.TxnOffsetCommitResponse, t *kmsg.TxnOffsetCommitRequestTopic) {
			resp.Topics = append(resp.Topics, answer(t, noTopic.Code))
		})
	return nil
}

// DescribeTransactions: Describe of the transactional id; topics that may not be seen are left out.
func DescribeTransactions(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.DescribeTransactionsRequest)
	var no []string
	req.TransactionalIDs, no = split(req.TransactionalIDs, func(id *string) bool { return g.txn(auth.Describe, *id) })
	g.Amend(func(r kmsg.Response) {
		resp := r.(*kmsg.DescribeTransactionsResponse)
		for i := range resp.TransactionStates {
			st := &resp.TransactionStates[i]
			st.Topics, _ = split(st.Topics, func(t *kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
				return g.quietly(auth.Describe, auth.Topic, t.Topic)
			})
		}
		for _, id := range no {
			resp.TransactionStates = append(resp.TransactionStates,
				kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id, ErrorCode: noTxn.Code})
		}
	})
	return nil
}

// ListTransactions leaves out what may not be seen.
func ListTransactions(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.ListTransactionsRequest)
	g.Amend(func(r kmsg.Response) {
		resp := r.(*kmsg.ListTransactionsResponse)
		shown, withheld := split(resp.TransactionStates,
			func(t *kmsg.ListTransactionsResponseTransactionState) bool {
				return g.quietly(auth.Describe, auth.TransactionalID, t.TransactionalID)
			})
		resp.TransactionStates = shown

		// With a pattern, true answers would spell the withheld ids out.
		fronttag.AnswerWithheld(&req.UnknownTags, &resp.UnknownTags, len(withheld) > 0 || req.TransactionalIDPattern != nil)
	})
	return nil
}
