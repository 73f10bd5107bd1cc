package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sekali/internal/cluster/status"
	"sekali/internal/feature"
	"sekali/internal/testkit/slow"
)

// clusterSamples has, for each sample of three nodes, its ports and the node to leave out.
var clusterSamples = map[string]struct {
	ports   samplePorts
	missing int
}{
	"format-2": {portsUpTo040, 1}, // only 2 and 3 are in sync, and without proofs either one waits for the other
	"a2ef75b":  {portsUpTo040, 3},
	"69d2d2b":  {portsUpTo040, 1},
	"8670882":  {portsUpTo040, 2},
	"1b3c7a8":  {portsOf050, 1},
	"60ee3ea":  {portsOf060, 3},
	"afa5241":  {portsOf070, 1},
	"2de70ac":  {portsOf080, 2},
}

// TestClusterSamplesWithANodeMissing: two nodes of each release's cluster serve the same records as all three, although
// the third is registered with its old release and has not been upgraded.
func TestClusterSamplesWithANodeMissing(t *testing.T) {
	slow.Sweep(t)
	samples, err := filepath.Glob("testdata/*-cluster.tar.gz")
	ok(t, err)

	for _, sample := range samples {
		name := strings.TrimSuffix(filepath.Base(sample), "-cluster.tar.gz")
		c, known := clusterSamples[name]
		if !known {
			t.Fatalf("clusterSamples lacks %s", name)
		}

		var whole, partial map[string][]string
		t.Run(name+" whole", func(t *testing.T) { whole = readSample(t, sample, c.ports, 0) })
		t.Run(fmt.Sprint(name, " without node ", c.missing), func(t *testing.T) {
			partial = readSample(t, sample, c.ports, c.missing)
			for _, topic := range slices.Sorted(maps.Keys(whole)) {
				if got, want := partial[topic], whole[topic]; !slices.Equal(got, want) {
					t.Errorf("%s has %.300q, but with all nodes %.300q", topic, got, want)
				}
			}
		})
	}
}

// readSample starts a cluster's sample, and returns the sorted records of each topic.
func readSample(t *testing.T, sample string, ports samplePorts, missing int) map[string][]string {
	home := t.TempDir()
	ok(t, unpack(sample, home))

	// The samples are from another boot of the machine, after which two nodes wait for the third for a while.
	settings := slices.Concat(releaseSettings, []string{"sekali.cluster.trust.flushes=always", tierURL(home),
		"remote.log.storage.system.enable=true", "sekali.tier.backup.interval.ms=-1"})
	c := ports.startWithout(t, missing, home, 3, "", settings...)
	c.awaitLeaders()
	x := c.tools()

	topics, err := c.admin.ListTopics(t.Context())
	ok(t, err)
	records := map[string][]string{}
	for _, topic := range topics.Names() {
		all := x.must("consume", topic, "-e", "--json", "--isolation", "read_uncommitted")
		records[topic] = slices.Sorted(strings.Lines(all))
	}
	if got := len(records["orders"]); got != 40 {
		t.Errorf("orders has %d records, want 40", got)
	}

	offsets, err := c.admin.FetchOffsets(t.Context(), "readers")
	if at, _ := offsets.Lookup("orders", 0); err != nil || at.At != 20 {
		t.Errorf("the group is at %+v, %v", at, err)
	}
	return records
}

// awaitLeaders waits until every partition has a leader that runs, and wants a level that keeps old releases out.
func (c *sampleCluster) awaitLeaders() {
	var s status.Status
	until(c.t, func() error {
		_, out, errs := c.tools().run("cluster", "status", "--json")
		s = status.Status{}
		unfenced := func(n status.Node) bool { return n.State == status.Unreachable }
		if json.Unmarshal([]byte(out), &s) != nil || s.Partitions.Offline > 0 || slices.ContainsFunc(s.Nodes, unfenced) {
			return fmt.Errorf("not all partitions are served: %s%s", out, errs)
		}
		return nil
	})

	if s.Level < feature.Oldest {
		c.t.Errorf("the cluster has level %d", s.Level)
	}
}
