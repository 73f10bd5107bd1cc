package main

import (
	"strings"
	"testing"

	"sekali/internal/cli/config"
)

func TestPrintedConfigKeepsTheDurabilityOfACluster(t *testing.T) {
	for want, extra := range map[int32][]string{0: nil, 3: {"--set", "min.insync.replicas=3"}} {
		code, out, errs := command("", append([]string{"serve", "--data", t.TempDir(), "--print-config", "--node", "1",
			"--cluster", "127.0.0.1,127.0.0.2,127.0.0.3", "--set", "default.replication.factor=2",
			"--set", "auto.leader.rebalance.enable=false"}, extra...)...)
		if code != exitOK || strings.Contains(out, "#min.insync.replicas=2\n") != (want == 0) {
			t.Fatalf("status %d: %s%s", code, errs, out)
		}
		file, err := config.File(savedFile(t, out))
		ok(t, err)
		again, err := config.Resolve(file)
		ok(t, err)
		if got := again.Store.Topic.StatedMinISR(); got != want {
			t.Errorf("the file states a minimum of %d, want %d", got, want)
		}
		if again.Get("default.replication.factor") != "2" || again.Get("auto.leader.rebalance.enable") != "false" {
			t.Errorf("settings of the cluster are missing: %s", out)
		}
	}
}

func TestPrintedConfigStatesNothingThatIsWorkedOut(t *testing.T) {
	for flags, lines := range map[string][]string{
		"":                            {"\n#min.insync.replicas=1\n", "no effect\nunclean.leader"},
		"--set min.insync.replicas=2": {"counts as 1", "a start would stop"},
		"--cluster 127.0.0.1":         {"\n#min.insync.replicas=1\n", "\n#default.replication.factor=1\n"},
		"--cluster 127.0.0.1,127.0.0.2,127.0.0.3": {"\n#node.id=\n", "\n#default.replication.factor=3\n",
			"\n#replica.lag.time.max.ms=10000\n", "# default\nunclean.leader"},
	} {
		_, out, errs := command("", append([]string{"serve", "--data", t.TempDir(), "--print-config"},
			strings.Fields(flags)...)...)
		for _, want := range lines {
			if !strings.Contains(out+errs, want) {
				t.Errorf("%q: no %q; standard error: %s", flags, want, errs)
			}
		}
	}
}
