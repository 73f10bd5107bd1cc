package broker

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/base/memconn"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
)

// ownership is a transactional id and a producer id that the coordinator has given to it. A producer id never passes to
// another transactional id, so what was true of it stays so.
type ownership struct {
	txnID string
	pid   int64
}

// ownerships are the last that were confirmed on a connection, the newest first. A queue's worker has several ids in
// use at once, and sends their requests over the same connections.
type ownerships [8]ownership

func (o *ownerships) add(confirmed ownership) {
	copy(o[1:], o[:])
	o[0] = confirmed
}

// Owns refuses a producer id that is not of the transactional id for which the right was checked: a partition in which
// the transaction is open takes a batch without asking whose it is. Without an authorizer there is nothing to protect.
// Under the execution turn; it waits for the coordinator when the pair is not among the connection's last.
//
// targets returns the logs that the request writes to. If its producer goes on in one of them during that wait, the
// request could join the next transaction or replace a later offset, so it gets a retriable error (I8). So does one
// that its client has abandoned.
func (c *conn) Owns(txnID string, pid int64, targets func() []*plog.Log) *kerr.Error {
	if c.abandoned() {
		return kerr.CoordinatorNotAvailable
	}

	claim := ownership{txnID, pid}
	if c.s.authorizer == nil || txnID != "" && slices.Contains(c.owned[:], claim) {
		return nil
	}

	guards := map[*plog.Log]uint64{}
	for _, log := range targets() {
		guards[log] = log.Guard(pid)
	}

	if code := c.s.engine.Owns(txnID, pid); code != nil {
		return code
	}
	c.owned.add(ownership{strings.Clone(txnID), pid}) // it may lie in a frame

	for log, guard := range guards {
		if log.Guard(pid) != guard {
			return kerr.CoordinatorNotAvailable
		}
	}
	return nil
}

// abandoned reports that the client has closed the connection, which it does before it repeats its requests on another.
// No guard covers the time for which a request has lain behind a slow one, or in the socket of a paused node. The
// reader meets the end of the connection only after that request has run, so the socket is asked.
func (c *conn) abandoned() bool { return vfs.HungUp(c.raw) || memconn.HungUp(c.raw) || c.closed.Load() }

// logs returns the log of each batch.
func (x *txnBatches) logs() []*plog.Log {
	logs := make([]*plog.Log, len(x.parts))
	for i := range x.parts {
		logs[i] = x.parts[i].b.Log
	}
	return logs
}
