package coordapi

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/coord"
	"sekali/internal/broker/api"
)

// streamsThread is part of the client id of every producer of Kafka Streams.
const streamsThread = "-StreamThread-"

// add registers partitions in a client's transaction.
func (s *Handlers) add(r *api.Request, in coord.Part) *kerr.Error {
	return s.tellTimeout(r, in, s.engine.Add(in))
}

// tellTimeout replaces the code of a fence by INVALID_TXN_STATE if a Java producer's transaction was aborted without
// it, as by a timeout, and no other producer has taken its place.
//
// Both codes end the producer. But after a fence, Spring Kafka goes on without the transaction's input, while after any
// other error it reads that again. Kafka Streams is the reverse: it recovers only from a fence.
func (s *Handlers) tellTimeout(r *api.Request, of coord.Part, code *kerr.Error) *kerr.Error {
	if code != kerr.ProducerFenced || !r.Caller.Java() || strings.Contains(r.Header.ClientID, streamsThread) {
		return code
	}

	txn, failure := api.Await(func(done func(coord.Info, *kerr.Error)) { s.engine.Txns().Describe(of.TxnID, done) })
	if failure != nil && failure.Retriable {
		return failure
	}

	aborted := txn.State == coord.PrepareAbort || txn.State == coord.CompleteAbort
	if aborted && txn.PID == of.PID && int(txn.Epoch) == int(of.Epoch)+1 {
		return kerr.InvalidTxnState
	}
	return code
}
