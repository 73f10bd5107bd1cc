package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// needsCoordinator reports whether only a loaded coordinator can serve a request. Requests that list, describe or
// delete are not among them: without the internal topics there is nothing to find.
func needsCoordinator(req kmsg.Request) bool {
	switch req := req.(type) {
	case *kmsg.InitProducerIDRequest:
		return req.TransactionalID != nil && *req.TransactionalID != ""
	case *kmsg.OffsetCommitRequest, *kmsg.OffsetFetchRequest, *kmsg.JoinGroupRequest, *kmsg.HeartbeatRequest,
		*kmsg.LeaveGroupRequest, *kmsg.SyncGroupRequest, *kmsg.ConsumerGroupHeartbeatRequest,
		*kmsg.AddPartitionsToTxnRequest, *kmsg.AddOffsetsToTxnRequest, *kmsg.EndTxnRequest, *kmsg.TxnOffsetCommitRequest:
		return true
	}
	return false
}

// startCoordinators creates and loads the internal topics unless that is done. A client that remembers its coordinator
// sends no FindCoordinator first. After a failure the request gets a retriable error, and its retry tries again.
// A cluster node responds NOT_COORDINATOR instead, which makes the client send one.
func (s *Server) startCoordinators() {
	if s.clustered {
		return
	}
	if err := s.engine.Ensure(context.Background()); err != nil {
		s.complaints.warn("coordinators are not available", "err", err)
	}
}
