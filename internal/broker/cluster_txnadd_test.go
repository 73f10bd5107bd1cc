package broker

import (
	"testing"

	"sekali/internal/engine"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestDeposedCoordinatorDoesNotTakeARegistrationForARepeat(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, p txnProtocol) {
		c := startTxnTrio(t, quickSuspicion)
		x := c.producer(p, c.idOn(engine.TxnTopic, 1, "pay"))
		x.write("first", "t2")
		c.isolate(1)
		x.finish(true)

		req := &kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: x.id, ProducerID: x.pid,
			ProducerEpoch: x.epoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t2", Partitions: []int32{0}}}}
		conn := begin(c.node(1), req)
		x.write("second", "t2")
		x.finish(true)
		c.heal()
		code := receive[*kmsg.AddPartitionsToTxnResponse](t, conn, req).Topics[0].Partitions[0].ErrorCode
		wantError(t, "AddPartitionsToTxn", code, kerr.NotCoordinator, kerr.CoordinatorNotAvailable)
	})
}
