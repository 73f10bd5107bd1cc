package coordapi

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/clock"
)

// txnOpenWait is the longest that a rebalance waits to learn the state of one transaction.
const txnOpenWait = 2 * time.Second

// txnOpenFor returns group.JoinIn.TxnOpen. A transaction whose coordinator does not tell its state counts as open.
func (s *Handlers) txnOpenFor(caller api.Caller) func(string) bool {
	return func(txnID string) bool {
		// The other members still wait if this one hangs up.
		ctx, cancel := clock.WithTimeout(context.Background(), s.clk, txnOpenWait)
		defer cancel()

		node := s.topology.Coordinators(caller, true)(txnID).NodeID
		resp, err := s.askNode(ctx, node, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{txnID}})
		if err != nil {
			return true
		}

		for _, txn := range resp.(*kmsg.DescribeTransactionsResponse).TransactionStates {
			if txn.State == "Ongoing" || txn.State == "PrepareCommit" || kerr.IsRetriable(kerr.ErrorForCode(txn.ErrorCode)) {
				return true
			}
		}
		return false
	}
}
