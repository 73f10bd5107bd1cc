package engine

import (
	"slices"
	"strings"

	"sekali/coord"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Register is coord.Coordinator.Register, for the leaders of partitions on any node.
func (e *Engine) Register(in coord.Part, check coord.Check, done func(coord.Registration)) {
	e.txns.Register(in, check, done)
}

// Owns returns nil if the coordinator has given the producer id to the transactional id. It waits for the response,
// on a cluster from any node.
func (e *Engine) Owns(txnID string, pid int64) *kerr.Error {
	if e.cluster != nil {
		return e.cluster.ask(coord.Part{TxnID: txnID, PID: pid}, coord.CheckOwner).Err
	}

	response := make(chan *kerr.Error, 1)
	e.txns.Describe(txnID, func(in coord.Info, code *kerr.Error) {
		otherProducer := code == nil && in.PID != pid
		if code == kerr.TransactionalIDNotFound || otherProducer {
			code = kerr.InvalidProducerIDMapping
		}
		response <- code
	})
	return <-response
}

// verify is Engine.Confirm on a cluster node, where a registration is committed before anything is appended (R10).
func (c *shards) verify(in coord.Part, add bool, durable func(*kerr.Error)) []*kerr.Error {
	check := coord.CheckRegistered
	if add {
		check = coord.CheckAndAdd
	}

	out := c.ask(in, check)
	if out.Err != nil {
		return slices.Repeat([]*kerr.Error{out.Err}, len(in.TPs))
	}
	if out.Codes == nil {
		out.Codes = make([]*kerr.Error, len(in.TPs))
	}

	// Each partition must still be led here, and no later decision may have reached it meanwhile (R11). Otherwise the
	// producer retries.
	now := c.e.clk.Mono()
	for i, tp := range in.TPs {
		if f := c.fence(tp); out.Codes[i] == nil && (f == nil || !f.admit(in.PID, out.Offset, now)) {
			return slices.Repeat([]*kerr.Error{kerr.ConcurrentTransactions}, len(in.TPs))
		}
	}

	if add {
		durable(nil)
	}
	return out.Codes
}

// ask waits for the response of a coordinator on any node.
func (c *shards) ask(in coord.Part, check coord.Check) coord.Registration {
	unavailable := coord.Registration{Err: kerr.CoordinatorNotAvailable}
	if c.ensure(TxnTopic) != nil {
		return unavailable
	}

	in.TxnID = strings.Clone(in.TxnID) // it may lie in a frame, and the request may outlive this call
	response := make(chan coord.Registration, 1)
	c.Verify(in, check, func(out coord.Registration) { response <- out })
	select {
	case out := <-response:
		return out
	case <-c.e.stopping.Done():
		return unavailable
	}
}
