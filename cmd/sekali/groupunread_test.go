package main

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/front/fronttag"
	"sekali/internal/testkit"
	"sekali/sekalitest"
)

func TestGroupDescribeShowsAgeAndLoss(t *testing.T) {
	b := sekalitest.Start(t)
	x := toolsOf(t, b)
	x.must("topic", "create", "orders", "--partitions", "2", "--set", "retention.ms=-1")
	x.fill("orders", 2, 10)
	b.Restart() // it then knows only the timestamps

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

func TestGroupDescribeNamesTheTransactionThatBlocks(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "pay", "--partitions", "1")
	x.must("group", "reset-offsets", "g", "--topic", "pay", "--to-earliest", "--execute")

	importer := x.client(kgo.TransactionalID("import"), kgo.ClientID("importer"))
	ok(t, importer.BeginTransaction())
	ok(t, importer.ProduceSync(t.Context(), &kgo.Record{Topic: "pay"}).FirstErr())
	wantParts(t, x.must("group", "describe", "g"), "lag 0\n")
	if g := read[[]describedGroup](x, "group", "describe", "g")[0]; g.Cause != "" {
		t.Errorf("only the open transaction's own record follows, but the cause is %s", g.Cause)
	}

	x.feeds("a\nb\n", exitOK, "produce pay")
	testkit.Eventually(t, "the cause", func() bool {
		return read[[]describedGroup](x, "group", "describe", "g")[0].Cause == "open_transaction"
	})
	wantParts(t, x.must("group", "describe", "g"), "lag 3\n", "old, in pay-0\n", "\nnext step: ",
		"diagnosis: The group stands at offset 0 of pay-0.", `transactional id "import", of the client "importer" at `)
}

func TestGroupDescribeListsPartitionsWithoutAnOffset(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "orders", "--partitions", "2", "--set", "retention.ms=-1")
	x.fill("orders", 2, 10)
	x.must("consume", "orders", "--group", "g", "--exit-at-end")
	x.must("group", "delete-offsets", "g", "--topic", "orders:1", "--execute")

	wantParts(t, x.must("group", "describe", "g"), "lag unknown\n", "oldest unread record: unknown\n",
		"no offset in 1 of 2 partitions\n", "It is unknown whether the records from offset 0 of orders-1 wait.")
	g := read[[]describedGroup](x, "group", "describe", "g")[0]
	if !g.Unknown || g.Lag != -1 || g.OldestMs != nil || len(g.Offsets) != 2 {
		t.Errorf("described %+v", g)
	}
}

func TestConsumeReadsAllOfAnAddedPartition(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "pay", "--partitions", "1")
	x.feeds("old\n", exitOK, "produce pay")
	x.must("consume", "pay", "--group", "g", "--exit-at-end")

	x.must("topic", "alter", "pay", "--partitions", "2")
	x.feeds("new\n", exitOK, "produce pay --partition 1")
	wantParts(t, x.must("group", "describe", "g"), "lag 1\n")
	x.prints("consume pay --group g --from end --exit-at-end", "new")
}

func TestGroupDescribeNamesAnOffsetBeyondTheEnd(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "pay", "--partitions", "1")
	var offsets kadm.Offsets
	offsets.AddOffset("pay", 0, 5000, -1)
	ok(t, kadm.NewClient(x.client()).CommitAllOffsets(t.Context(), "g", offsets))

	wantParts(t, x.must("group", "describe", "g"), "lag unknown\n", "cause: beyond_end\n", "offset 5000 of pay-0")
	if g := read[[]describedGroup](x, "group", "describe", "g")[0]; g.Lag != -1 || g.Offsets[0].Lag != -1 {
		t.Errorf("described %+v", g)
	}
}

func TestLagIsClearedOnlyUpToTheEndThatTheCoordinatorHasSeen(t *testing.T) {
	for clearTo, want := range map[int64]int64{0: 1, 2: 1, 3: 0, 4: 0} {
		o := describedOffset{Committed: 2, End: 3, Lag: 1}
		o.correctLag(toldPartition{Waiting: fronttag.Waiting{ClearTo: clearTo}, complete: true})
		if o.Lag != want {
			t.Errorf("nothing waits below %d: the lag is %d, want %d", clearTo, o.Lag, want)
		}
	}
}
