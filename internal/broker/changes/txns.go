package changes

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/audit"
	"sekali/internal/front/fronttag"
	"sekali/internal/twophase"
)

// fenceProducer records that somebody takes a transactional id over, which aborts its open transaction. Kafka's tools
// terminate a transaction with the same request with which a producer starts.
func fenceProducer(c *change, req *kmsg.InitProducerIDRequest, resp *kmsg.InitProducerIDResponse) {
	c.noteWhole(resp.ErrorCode)
	if _, terminates := fronttag.StartOf(&req.UnknownTags); terminates {
		c.action = "TerminateTransaction"
		c.record(txnResource, *req.TransactionalID, c.whole, nil)
		return
	}
	c.recordRoutine(txnResource, *req.TransactionalID, c.whole, nil, nil)
}

// twoPhaseCall records a call about a prepared transaction, which an application and an operator make alike.
func twoPhaseCall(c *change, req *kmsg.EndTxnRequest, resp *kmsg.EndTxnResponse) {
	c.noteWhole(resp.ErrorCode)
	var d, latest audit.Details
	switch call, _ := twophase.CallOf(req); call.Op {
	case twophase.Recover:
		c.action = "RecoverTransaction"
	case twophase.Prepare:
		c.action = "PrepareTransaction"
	case twophase.Complete:
		c.action = "CompleteTransaction"
		d, latest = audit.Details{"commit": call.Commit}, audit.Details{"transaction": call.Token.String()}
	}
	c.recordRoutine(txnResource, req.TransactionalID, c.whole, d, latest)
}

func writeMarkers(c *change, req *kmsg.WriteTxnMarkersRequest, resp *kmsg.WriteTxnMarkersResponse) {
	type marker struct {
		producer int64
		in       partition
	}
	for _, m := range resp.Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				c.note(marker{m.ProducerID, partition{t.Topic, p.Partition}}, p.ErrorCode)
			}
		}
	}

	for _, m := range req.Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				c.record(topicResource, t.Topic, c.take(marker{m.ProducerID, partition{t.Topic, p}}),
					audit.Details{"partition": p, "producer_id": m.ProducerID, "commit": m.Committed})
			}
		}
	}
}
