package main

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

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

func TestPruneListsOnce(t *testing.T) {
	b := sekalitest.Start(t, sekalitest.Topic("t", 1))
	x := toolsOf(t, b)
	adm, offsets := kadm.NewClient(x.client()), kadm.Offsets{}
	offsets.AddOffset("t", 0, 0, -1)
	for i := range pruneBatch + 1 {
		ok(t, adm.CommitAllOffsets(t.Context(), strconv.Itoa(i), offsets))
	}
	pruneAll := func(verb string, flags ...string) error {
		_, said, why := x.run(append([]string{"group", "prune", "--idle", "1ms"}, flags...)...)
		if strings.Count(said, verb) != pruneBatch+1 {
			return errors.New(said + why)
		}
		return nil
	}
	until(t, func() error { return pruneAll("would delete") })
	b.Inject(sekalitest.Rule{Request: kmsg.ListGroups, Skip: 1, Do: sekalitest.Refuse(kerr.InvalidRequest.Code)})
	ok(t, pruneAll("deleted", "--execute"))
	if code, _, _ := x.run("group", "prune", "--idle", "1ms"); code == exitOK {
		t.Error("the second listing was not rejected")
	}
}
