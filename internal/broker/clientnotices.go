package broker

import (
	"fmt"
	"strings"

	"sekali/coord"
	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/health/notice"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/share/queues"
)

// postCoordinatorEvents has the coordinators post what happens to clients between their requests.
func postCoordinatorEvents(c *Config, board *notice.Board) {
	c.Txns.Events.TimedOut = func(txn coord.Info) {
		if !strings.HasPrefix(txn.TxnID, front.ReservedIDs) { // no remedy applies to the nodes' own
			board.PostAbort(notice.TimedOut, txn, fmt.Sprint("its timeout is ", clock.Millis(int64(txn.TimeoutMs))))
		}
	}

	c.Txns.Events.FencedID = board.NoteFenced

	c.Groups.Queues.LocksExpire = func(e queues.ExpiredLocks) {
		client := memberClient(e.ClientID, e.Host)
		board.Post(notice.Notice{
			Kind: notice.LocksExpire, Subject: notice.Subject{Client: client, Group: e.Group, Topic: e.Topic},
			Count: e.Records, Detail: fmt.Sprint("a lock lasts ", e.Lock),
		})
	}
}

// memberClient names a member of a group, whose host has Java's leading slash.
func memberClient(id, host string) telemetry.Client {
	return telemetry.Client{ID: id, Host: strings.TrimPrefix(host, "/")}
}
