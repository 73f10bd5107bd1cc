package cluster

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"sekali/fuzz/internal/workload"
	"sekali/internal/localcluster"
)

var readFor = flag.Duration("read-for", 0, "how long TestReadsBesideRemovers goes on once every remover is at work")

// Reads at the log start show no aborted or open record and hide no committed one, whatever removes their segments.
func TestReadsBesideRemovers(t *testing.T) {
	if *binary == "" {
		t.Skip("make cluster-reads runs this")
	}

	for _, nodes := range []int{1, localcluster.Size} {
		t.Run(fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			t.Parallel()
			readBesideRemovers(t, nodes)
		})
	}
}

func readBesideRemovers(t *testing.T, nodes int) {
	ctx, cancel := context.WithTimeout(t.Context(), *readFor+3*patience)
	defer cancel()

	dir := t.TempDir()
	settings := append(slices.Clone(workload.Settings),
		"remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=300",
		"sekali.tier.url=file://"+filepath.Join(dir, "bucket"))
	c, err := localcluster.StartNodes(ctx, dir, nodes, localcluster.Sekali(*binary, settings...))
	ok(t, err)
	defer func() { ok(t, c.Close()) }()

	churn, err := workload.StartChurn(ctx, c, 2, time.Millisecond)
	ok(t, err)
	defer t.Logf("\n%v", churn)
	defer churn.Close()

	ok(t, c.Await(ctx, churn.Raced))
	for end := time.Now().Add(*readFor); time.Now().Before(end) && churn.Err() == nil; {
		ok(t, c.Await(ctx, churn.Progress())) // a partition that goes offline would show nothing wrong
	}
	ok(t, churn.Err())
}
