package broker

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sekali/internal/base/retention"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/vfs"
	"sekali/meta"
)

func TestAFullDiskNamesTheLargestTopicsWithoutARetention(t *testing.T) {
	t.Parallel()
	n := startNode(t, func(c *Config) {
		c.Store.FS = vfs.NewMem()
		keepingFree(c, 16<<20)
	})
	for topic, settings := range map[string]map[string]string{
		"small": nil, "by-age": {"retention.ms": "86400000"}, "by-size": {"retention.bytes": "1000000"},
	} {
		n.topic(topic, 1, settings)
		put(t, n.node.dial(), topic, 3, 10)
	}
	n.topic("empty", 1, nil)
	n.topic("t", 1, nil)
	fillTopic(t, n.node)

	found := n.core.Findings()
	i := slices.IndexFunc(found, func(f status.Finding) bool { return f.Kind == status.KindFull })
	named := regexp.MustCompile(`without a retention are t \([0-9.]+ MiB\), small \([0-9]+ B\)$`)
	if i < 0 || !named.MatchString(found[i].Help) {
		t.Errorf("findings: %+v", found)
	}

	var shown []string
	for series := range scrape(t, n.metrics) {
		if labels, ok := strings.CutPrefix(series, "sekali_disk_unlimited_topic_bytes"); ok {
			shown = append(shown, labels)
		}
	}
	slices.Sort(shown)
	if want := []string{`{topic="small"}`, `{topic="t"}`}; !slices.Equal(shown, want) {
		t.Errorf("the metric has %q, want %q", shown, want)
	}
}

// A node of 0.8.0 reports a finding, and so stops a rolling upgrade, if another node publishes or records a retention
// that differs from its built-in one. An upgraded node must not take those seven days for a setting, since that would
// also end the hold on the topics that were imported from Kafka.
func TestAnUpgradedNodeRecordsTheOldRetentionButDoesNotApplyIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const name = "log.retention.ms"
		c := startTrio(t, nil)
		c.create("t", 1, 1, 2, 3)
		stored := func(key string) (values map[string]string) {
			state, _ := c.node(1).store.State()
			if it, ok := state.Get(key); ok {
				if err := json.Unmarshal(it.Value, &values); err != nil {
					t.Fatal(err)
				}
			}
			return values
		}
		awaitRecorded := func(want string) {
			t.Helper()
			for _, n := range c.connected() {
				eventually(t, fmt.Sprint("the retention of node ", n.nodeID), func() bool {
					return len(retentionFindings(n)) == 0 && stored(retention.PolicyKey)[name] == want
				})
			}
		}
		awaitRecorded("-1")
		c.stop(3)

		var as080 []meta.Op
		for _, key := range []string{cluster.SettingsPrefix + "3", retention.PolicyKey} {
			values := stored(key)
			values[name] = retention.KafkaDefaultMs
			value, err := json.Marshal(values)
			if err != nil {
				t.Fatal(err)
			}
			as080 = append(as080, meta.Op{Key: key, Value: value})
		}
		eventually(t, "the entries of 0.8.0", func() bool {
			_, err := c.node(1).meta.Txn(t.Context(), nil, as080)
			return err == nil
		})
		awaitRecorded(retention.KafkaDefaultMs)
		if value, ok := stored(cluster.SettingsPrefix + "1")[name]; ok {
			t.Errorf("an upgraded node publishes %s=%s", name, value)
		}

		c.stop(2)
		c.start(2)
		awaitRecorded(retention.KafkaDefaultMs)
		for _, n := range c.connected() {
			if d := n.store.Defaults(); d.Value("retention.ms") != "-1" || d.Set[name] != "" {
				t.Errorf("node %d has the retention %s, and the settings %v", n.nodeID, d.Value("retention.ms"), d.Set)
			}
		}

		c.start(3)
		awaitRecorded("-1")
	})
}
