package main

import (
	"errors"
	"strings"
	"testing"
	"time"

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

func TestPruneKeepsAGroupThatCommitsAfterItsListing(t *testing.T) {
	x := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("t", 1)))
	x.must("group", "reset-offsets", "job", "--topic", "t", "--to-latest", "--execute")
	var said strings.Builder
	prune := groupPruneCmd{Idle: time.Hour}
	err := prune.delete(t.Context(), streams{out: &said, err: &said}, x.client().SeedBrokers()[0], []string{"job"})
	if err != nil || !strings.Contains(said.String(), "kept job") {
		t.Error(said.String(), err)
	}
	x.shows("job", "group", "list")
}
