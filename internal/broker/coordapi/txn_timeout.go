package coordapi

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/coord"
	"sekali/internal/broker/api"
)

// streamsThread is part of the client id of every producer of Kafka Streams.
const streamsThread = "-StreamThread-"

// add registers partitions in a client's transaction.
func (s *Handlers) add(r *api.Request, in coord.Part) *kerr.Error {
	return s.tellTimeout(r, in, s.engine.Add(in))
}

// timeoutCode returns the code after which a client reads the input of a timed-out transaction again.
func timeoutCode(r *api.Request) *kerr.Error {
	// Both codes end a Java producer. But after a fence, Spring Kafka goes on without the transaction's input, while after
	// any other error it reads that again. Kafka Streams is the reverse: it recovers only from a fence.
	if r.Caller.Java() && !strings.Contains(r.Header.ClientID, streamsThread) {
		return kerr.InvalidTxnState
	}

	// franz-go gives up after a fence. After this code, it aborts and goes on.
	if end, ok := r.Msg.(*kmsg.EndTxnRequest); ok && end.Version >= 5 && r.Caller.FranzGo() {
		return kerr.TransactionAbortable
	}
	return kerr.ProducerFenced
}

// tellTimeout replaces the code of a fence by timeoutCode if the producer's transaction was aborted without it, as by a
// timeout, and no other producer has taken its place.
func (s *Handlers) tellTimeout(r *api.Request, of coord.Part, code *kerr.Error) *kerr.Error {
	if code != kerr.ProducerFenced || timeoutCode(r) == code {
		return code
	}

	txn, failure := api.Await(func(done func(coord.Info, *kerr.Error)) { s.engine.Txns().Describe(of.TxnID, done) })
	if failure != nil && failure.Retriable {
		return failure
	}

	aborted := txn.State == coord.PrepareAbort || txn.State == coord.CompleteAbort
	if aborted && txn.PID == of.PID && int(txn.Epoch) == int(of.Epoch)+1 {
		return timeoutCode(r)
	}
	return code
}
