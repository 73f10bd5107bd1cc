package store

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/base/retention"
	"sekali/internal/feature"
	"sekali/internal/protect"
	"sekali/internal/vfs"
	"sekali/meta"
)

// keeper is a state of the defaults in which a topic keeps its records by a narrow margin.
type keeper struct {
	defaults   string
	tombstones bool
}

var keepers = []keeper{
	{defaults: "log.retention.ms=30d"},
	{defaults: "log.cleanup.policy=compact log.cleaner.min.cleanable.ratio=1"},
	{defaults: "log.cleanup.policy=compact log.cleaner.min.compaction.lag.ms=30d"},
	{defaults: "log.cleanup.policy=compact log.cleaner.delete.retention.ms=30d", tombstones: true},
}

func pairsOf(text string) map[string]string {
	set := map[string]string{}
	for _, word := range strings.Fields(text) {
		name, value, _ := strings.Cut(word, "=")
		set[name] = value
	}
	return set
}

func withDefaults(t *testing.T, text string) func(*Config) {
	defaults, err := ParseServer(pairsOf(text))
	ok(t, err)
	return func(c *Config) { c.Topic = defaults }
}

// setDefaults does what a broker does, and reports whether the defaults are valid.
func (n *node) setDefaults(t *testing.T, text string) bool {
	defaults, err := ParseServer(pairsOf(text))
	if err == nil {
		n.s.SetDefaults(defaults)
		ok(t, n.s.RecordFloors(t.Context()))
	}
	return err == nil
}

func (n *node) config(topic string) TopicConfig { return n.s.Catalog().ByName[topic].Config }

// alter sets the settings of a topic that are given as NAME=VALUE, and unsets others.
func (n *node) alter(topic, text string, unset ...string) error {
	return n.s.Update(n.s.Catalog().ByName[topic].ID, func(own map[string]string) (map[string]string, error) {
		maps.Copy(own, pairsOf(text))
		maps.DeleteFunc(own, func(name, _ string) bool { return slices.Contains(unset, name) })
		return own, nil
	})
}

// extremes returns the values of a setting that are most likely to change what a topic keeps.
func extremes(r *rule) []string {
	switch r.typ {
	case TypeBool:
		return []string{"true", "false"}
	case TypeInt, TypeLong, TypeDouble:
		return []string{strconv.FormatInt(max(r.min, 0), 10), strconv.FormatInt(r.max, 10)}
	}

	_, choices, _ := strings.Cut(r.valid("?"), "one of ")
	return append(strings.Split(choices, ", "), strings.ReplaceAll(choices, " ", ""))
}

// loses writes to a protected topic and its twin, makes a change, lets days pass, and reports which have lost records.
func (k keeper) loses(t *testing.T, first string, change func(*node)) (protected, twin bool) {
	const records = 4

	n := mustStart(t, vfs.NewMem(), withDefaults(t, first))
	defer mustClose(t, n)
	n.create(t, "protected", 1, pairsOf("internal.segment.bytes=100 sekali.protected=true"))
	n.create(t, "twin", 1, pairsOf("internal.segment.bytes=100"))
	n.setDefaults(t, k.defaults)

	for i := range 2 * records {
		record := batch.Record{Key: []byte("k"), Value: []byte("v")}
		if k.tombstones {
			record = batch.Record{Key: fmt.Append(nil, i)}
		}

		b := batch.Builder{BaseTime: 1_700_000_000_000}
		b.Add(record)
		_, err := putDurable(log(t, n, []string{"protected", "twin"}[i%2], 0), b.Done(0, -1, -1, -1))
		ok(t, err)
	}

	change(n)
	for range 3 {
		n.clk.Advance(48 * time.Hour)
		n.tick(2)
		n.s.CleanDirtiest()
		n.s.CleanDirtiest()
	}

	lost := func(topic string) bool { return len(readAll(log(t, n, topic, 0))) != records }
	return lost("protected"), lost("twin")
}

// Every setting of the table is tried, on the topic and as a default, so one that lacks a guard fails here.
func TestNoSettingCostsAProtectedTopicRecords(t *testing.T) {
	var harmful []string
	try := func(k keeper, r *rule, value string) {
		asDefault := k.defaults
		if len(r.server) > 0 {
			asDefault += " " + r.server[0].name + "=" + value
		}
		change := func(n *node) {
			_, _ = n.alter("protected", r.name+"="+value), n.alter("twin", r.name+"="+value) // either may be rejected
			n.setDefaults(t, asDefault)
		}

		protected, twin := k.loses(t, k.defaults, change)
		if protected {
			t.Errorf("under %s, the protected topic loses records by %s=%s", k.defaults, r.name, value)
		}
		if !twin {
			return
		}
		harmful = append(harmful, r.name)

		// The topic is protected under the harmful default, follows the one that keeps more, and does not follow back.
		if protected, _ = k.loses(t, asDefault, change); protected {
			t.Errorf("the topic that was protected under %s loses records", asDefault)
		}
	}

	for i := range table {
		for _, value := range slices.Compact(extremes(&table[i])) {
			for _, k := range keepers {
				try(k, &table[i], value)
			}
		}
	}

	same(t, "the settings that cost the twin records", slices.Compact(harmful), "cleanup.policy", "delete.retention.ms",
		"max.compaction.lag.ms", "min.cleanable.dirty.ratio", "min.compaction.lag.ms", "retention.bytes", "retention.ms")
}

