package metrics

import (
	"fmt"
	"strings"
	"testing"

	"sekali/internal/clock"
	"sekali/internal/metrics/prom"
	"sekali/internal/storage/store"
	"sekali/segment"
)

func TestDamagedReplicaGetsNoSingleNodeAdvice(t *testing.T) {
	var lines logLines
	e := New(prom.New(), "", "").ReplicaEvents(store.TP{Topic: "orders"}, lines.logger(), clock.NewSim(0))
	e.Fault("checksum", &segment.DamageError{Path: "/data/orders-0/z.log", Err: segment.ErrChecksum})
	found := lines.with("topic", "orders")
	if len(found) != 1 {
		t.Fatalf("logged %v", found)
	}
	help := fmt.Sprint(found[0]["help"])
	if !strings.Contains(help, "automatically") || strings.Contains(help, "--repair") ||
		strings.Contains(help, "reset-offsets") {
		t.Errorf("help: %s", help)
	}
}
