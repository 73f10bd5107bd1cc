package broker

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// ownership is a transactional id and a producer id that the coordinator has given to it. A producer id never passes to
// another transactional id, so what was true of it stays so.
type ownership struct {
	txnID string
	pid   int64
}

// Owns refuses a producer id that is not of the transactional id for which the right was checked: a partition in which
// the transaction is open takes a batch without asking whose it is. Without an authorizer there is nothing to protect.
// Under the execution turn; it waits for the coordinator when the pair is another than the connection's last.
func (c *conn) Owns(txnID string, pid int64) *kerr.Error {
	claim := ownership{txnID, pid}
	if c.s.authorizer == nil || txnID != "" && c.owned == claim {
		return nil
	}
	code := c.s.engine.Owns(txnID, pid)
	if code == nil {
		c.owned = ownership{strings.Clone(txnID), pid} // it may lie in a frame
	}
	return code
}
