package main

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali/internal/testkit"
)

func TestGroupDescribeShowsAgeAndLoss(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "orders", "--partitions", "2", "--set", "retention.ms=-1")
	x.fill("orders", 2, 10)
	x.must("group", "reset-offsets", "g", "--topic", "orders:0", "--to-latest", "--execute")
	if out := x.must("group", "describe", "g"); strings.Contains(out, "oldest") || strings.Contains(out, "lost") {
		t.Errorf("a group that has read everything: %q", out)
	}

	x.must("group", "reset-offsets", "g", "--topic", "orders:1", "--to-offset", "2", "--execute")
	var below kadm.Offsets
	below.AddOffset("orders", 1, 6, -1)
	_, err := kadm.NewClient(x.client()).DeleteRecords(t.Context(), below)
	ok(t, err)
	least := time.Since(time.Date(2026, 1, 1, 0, 0, 6, 0, time.UTC)).Milliseconds()

	// A describe waits only briefly for the record that gives the age.
	var g describedGroup
	testkit.Eventually(t, "the age of the record", func() bool {
		g = read[[]describedGroup](x, "group", "describe", "g")[0]
		return g.OldestMs != nil && *g.OldestMs >= least
	})
	if g.Lost == nil || *g.Lost != 4 || *g.Offsets[0].OldestMs != 0 || *g.Offsets[1].Lost != 4 {
		t.Errorf("described %+v", g)
	}

	out := x.must("group", "describe", "g")
	if !strings.Contains(out, "s old, in orders-1\nlost: 4 offsets were deleted before the group had read them\n") {
		t.Errorf("described as %q", out)
	}
	if !strings.Contains(out, "\nlost in: orders:1\n") {
		t.Errorf("the partition with the loss is not named: %q", out)
	}
}
