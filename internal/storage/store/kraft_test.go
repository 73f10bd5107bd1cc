package store

import (
	"errors"
	"maps"
	"strings"
	"testing"

	kt "sekali/internal/kraft/krafttest"
	"sekali/internal/vfs"
)

// TestAdoptedInParts: a broker with several log.dirs spreads the partitions of a topic over them. One of them alone is
// refused, with the names of what is missing, and is left as it was: what is not there would be served as empty.
func TestAdoptedInParts(t *testing.T) {
	orders, other := TopicID{15: 7}, TopicID{15: 8}
	topics := [][]byte{kt.Record(2, kt.Text("orders"), orders[:]), kt.Record(2, kt.Text("other"), other[:])}
	for name, c := range map[string]struct {
		metadata [][]byte // none: it lies elsewhere
		gone     string   // directory
		want     string   // missing, or "" for a start
	}{
		"all here":                   {[][]byte{kt.Partition(orders, 0, 0)}, "", ""},
		"the last partition":         {[][]byte{kt.Partition(orders, 2, 3, 0)}, "", " orders-2;"},
		"a whole topic":              {[][]byte{kt.Partition(other, 0, 0)}, "", " other-0;"},
		"on other nodes":             {[][]byte{kt.Partition(orders, 0, 4), kt.Partition(other, 0, 5)}, "orders-0", ""},
		"moved to another node":      {[][]byte{kt.Partition(other, 0, 0), kt.Moved(other, 0, 5)}, "", ""},
		"moved to this node":         {[][]byte{kt.Partition(other, 0, 5), kt.Moved(other, 0, 0)}, "", " other-0;"},
		"deleted in Kafka":           {[][]byte{kt.Partition(other, 0, 0), kt.Record(9, other[:])}, "", ""},
		"a gap, and nothing to ask":  {nil, "orders-0", " orders-0;"},
		"no gap, and nothing to ask": {nil, "", ""},
	} {
		m := kafkaDirectory(t, false)
		if c.metadata != nil {
			kt.Log(t, m, dataDir, "00000000000000000000.log", 0, append(topics, c.metadata...)...)
		}
		if c.gone != "" {
			if err := errors.Join(m.Rename(dataDir+"/"+c.gone, "/"+c.gone), m.Remove(dataDir+"/"+RecoveryFile)); err != nil {
				t.Fatal(err)
			}
		}
		n, err := start(m, func(c *Config) { c.ImportIncomplete = name == "on other nodes" })
		if err == nil {
			mustClose(t, n)
		}
		if c.want == "" {
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
			continue
		}
		if !errors.Is(err, ErrMissing) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
			continue
		}
		part := dataDir + "/" + strings.Trim(c.want, " ;")
		if there, err := vfs.Exists(m, part); there || err != nil {
			t.Errorf("%s: %s was made, %v", name, part, err)
		}
		if err := m.MkdirAll(part, 0o755); err != nil {
			t.Fatal(err)
		}
		n = mustStart(t, m, nil) // empty directories say that it is meant
		mustClose(t, n)
	}
}

// TestAdoptedSettings: a topic keeps the settings it had in Kafka. With those of the defaults, records that were to be
// kept for ever, or as long as their key has no newer one, would be gone with the next look at the retention.
func TestAdoptedSettings(t *testing.T) {
	m := kafkaDirectory(t, false)
	id := ordersID(t, m)
	kt.Log(t, m, dataDir, "00000000000000000000-0000000000.checkpoint", 0, kt.Set("orders", "retention.ms", "5"))
	kt.Log(t, m, dataDir, "00000000000000000100-0000000002.checkpoint", 0, kt.Record(2, kt.Text("orders"), id[:]),
		kt.Set("orders", "segment.bytes", "2000000"), kt.Set("orders", "retention.bytes", "70"),
		kt.Record(12, kt.Text("metadata.version"), []byte{0, 33}))
	kt.Log(t, m, dataDir, "00000000000000000090.log", 90, kt.Set("orders", "max.message.bytes", "1"), // in the snapshot
		kt.Set("orders", "max.message.bytes", "2"))
	kt.Log(t, m, dataDir, "00000000000000000100.log", 100, kt.Set("orders", "retention.ms", "-1"),
		kt.Record(4, []byte{2}, kt.Text("orders"), kt.Text("retention.bytes"), []byte{0}),
		kt.Record(4, []byte{4}, kt.Text("orders"), kt.Text("log.retention.ms"), kt.Text("9")), // of a broker
		kt.Set("orders", "cleanup.policy", "compact"), kt.Set("orders", "of.kafka.alone", "x"),
		kt.Set("orders", "min.insync.replicas", "2"))
	n := mustStart(t, m, nil)
	want := map[string]string{"segment.bytes": "2000000", "retention.ms": "-1", "cleanup.policy": "compact",
		"min.insync.replicas": "2"}
	c := n.s.Catalog().ByName["orders"].Config
	if !maps.Equal(c.Set, want) || !c.Compact || c.Delete || c.RetainMs >= 0 {
		t.Errorf("settings %v, want %v", c.Set, want)
	}
	mustClose(t, n)
}

// TestAdoptedWithoutMetadata: the topics that Kafka has compacted are compacted here.
func TestAdoptedWithoutMetadata(t *testing.T) {
	m := kafkaDirectory(t, false)
	if err := WriteOffsets(m, dataDir, CleanerFile, Offsets{{"orders", 1}: 1}); err != nil {
		t.Fatal(err)
	}
	n := mustStart(t, m, nil)
	if c := n.s.Catalog().ByName["orders"].Config; !c.Compact || c.Delete {
		t.Errorf("settings %v", c.Set)
	}
	mustClose(t, n)
}
