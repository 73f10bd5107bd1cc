package store

import (
	"testing"

	kt "sekali/internal/kraft/krafttest"
)

func TestImportLeavesOutKafkasDefaultMinISR(t *testing.T) {
	for value, want := range map[string]int32{"1": 0, "2": 2} {
		n := mustStart(t, oldKafka(t, [][]byte{kt.Broker("", "min.insync.replicas", value)}), nil)
		if got := n.s.Catalog().ByName["orders"].Config.StatedMinISR(); got != want {
			t.Errorf("with %s in Kafka the stated minimum is %d, want %d", value, got, want)
		}
		mustClose(t, n)
	}
}
