package main

import (
	"errors"
	"strings"
	"testing"

	"sekali/sekalitest"
)

func TestPruneDeletesOnlyIdleGroups(t *testing.T) {
	x := toolsOf(t, sekalitest.Start(t, sekalitest.Nodes(3), sekalitest.Topic("t", 1)))
	x.feeds("a\n", exitOK, "produce t")
	for _, name := range []string{"job-1", "job-2", "billing"} {
		x.must("group", "reset-offsets", name, "--topic", "t", "--to-latest", "--execute")
	}
	x.must("group", "prune", "--idle", "30d", "--execute")
	until(t, func() error {
		if _, said, why := x.run("group", "prune", "--idle", "1ms"); strings.Count(said, "would delete") != 3 {
			return errors.New(said + why)
		}
		return nil
	})
	x.shows("deleted job-2", "group", "prune", "--idle", "1ms", "--prefix", "job-", "--execute")
	if _, said, _ := x.run("group", "list"); strings.Contains(said, "job-") || !strings.Contains(said, "billing") {
		t.Error(said)
	}
}
