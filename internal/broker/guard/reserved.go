package guard

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/front"
)

func isReservedID(txnID string) bool { return strings.HasPrefix(txnID, front.ReservedIDs) }

// rejectReserved keeps clients from taking or ending the transactional ids of nodes, also without an authorizer.
func rejectReserved(c api.Caller, req kmsg.Request) kmsg.Response {
	switch req := req.(type) {
	case *kmsg.InitProducerIDRequest:
		if !c.Reserved() && isReservedID(api.OrEmpty(req.TransactionalID)) {
			return &kmsg.InitProducerIDResponse{Version: req.Version, ErrorCode: noTxn.Code, ProducerID: -1, ProducerEpoch: -1}
		}
	case *kmsg.EndTxnRequest:
		if !c.Reserved() && isReservedID(req.TransactionalID) {
			return &kmsg.EndTxnResponse{Version: req.Version, ErrorCode: noTxn.Code, ProducerID: -1, ProducerEpoch: -1}
		}
	}
	return nil
}
