package sekalitest_test

import (
	"os"
	"strings"
	"testing"

	"sekali/internal/testkit/plant"
)

// Each fault is planted in a copy of the worker's code, and a test must then find records doubled or lost.
func TestCanaryProcess(t *testing.T) {
	const (
		twoWorkers = "TestTwoWorkersUnderFaults/seed=[0-5]$"
		quickModel = "TestStateAgreesWithAModel$/seed=[01]$" // the seeds of the ordinary tests
	)

	for _, p := range []struct{ name, file, right, wrong, test string }{
		{"no condition", "front/claim.go", "AttachFrom(&p.UnknownTags,", "AttachFrom(new(kmsg.Tags),",
			twoWorkers},
		{"offset too far", "front/worker/partitions.go", "p.records[room].At.Offset", "p.next", twoWorkers},
		// Partition 0 is reset too, or the worker would wait there for the offset that went with the old topic.
		{"old records in a new topic", "front/worker/worker.go", "	shares := w.nextShares()",
			"if t, _ := w.Caller.Topic(ctx, w.Topic); t.ID != w.input.ID {" +
				"w.input, w.partitions[0] = t, partition{at: -1} }; @",
			"TestWorkerDropsWhatItRead"},
		{"own puts unseen", "front/state/change.go", "c.puts[i].value()", "c.keeper.table.Get(c.puts[i].key)",
			quickModel},
		{"stale view", "front/state/table.go", "	for {\n		if current,", "if t.verified { return nil }; @",
			quickModel},
	} {
		t.Run(p.name, func(t *testing.T) {
			overlay := plant.Overlay{}
			overlay.Add(t, p.name, "../internal/"+p.file, p.right, p.wrong)
			if os.Getenv("SEKALI_SIZE") != "full" {
				t.Skip("SEKALI_SIZE=full builds and runs it")
			}
			out, err := overlay.Build(t).Run(t, p.name, "-test.timeout=10m", "-test.run="+p.test)
			if !strings.Contains(out, "the output is not exact") {
				t.Errorf("the fault went unnoticed: %v\n%s", err, out)
			}
		})
	}
}
