package main

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/testkit"
)

func TestDescribeNamesTheTransactionThatBlocksAQueue(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "pay", "--partitions", "1")
	x.must("queue", "create", "q", "--topic", "pay")

	importer := x.client(kgo.TransactionalID("import"))
	ok(t, importer.BeginTransaction())
	ok(t, importer.ProduceSync(t.Context(), &kgo.Record{Topic: "pay"}).FirstErr())
	ok(t, x.client().ProduceSync(t.Context(), &kgo.Record{Topic: "pay"}).FirstErr())

	for _, command := range []string{"queue", "group"} {
		testkit.Eventually(t, "the diagnosis of "+command+" describe", func() bool {
			return strings.Contains(x.must(command, "describe", "q"), `transactional id "import"`)
		})
	}
}

func TestGroupDescribeCountsNoDeletedOffset(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "orders", "--partitions", "1", "--set", "retention.ms=-1")
	x.fill("orders", 1, 10)
	x.must("group", "reset-offsets", "g", "--topic", "orders", "--to-earliest", "--execute")

	var below kadm.Offsets
	below.AddOffset("orders", 0, 6, -1)
	_, err := kadm.NewClient(x.client()).DeleteRecords(t.Context(), below)
	ok(t, err)

	testkit.Eventually(t, "a lag of 4", func() bool {
		return read[[]describedGroup](x, "group", "describe", "g")[0].Lag == 4
	})
}
