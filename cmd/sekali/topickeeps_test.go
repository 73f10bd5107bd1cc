package main

import (
	"fmt"
	"strings"
	"testing"

	"sekali/sekalitest"
)

func TestCreateSaysHowLongRecordsAreKept(t *testing.T) {
	x := newTieredSite(t).serve("data", -1)
	defer x.d.stop(t)

	for i, c := range []struct{ flags, want string }{
		{"", "its records forever"},
		{"-c retention.ms=30d", "its records for 30d, read or not"},
		{"-c retention.ms=30", "its records for 30ms, read or not"},
		{"-c retention.ms=90m -c retention.bytes=1GiB",
			"its records for 90m or until a partition exceeds 1.0 GiB, read or not"},
		{"-c cleanup.policy=compact -c retention.ms=1d", "the newest record of each key forever"},
		{"-c remote.storage.enable=true", "its records forever, and also on the disks until you set local.retention.ms"},
		{"-c remote.storage.enable=true -c local.retention.ms=1d", "its records forever"},
	} {
		x.feeds("", exitOK, fmt.Sprintf("topic create t%d %s", i, c.flags), fmt.Sprintf("t%d keeps %s\n", i, c.want))
	}

	x.must("config", "set", "log.retention.ms=12h")
	x.feeds("", exitOK, "topic create later", "later keeps its records for 12h, read or not\n")
}

func TestAlterWarnsOfAMinimumAsCreateDoes(t *testing.T) {
	x := toolsOf(t, sekalitest.Start(t, sekalitest.Nodes(3)))

	const warning = "warning: pay: it needs all 3 replicas"
	x.feeds("", exitOK, "topic create pay --replicas 3 --set min.insync.replicas=3", warning)
	x.feeds("", exitOK, "topic alter pay --set min.insync.replicas=3", warning)
	x.feeds("", exitOK, "config set --topic pay min.insync.replicas=3", warning)

	if _, errs := x.feed("", strings.Fields("topic alter pay --set min.insync.replicas=2")...); errs != "" {
		t.Errorf("a majority is warned of: %s", errs)
	}
}
