package main

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestNewTopicRisks(t *testing.T) {
	for _, c := range []struct {
		replicas     int16
		minISR, want string
	}{{1, "1", ""}, {3, "2", ""}, {3, "", ""}, {1, "2", "counts as 1"}, {2, "2", "all 2"}, {3, "5", "all 3"},
		{3, "1", "one copy"}} {
		got := strings.Join(newTopicRisks(kadm.CreateTopicResponse{ReplicationFactor: c.replicas,
			Configs: map[string]kadm.Config{minISRSetting: {Value: &c.minISR}}}), "")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestInitWarnsOfAMinimumOfOne(t *testing.T) {
	dir := t.TempDir()
	d := startDaemon(t, "--data", dir, "--listen", "127.0.0.1:0", "--admin", "none")
	command("", "topic", "create", "thin", "--set", "min.insync.replicas=1", "-b", d.addr)
	d.stop(t)
	code, _, errs := command("", "cluster", "init", "--data", dir, "--peer", "127.0.0.1", "--set", "min.insync.replicas=1")
	if code != exitOK || !strings.Contains(errs, "--set: min.insync.replicas=1") || !strings.Contains(errs, "topic thin") {
		t.Errorf("status %d: %s", code, errs)
	}
}
