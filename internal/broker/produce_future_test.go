package broker

import (
	"testing"

	"sekali/internal/testkit/rawclient"
)

func TestARecordFromTheFutureIsStored(t *testing.T) {
	n := start(t, nil)
	n.topic("t", 1, nil)

	storedAt(t, produced(t, n.dial(), rawclient.Produce(9, "t", 0, oneAhead())), 0)
	if end := n.endOf("t"); end != 100 {
		t.Errorf("%d records are stored, want 100", end)
	}
}
