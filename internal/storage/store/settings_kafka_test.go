package store

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"sekali/internal/vfs"
)

// Every topic setting has Kafka's type and default, and accepts and rejects the values that Kafka's LogConfig does.
func TestTopicSettingsAsKafka(t *testing.T) {
	raw, err := os.ReadFile("testdata/kafka-topic-settings.tsv")
	ok(t, err)
	types := map[string]int8{"BOOLEAN": TypeBool, "STRING": TypeString, "INT": TypeInt, "LONG": TypeLong,
		"DOUBLE": TypeDouble, "LIST": TypeList}
	values := func(field string) []string {
		all := strings.Split(field, "|")
		return all[:len(all)-1]
	}
	seen := 0
	for line := range strings.Lines(string(raw)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		seen++
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		name, r := f[0], rules[f[0]]
		// The decompression limit is lower on purpose: Kafka's lets one small batch take seconds of CPU time.
		// Records stay unless somebody sets a retention, and are stored however far ahead they are dated.
		ownDefault := name == "max.decompressed.message.bytes" || name == "retention.ms" ||
			name == "message.timestamp.after.max.ms"
		if r == nil || r.typ != types[f[1]] || r.def != f[2] && !ownDefault {
			t.Errorf("%s is %+v, in Kafka %s with default %q", name, r, f[1], f[2])
			continue
		}
		for _, v := range values(f[3]) {
			c, err := ParseTopic(map[string]string{name: v}, TopicConfig{})
			if err != nil || c.Value(name) != v {
				t.Errorf("%s=%q, which Kafka accepts, is %q: %v", name, v, c.Value(name), err)
			}
		}
		for _, v := range values(f[4]) {
			// Stored lists may have '*' beside other elements.
			if _, err := ParseTopic(map[string]string{name: v}, TopicConfig{}); err == nil && !strings.HasPrefix(v, "*,") {
				t.Errorf("%s=%q, which Kafka rejects, is accepted", name, v)
			}
		}
	}
	if own := len(withIDRules([]rule{mirrorRule, protectRule})); seen != len(table)-own {
		t.Errorf("Kafka has %d topic settings, the table %d besides its own", seen, len(table)-own)
	}
}

// Values with units are stored as plain numbers, at creation and later.
func TestTopicSettingsWithUnits(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, nil)
	id := n.create(t, "t", 1, map[string]string{"retention.ms": "7d", "segment.bytes": "512MiB"}).ID
	if err := n.s.Update(id, func(set map[string]string) (map[string]string, error) {
		set["retention.bytes"] = "2GB"
		return set, nil
	}); err != nil {
		t.Fatal(err)
	}
	state, _, err := n.m.Snapshot(t.Context())
	ok(t, err)
	want := map[string]string{"retention.ms": "604800000", "segment.bytes": "536870912", "retention.bytes": "2000000000"}
	if topics, _, err := ReadCatalog(state); err != nil || !maps.Equal(topics[0].Set, want) {
		t.Errorf("stored %+v, %v", topics, err)
	}
	mustClose(t, n)
	for name, v := range map[string]string{"retention.ms": "7GiB", "segment.bytes": "2GiB", "min.insync.replicas": "1s"} {
		if _, err := ParseTopic(map[string]string{name: v}, TopicConfig{}); err == nil {
			t.Errorf("%s=%s is accepted", name, v)
		}
	}
	d, err := ParseServer(map[string]string{"log.retention.hours": "2d", "log.segment.bytes": "2MiB"})
	if err != nil || d.RetainMs != 2*dayMs || d.Set["log.retention.hours"] != "48" || d.SegmentBytes != 2<<20 {
		t.Errorf("defaults %+v, %v", d, err)
	}
	if d, err := ParseServer(map[string]string{"log.retention.ms": "-5"}); err != nil || d.RetainMs != -1 {
		t.Errorf("a negative default retention is %d, %v", d.RetainMs, err)
	}
}

// A setting without effect gives one warning when it is set, and none when it is written again.
func TestNoEffectWarnsOnce(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), nil)
	defer mustClose(t, n)
	n.create(t, "quiet", 1, map[string]string{"compression.type": "producer", "flush.ms": "5", "retention.ms": "5"})
	set := map[string]string{"compression.type": "lz4", "preallocate": "true"}
	ok(t, n.s.Alter(n.create(t, "t", 1, set).ID, set))
	if got := n.told(NoticeNoEffect); got != 1 {
		t.Errorf("%d warnings for one topic", got)
	}
	d, err := ParseServer(map[string]string{"compression.type": "zstd"})
	ok(t, err)
	n.s.SetDefaults(d)
	n.s.SetDefaults(d)
	if got := n.told(NoticeNoEffect); got != 2 {
		t.Errorf("%d warnings for one topic and the default", got)
	}
}

// A default that contradicts a topic's compaction lag does not take the topic's settings away.
func TestContradictingLagsKeepTheSettings(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, nil)
	n.create(t, "t", 1, map[string]string{"cleanup.policy": "compact", "min.compaction.lag.ms": "5000"})
	mustClose(t, n)
	d, err := ParseServer(map[string]string{"log.cleaner.max.compaction.lag.ms": "1000"})
	ok(t, err)
	n = mustStart(t, m, func(c *Config) { c.Topic = d })
	defer mustClose(t, n)
	n.s.SetDefaults(d)
	if c := n.s.Catalog().ByName["t"].Config; c.Delete || !c.Compact || c.CompactLagMinMs != 5000 {
		t.Errorf("%+v", c.Config)
	}
}

// The cleaner's round after a pause covers the segments that have rolled since the last housekeeping.
func TestCleanRoundCoversFreshSegments(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), nil)
	defer mustClose(t, n)
	l := compactedTopic(t, n, "t", nil)
	for i := range 40 {
		putKey(t, l, int32(i), "key", fmt.Sprint(i))
	}
	if !n.s.cleanRound(false) {
		t.Fatal("nothing was compacted")
	}
	if got := readAll(l); len(got) > 5 || got[len(got)-1] != "39" {
		t.Errorf("%v remain", got)
	}
}
