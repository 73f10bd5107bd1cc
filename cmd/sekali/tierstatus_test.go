package main

import (
	"os"
	"path/filepath"
	"testing"

	"sekali/internal/tier/tierstatus"
)

func TestTierCommandsWithoutTiering(t *testing.T) {
	x := withDaemon(t)
	code, out, _ := x.run("tier", "status", "--wait", "1h")
	if wantParts(t, out, "tiering is off"); code != exitFailed {
		t.Error("exit status", code)
	}
	x.refused("tiering is off", "tier", "claim", "--execute")
	x.refused("must not be negative", "tier", "status", "--wait=-1s")
}

func TestTierCommandsClaimAndStatus(t *testing.T) {
	bucket := filepath.Join(t.TempDir(), "bucket")
	x := withDaemon(t, "remote.log.storage.system.enable=true", "sekali.tier.url=file://"+bucket,
		"remote.log.manager.task.interval.ms=20")
	wantParts(t, x.must("tier", "status"), bucket, "unclaimed", "To tier a topic")
	wantParts(t, x.must("tier", "claim"), "Nothing was changed")
	if _, err := os.Stat(bucket); err == nil {
		t.Error("a claim without --execute wrote to the bucket")
	}
	wantParts(t, x.must("tier", "claim", "--execute"), "claimed file://")
	x.must("topic", "create", "orders", "--partitions", "2", "--set", "remote.storage.enable=true")
	s := read[tierstatus.Status](x, "tier", "status", "--wait", "1m")
	if s.Claim != tierstatus.Held || len(s.Partitions) != 2 {
		t.Errorf("%+v", s)
	}
	wantParts(t, x.must("tier", "status"), "REMOTE", "orders")
}
