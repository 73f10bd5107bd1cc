package broker

import (
	"io"
	"net"
	"testing"

	"sekali/internal/broker/api"
	"sekali/internal/cluster/peer"
	"sekali/internal/engine"
)

// An offset lies in the socket behind a batch that waits for its verification, while the client hangs up and goes on.
func TestAnOffsetBehindALateBatchReplacesNoLaterOne(t *testing.T) {
	for _, p := range txnProtocols {
		t.Run(p.name, func(t *testing.T) {
			onRealClock(t, "the node asks a real socket whether its client has hung up")
			c := startTxnTrio(t, func(*Config) {})
			c.coordinator("any")
			c.awaitISR(engine.OffsetsTopic, 3)

			group := c.idOn(engine.OffsetsTopic, 2, "billing")
			w := c.producer(p, c.idOn(engine.TxnTopic, 1, "pay"))
			raw := rawProducer{t: t, c: w.coordinator().dial(), id: w.id, pid: w.pid, epoch: w.epoch}
			w.add("t2")

			held := make(chan func(), 1)
			c.edit(func(from, to int32, m *peer.Replication) {
				if len(m.Verified) == 1 {
					late := &peer.Replication{Revision: m.Revision, Verified: m.Verified}
					m.Verified = nil
					held <- func() { c.node(from).cfg.Cluster.Net.Send(to, late) }
				}
			})
			abandoned := begin(c.node(2), w.produceRequest("t2", "out"))
			deliver := <-held
			c.edit(nil)

			// A node cannot tell this from a full close, and the test can see when the node is done.
			frontWant(t, "send", abandoned.Send(raw.stage(w.offsets, group, [16]byte{}, 44)), nil)
			frontWant(t, "hang up", abandoned.Conn.(*net.TCPConn).CloseWrite(), nil)

			w.write("out", "t2")
			w.stage(group, 44)
			if w.offsets < api.TxnCommitAdds { // under version 2 the next transaction has another epoch
				w.finish(true)
			}
			w.stage(group, 55)

			deliver()
			_, _ = io.Copy(io.Discard, abandoned.Conn)
			w.finish(true)

			if got := position(t, c.node(2).dial(), group, "t1", 0, true); got.Offset != 55 {
				t.Errorf("the group is at %d, want 55", got.Offset)
			}
		})
	}
}
