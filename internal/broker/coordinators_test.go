package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A client that remembers its coordinator is served by a node on which nobody has sent FindCoordinator yet.
func TestCoordinatorRequestComesFirst(t *testing.T) {
	few := func(c *Config) { c.TxnPartitions, c.OffsetsPartitions = 1, 1 }

	init := kmsg.NewPtrInitProducerIDRequest()
	init.Version, init.TransactionalID, init.TransactionTimeoutMillis = 4, new("payments"), 10_000
	if got := call[*kmsg.InitProducerIDResponse](t, start(t, few).dial(), init); got.ErrorCode != 0 {
		t.Errorf("InitProducerId: %+v", got)
	}

	end := kmsg.NewPtrEndTxnRequest()
	end.Version, end.TransactionalID, end.ProducerID = 3, "payments", 7
	ended := call[*kmsg.EndTxnResponse](t, start(t, few).dial(), end)
	if ended.ErrorCode != kerr.InvalidProducerIDMapping.Code {
		t.Errorf("EndTxn: %+v", ended)
	}

	heartbeat := kmsg.NewPtrHeartbeatRequest()
	heartbeat.Version, heartbeat.Group, heartbeat.MemberID, heartbeat.Generation = 4, "g", "member", 3
	got := call[*kmsg.HeartbeatResponse](t, start(t, few).dial(), heartbeat)
	if got.ErrorCode != kerr.UnknownMemberID.Code {
		t.Errorf("Heartbeat: %+v", got)
	}

	fetch := kmsg.NewPtrOffsetFetchRequest()
	fetch.Version, fetch.Group = 7, "g"
	if got := call[*kmsg.OffsetFetchResponse](t, start(t, few).dial(), fetch); got.ErrorCode != 0 {
		t.Errorf("OffsetFetch: %+v", got)
	}
}
