package coordapi

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/coord"
	"sekali/internal/broker/api"
	"sekali/internal/front"
	"sekali/internal/health/diagnosis"
	"sekali/internal/health/notice"
	"sekali/internal/metrics/telemetry"
)

// orderedBy names the operator's tool that has sent a request.
func orderedBy(r *api.Request) string {
	return fmt.Sprintf("ordered by the client %s at %s", api.Clip(r.Header.ClientID), r.Caller.Who().Host)
}

// terminate aborts the transaction that began at startMs, for an operator.
func (s *Handlers) terminate(r *api.Request, in coord.InitIn, startMs int64) *kerr.Error {
	txn, _ := s.describeTxn(in.TxnID) // after an error the notice only lacks its topic
	txn.TxnID = in.TxnID

	done := make(chan *kerr.Error, 1)
	s.engine.Txns().Terminate(in, startMs, func(code *kerr.Error) { done <- code })
	code := <-done
	if code == nil {
		s.notices.PostAbort(notice.Terminated, txn, orderedBy(r))
	}
	return code
}

// initTxn gives a transactional id to its next holder. Kafka's tools terminate a transaction in this way too, and only
// their client id tells them from a producer that restarts.
func (s *Handlers) initTxn(r *api.Request, in coord.InitIn) (coord.InitOut, *kerr.Error) {
	byTool := strings.HasPrefix(r.Header.ClientID, telemetry.JavaAdminPrefix)

	// A producer that names its own id only renews its epoch. So does a worker of the Go API, whose id is random.
	_, isRandom := diagnosis.GroupOfTxnID(in.TxnID)
	renews := in.PID >= 0 || isRandom && r.Caller.Front()

	// No remedy applies to the nodes' own ids.
	takesOver := !renews && !byTool && !strings.HasPrefix(in.TxnID, front.ReservedIDs)

	var before coord.Info    // a new id has no state
	if byTool || takesOver { // on a cluster this costs a round to other nodes
		before, _ = s.describeTxn(in.TxnID)
	}

	out, code := api.Await(func(done func(coord.InitOut, *kerr.Error)) { s.engine.Txns().Init(in, done) })
	switch {
	case code == nil:
		s.notices.NoteOwner(in.TxnID, api.ClientOf(r))
		if takesOver {
			afterAbort := before.State == coord.PrepareAbort || before.State == coord.CompleteAbort
			s.notices.NoteTakeover(in.TxnID, api.ClientOf(r), afterAbort)
		}
	case byTool && before.State == coord.Ongoing && errors.Is(code, kerr.ConcurrentTransactions): // the abort has begun
		s.notices.PostAbort(notice.Terminated, before, orderedBy(r))
	}
	return out, code
}

// noteMarker tells of an abort marker that an operator has written. The request names no transactional id.
func (s *Handlers) noteMarker(r *api.Request, m *kmsg.WriteTxnMarkersRequestMarker, topic string, partition int32) {
	if m.Committed || r.Mirror != "" {
		return
	}

	detail := fmt.Sprintf("producer id %d in partition %d, %s", m.ProducerID, partition, orderedBy(r))
	s.notices.Post(notice.Notice{Kind: notice.Terminated, Subject: notice.Subject{Topic: topic}, Detail: detail})
}
