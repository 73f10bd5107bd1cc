package guard

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/front"
)

func isReservedID(txnID string) bool { return strings.HasPrefix(txnID, front.ReservedIDs) }

// deniesReserved reports whether a client names a transactional id of the nodes, and audits that.
func (s *Guard) deniesReserved(c api.Caller, op auth.Operation, txnID string) bool {
	if c.Reserved() || !isReservedID(txnID) {
		return false
	}
	s.audit.Denied(c.Actor(), op.String(), auth.TransactionalID.String(), txnID)
	return true
}

// rejectReserved keeps clients from taking or ending the transactional ids of nodes, also without an authorizer.
func (s *Guard) rejectReserved(c api.Caller, req kmsg.Request) kmsg.Response {
	switch req := req.(type) {
	case *kmsg.InitProducerIDRequest:
		if s.deniesReserved(c, auth.Write, api.OrEmpty(req.TransactionalID)) {
			return &kmsg.InitProducerIDResponse{Version: req.Version, ErrorCode: noTxn.Code, ProducerID: -1, ProducerEpoch: -1}
		}
	case *kmsg.EndTxnRequest:
		if s.deniesReserved(c, auth.Write, req.TransactionalID) {
			return &kmsg.EndTxnResponse{Version: req.Version, ErrorCode: noTxn.Code, ProducerID: -1, ProducerEpoch: -1}
		}
	}
	return nil
}
