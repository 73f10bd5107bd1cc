package coordapi

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/group"
)

// fenceWait is the longest that a rejected commit waits for the abort of its transaction.
const fenceWait = 5 * time.Second

// fenceAbandoned aborts the transaction of an aiokafka producer whose offsets have lost a handover, and returns the
// codes for it. That client stops for good on ILLEGAL_GENERATION without an abort, so its transaction would hold back
// the readers of its output until the timeout. For a fence it has an exception that programs know.
func (s *Handlers) fenceAbandoned(r *api.Request, in *group.CommitIn, txnID string, codes []*kerr.Error) []*kerr.Error {
	lost := in.Generation < 0 && slices.Contains(codes, kerr.IllegalGeneration)
	if !lost || !strings.HasPrefix(r.Header.ClientID, group.AiokafkaPrefix) {
		return codes
	}

	ctx, cancel := clock.WithTimeout(r.Caller.Context(), s.clk, fenceWait)
	defer cancel()

	// With the producer's id and epoch, the request cannot end the transaction of a successor. Nobody gets the new
	// epoch, so its timeout only has to be valid.
	req := &kmsg.InitProducerIDRequest{Version: 4, TransactionalID: &txnID, TransactionTimeoutMillis: 1,
		ProducerID: in.PID, ProducerEpoch: in.Epoch}
	node := s.topology.Coordinators(r.Caller, true)(txnID).NodeID
	_, _ = s.askNode(ctx, node, req) // if it fails, the timeout aborts the transaction

	return slices.Repeat([]*kerr.Error{kerr.ProducerFenced}, len(codes))
}