func TestNoSettingCostsAProtectedTopicMessageIDs(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), nil)
	defer mustClose(t, n)
	n.create(t, "t", 1, pairsOf("sekali.protected=true sekali.dedup.window.ms=1h sekali.dedup.max.ids=9"))
	was := n.config("t").IDs

	for i := range table {
		if table[i].name == protect.Setting {
			continue
		}

		for _, value := range extremes(&table[i]) {
			_ = n.alter("t", table[i].name+"="+value) // it may be rejected
			ids := n.config("t").IDs
			fewer := ids.WindowMs < was.WindowMs || ids.MaxIDs < was.MaxIDs || ids.Forget || ids.DropConflicts
			if fewer || ids.Header != was.Header || ids.PerPartition != was.PerPartition {
				t.Fatalf("by %s=%s the ids go from %+v to %+v", table[i].name, value, was, ids)
			}
			was = ids
		}
	}
}

func TestFloorsOutlastARestart(t *testing.T) {
	fs := vfs.NewMem()
	n := mustStart(t, fs, withDefaults(t, "log.retention.ms=45000"))
	n.create(t, "t", 1, pairsOf("sekali.protected=true"))
	n.create(t, "chosen", 1, pairsOf("sekali.protected=true retention.ms=45000"))

	for _, ms := range []string{"-1", "1000"} {
		mustClose(t, n)
		n = mustStart(t, fs, withDefaults(t, "log.retention.ms="+ms))
		same(t, "retention", []int64{n.config("t").RetainMs, n.config("chosen").RetainMs}, -1, 45000)
		ok(t, n.s.RecordFloors(t.Context()))
	}
	defer mustClose(t, n)

	same(t, "own settings", slices.Sorted(maps.Keys(n.config("t").Set)), protect.Setting)
	if _, rejected := errors.AsType[*InvalidConfigError](n.alter("t", "sekali.floor.retention.ms=1")); !rejected {
		t.Error("a client has set a floor")
	}
}

// copiedBy050 returns what 0.5.0 stores for a topic that is protected under the built-in defaults, but for some values.
func copiedBy050(values string) []byte {
	return encodeSet(pairsOf("sekali.protected=true retention.bytes=-1 cleanup.policy=delete min.compaction.lag.ms=0 " +
		"delete.retention.ms=86400000 unclean.leader.election.enable=false " + values))
}

func TestCopiedDefaultsRiseWithoutANewFeature(t *testing.T) {
	fs := vfs.NewMem()
	n := mustStart(t, fs, nil)
	ops := []meta.Op{{Key: retention.PolicyKey, Value: []byte(`{"log.retention.ms":"45000"}`)}}
	for topic, values := range map[string]string{"copied": "retention.ms=45000", "builtin": "retention.ms=604800000",
		"unknown": "retention.ms=50000", "compact": "retention.ms=45000 cleanup.policy=compact"} {
		n.create(t, topic, 1, nil)
		ops = append(ops, meta.Op{Key: configPrefix + topic, Value: copiedBy050(values)})
	}
	ok(t, n.s.commit(nil, ops))

	for _, ms := range []string{"-1", "1000"} {
		mustClose(t, n)
		n = mustStart(t, fs, withDefaults(t, "log.retention.ms="+ms))
		got := []int64{n.config("copied").RetainMs, n.config("builtin").RetainMs, n.config("unknown").RetainMs}
		same(t, "retention", got, -1, -1, 50000)
		same(t, "cleanup", []string{n.config("compact").Value("cleanup.policy")}, "compact")
		same(t, "warnings", []bool{n.told(NoticeProtected) == 1}, ms == "-1")
		ok(t, n.s.RecordFloors(t.Context()))

		n.mu.Lock()
		told := fmt.Sprint(n.notices)
		n.mu.Unlock()
		for _, text := range []string{
			"retention.ms was raised from 45000 to the default, -1", "retention.ms was raised from 604800000",
			"sekali topic alter builtin --set retention.ms=604800000;",
			"unknown --unset retention.ms; that rules out going back to 0.5.0",
		} {
			same(t, text, []bool{strings.Contains(told, text)}, ms == "-1")
		}
	}
	defer mustClose(t, n)

	ok(t, n.alter("copied", "max.message.bytes=1000"))
	if features, err := n.s.Features(); err != nil || slices.Contains(features, feature.Floors) {
		t.Errorf("0.5.0 could not open the directory any more: %v, %v", features, err)
	}

	// A copy that is unset becomes a floor.
	ok(t, n.alter("unknown", "", "retention.ms"))
	same(t, "over a shorter default", []int64{n.config("unknown").RetainMs}, 50000)
	n.setDefaults(t, "log.retention.ms=60000")
	same(t, "under a longer one", []int64{n.config("unknown").RetainMs}, 60000)
	if own := n.config("unknown").Set; own["retention.ms"] != "" {
		t.Errorf("the topic still has %v", own)
	}
}
