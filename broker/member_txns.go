package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// noTxnsText is why a cluster node rejects transactional requests.
const noTxnsText = "transactions are not supported on a cluster yet; leave transactional.id unset " +
	"(idempotent producers work), or use a single node"

const noTxnsLog = "transactional request rejected"

// The protocol has no code for that. These are the ones that clients take as final.
var (
	codeNoTxns = kerr.TransactionalIDAuthorizationFailed

	// librdkafka repeats FindCoordinator after all but the two authorization errors, and Java shows the response's
	// message with all but codeNoTxns.
	codeNoTxnCoordinator = kerr.ClusterAuthorizationFailed
)

// rejectTxn logs the rejection of a transactional request, since most responses have no room for the reason, and
// returns its code.
func (s *Server) rejectTxn(r *request, txnID string) int16 {
	s.complaints.warn(noTxnsLog, "remote", r.conn.remote, "client", clip(r.hdr.ClientID),
		"request", kmsg.NameForKey(r.hdr.Key), "transactional_id", clip(txnID), "err", noTxnsText)
	return codeNoTxns.Code
}
