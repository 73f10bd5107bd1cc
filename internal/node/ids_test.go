package node

import (
	"strings"
	"testing"
	"time"

	"sekali/internal/storage/idmap"
)

func TestOnlyALastingRejectionOfIDsIsAFinding(t *testing.T) {
	for _, c := range []struct {
		why          idmap.Reject
		first, last  time.Duration // ago
		fill         float64
		wantsFinding bool
	}{
		{idmap.RejectLimit, 0, 0, 0.5, true},
		{idmap.RejectLimit, time.Hour, time.Hour, 0.99, true}, // the producers have given up
		{idmap.RejectLimit, time.Hour, time.Hour, 0, false},   // and the limit is lifted
		{idmap.RejectUnavailable, 3 * time.Second, 0, 0, false},
		{idmap.RejectUnavailable, 20 * time.Second, 19 * time.Second, 0, false}, // a failover, and no write since
		{idmap.RejectUnavailable, 11 * time.Second, 0, 0, true},
		{idmap.RejectDamage, 0, 0, 0, true},
		{idmap.RejectDamage, time.Hour, time.Minute, 1, false},
	} {
		if lasts(idmap.State{Rejects: c.why, RejectsFor: c.first, RejectedAgo: c.last}, c.fill) != c.wantsFinding {
			t.Errorf("%+v", c)
		}
	}

	if f := rebuildingIDs(idmap.State{Damaged: true, RunBytes: 5_000_000}); !strings.Contains(f.Help, "needs 5 MiB") {
		t.Errorf("a rebuild that has not begun: %+v", f)
	}
	if f := rebuildingIDs(idmap.State{Rebuilding: true, Progress: 0.425}); !strings.Contains(f.Text, "42 % done") {
		t.Errorf("a rebuild: %+v", f)
	}
}
