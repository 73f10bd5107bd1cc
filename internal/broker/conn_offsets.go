package broker

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// offsetsPatience is how long librdkafka may be silent between AddOffsetsToTxn and EndTxn. It exceeds the second in
// which that client repeats no search for a coordinator, and leaves time to commit within a short transaction timeout.
const offsetsPatience = 2 * time.Second

// offsetsWatch finds a librdkafka producer that may hang in send_offsets_to_transaction, by the connection to its
// transaction's coordinator. Any goroutine may use it.
//
// From 2.16, librdkafka discards all its brokers once it finds them all down, but keeps the group's coordinator in a
// cache. After AddOffsetsToTxn it then waits for that discarded broker, without a timeout, and looks the coordinator up
// again only when one of its connections opens or closes. So the node closes this one. The transaction stays open, and
// a producer that has merely paused connects again.
type offsetsWatch struct {
	added atomic.Bool // since the last EndTxn
}

// note takes each response, which may be nil.
func (w *offsetsWatch) note(resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.AddOffsetsToTxnResponse:
		w.added.Store(resp.ErrorCode == 0)
	case *kmsg.EndTxnResponse:
		w.added.Store(false)
	}
}

// mayHang reports whether the connection should be closed to wake its client.
func (w *offsetsWatch) mayHang(c *conn, now time.Duration) bool {
	return w.added.Load() && c.Librdkafka() && c.idleFor(offsetsPatience, now)
}
