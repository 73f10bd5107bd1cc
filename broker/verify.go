package broker

import (
	"strings"

	"sekali/coord"

	"github.com/twmb/franz-go/pkg/kerr"
)

// verifyTxn asks the coordinator about partitions of a transaction, for TxnOffsetCommit: whether they are registered,
// or, with add, to register them (KIP-890). There is one code for each of in.TPs, as the coordinator gives it; txnCode
// makes the client's of it; nil: go on. It waits for the answer. durable is called exactly once, at any time and on any
// goroutine, if add is set and all codes are nil: when the registration is on disk, which the answer to the client must
// wait for (I8).
func (s *Server) verifyTxn(in coord.Part, add bool, durable func(*kerr.Error)) (codes []*kerr.Error) {
	return s.engine.Confirm(in, add, durable)
}

// offsetsTP is the partition that keeps a group's offsets, as a participant of transactions. It is zero while there are
// no internal topics; the coordinator refuses everything then.
func (s *Server) offsetsTP(group string) coord.TP {
	tp, _ := s.engine.OffsetsTP(group)
	return tp
}

// ownership is a transactional id and a producer id that the coordinator has given to it. A producer id never passes to
// another transactional id, so what was true of it stays so.
type ownership struct {
	txnID string
	pid   int64
}

// owns refuses a producer id that is not of the transactional id for which the right was checked: a partition in which
// the transaction is open takes a batch without asking whose it is. Without an authorizer there is nothing to protect.
// Under the execution turn; it waits for the coordinator when the pair is another than the connection's last.
func (s *Server) owns(c *conn, txnID string, pid int64) *kerr.Error {
	claim := ownership{txnID, pid}
	if s.authorizer == nil || txnID != "" && c.owned == claim {
		return nil
	}
	code := s.engine.Owns(txnID, pid)
	if code == nil {
		c.owned = ownership{strings.Clone(txnID), pid} // it may lie in a frame
	}
	return code
}
