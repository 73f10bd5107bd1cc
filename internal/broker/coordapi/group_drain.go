package coordapi

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/clock"
)

// openTxnsWait is the longest that a rebalance waits to learn the state of its workers' transactions.
const openTxnsWait = 2 * time.Second

// openTxnsFor returns group.JoinIn.OpenTxns. A transaction whose coordinator does not tell its state counts as open.
func (s *Handlers) openTxnsFor(caller api.Caller) func([]string) []string {
	// These clients tell their program of a rebalance. Some work on during a cooperative one, and would never be idle.
	if caller.Java() || caller.Librdkafka() || caller.FranzGo() {
		return nil
	}

	return func(txnIDs []string) (open []string) {
		// The other members still wait if this one hangs up.
		ctx, cancel := clock.WithTimeout(context.Background(), s.clk, openTxnsWait)
		defer cancel()

		byNode, coordinatorOf := map[int32][]string{}, s.topology.Coordinators(caller, true)
		for _, id := range txnIDs {
			node := coordinatorOf(id).NodeID
			byNode[node] = append(byNode[node], id)
		}

		for node, ids := range byNode {
			open = append(open, s.openTxnsAt(ctx, node, ids)...)
		}
		return open
	}
}

func (s *Handlers) openTxnsAt(ctx context.Context, node int32, txnIDs []string) (open []string) {
	resp, err := s.askNode(ctx, node, &kmsg.DescribeTransactionsRequest{TransactionalIDs: txnIDs})
	if err != nil {
		return txnIDs
	}

	for _, txn := range resp.(*kmsg.DescribeTransactionsResponse).TransactionStates {
		if txn.State == "Ongoing" || txn.State == "PrepareCommit" || kerr.IsRetriable(kerr.ErrorForCode(txn.ErrorCode)) {
			open = append(open, txn.TransactionalID)
		}
	}
	return open
}
