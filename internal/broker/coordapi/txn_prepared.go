package coordapi

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/twophase"
)

// handleTwoPhase serves recover, prepare and complete, which travel in a private tag of EndTxn.
func (s *Handlers) handleTwoPhase(r *api.Request, txnID string, call twophase.Call, resp *kmsg.EndTxnResponse) {
	var res twophase.Result
	var code *kerr.Error
	if v := s.topology.View(); v != nil && v.Level() < cluster.LevelBeyondKafka {
		code, res.Reason = kerr.UnsupportedVersion, fmt.Sprintf("prepared transactions need feature level %d: upgrade "+
			"every node of the cluster", cluster.LevelBeyondKafka)
	} else {
		res, code = api.Await(func(done func(twophase.Result, *kerr.Error)) { s.engine.TwoPhase(txnID, call, done) })
	}

	res.Attach(resp)
	if code != nil {
		resp.ErrorCode = code.Code
	} else if call.Op == twophase.Complete {
		s.log.Info("prepared transaction completed", "transactional_id", api.Clip(txnID), "token", call.Token.String(),
			"commit", call.Commit, "principal", r.Caller.Who().Name, "remote", r.Caller.Remote())
	}
}
