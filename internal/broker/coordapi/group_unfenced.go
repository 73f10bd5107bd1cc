package coordapi

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/health/notice"
	"sekali/internal/storage/store"
)

// topicsWait is the longest that a sampled commit waits to learn the topics of its transaction from another node.
const topicsWait = 250 * time.Millisecond

// noteUnfenced tells of offsets, just staged, that a former owner of their partitions could have staged too. It must
// run before the response, while the transaction is sure to be open and its topics can be asked for.
func (s *Handlers) noteUnfenced(r *api.Request, in *group.CommitIn, txnID string) {
	fenced := in.Generation >= 0 || in.From != nil || namesPartition(txnID, in.TPs[0])
	if fenced || !s.notices.SampleCommit(in.Group) {
		return
	}

	info, code := s.Group(in.Group)
	if code != nil || info.Size < 2 {
		return
	}

	for _, name := range s.topicsOfTxn(r, txnID) {
		t := s.store.Catalog().ByName[name]
		if t == nil || t.Internal || notice.GetsCopies(name) {
			continue
		}

		if lack := lackOfIDs(t, in.PID); lack != "" {
			s.notices.Post(notice.Notice{
				Kind: notice.NoGeneration, Subject: notice.Subject{Client: api.ClientOf(r), Group: in.Group, Topic: name},
				Detail: fmt.Sprintf("the group has %d members, and %s", info.Size, lack),
			})
			return
		}
	}
}

// namesPartition reports whether a transactional id ends like "payments-3" or "payments.3". With one id for each input
// partition, its next owner fences the former one, and needs no generation.
func namesPartition(txnID string, tp group.TP) bool {
	rest, numbered := strings.CutSuffix(txnID, strconv.Itoa(int(tp.Partition)))
	return numbered && strings.HasSuffix(strings.TrimRight(rest, "-._:/"), tp.Topic)
}

// topicsOfTxn returns the topics of an open transaction, or none if its coordinator does not tell them in time.
func (s *Handlers) topicsOfTxn(r *api.Request, txnID string) (topics []string) {
	if !s.clustered {
		info, _ := s.describeTxn(txnID)
		for _, tp := range info.TPs {
			topics = append(topics, tp.Topic)
		}
		return slices.Compact(topics)
	}

	ctx, cancel := clock.WithTimeout(r.Caller.Context(), s.clk, topicsWait)
	defer cancel()

	node := s.topology.Coordinators(r.Caller, true)(txnID).NodeID
	resp, err := s.askNode(ctx, node, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{txnID}})
	if err != nil {
		return nil
	}
	for _, txn := range resp.(*kmsg.DescribeTransactionsResponse).TransactionStates {
		for _, t := range txn.Topics {
			topics = append(topics, t.Topic)
		}
	}
	return topics
}

// lackOfIDs says why a topic would not drop a repeat of a producer's open transaction, or is empty if this node knows
// no reason. That the records have no ids shows only in its own replicas, and only if nobody else writes any.
func lackOfIDs(t *store.Topic, pid int64) string {
	if !t.Config.IDs.On() {
		return "the output topic has no window"
	}

	written := false
	for _, l := range t.Partitions {
		if l == nil {
			continue
		}
		l.OpenTxns(func(owner int64, _ int16, _ int64) bool {
			written = written || owner == pid
			return !written
		})
		if _, loaded := l.FindID(nil); !loaded || l.IDStats().IDs > 0 {
			return ""
		}
	}

	if written {
		return "the outputs have no message ids"
	}
	return ""
}
