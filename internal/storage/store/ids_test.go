package store

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/feature"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
)

// idSet makes settings of message ids from pairs of a short name and a value.
func idSet(pairs ...string) map[string]string {
	set := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		set[IDSettingPrefix+pairs[i]] = pairs[i+1]
	}
	return set
}

func appendID(l *plog.Log, id string) (plog.AppendOut, error) {
	b := batch.Builder{BaseTime: 1_700_000_000_000}
	b.Add(batch.Record{Headers: []batch.Header{{Key: "message-id", Value: []byte(id)}}})
	v := b.Done(0, -1, -1, -1)
	out, err := l.Append(plog.AppendIn{Batch: v, Checked: batch.Checked{MaxTime: v.MaxTime()}})
	if err != nil {
		return out, err
	}
	durable := make(chan error, 1)
	l.AfterDurable(out.Until, &plog.Waiter{Fn: func(err error) { durable <- err }})
	return out, <-durable
}

func rejectsSetting(t *testing.T, err error, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !errors.As(err, new(*InvalidConfigError)) || !strings.Contains(err.Error(), text) {
			t.Errorf("%v, want a rejected setting and %q", err, text)
		}
	}
}

func TestSettingsOfMessageIDs(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), func(c *Config) { c.IDBytesMax = 48 * 1000 }) // no topic reserves any of it
	defer mustClose(t, n)
	create := func(partitions int32, pairs ...string) error {
		return n.s.Validate(NewTopic{Name: "new", Partitions: partitions, Config: TopicConfig{Set: idSet(pairs...)}})
	}
	rejectsSetting(t, create(1, "window.ms", "999"), "at least 1000")
	rejectsSetting(t, create(1, "window.ms", "3651d"), "315360000000")
	rejectsSetting(t, create(1, "header", ""), "1 to 256")
	rejectsSetting(t, create(1, "header", "sekali-request"), "reserved")
	rejectsSetting(t, create(65, "window.ms", "1h", "max.ids", "1"), "at most 64")
	ok(t, create(65, "window.ms", "1h", "max.ids", "1", "scope", "partition"))

	wide := n.create(t, "wide", 2, idSet("window.ms", "1h", "max.ids", "300"))
	n.create(t, "narrow", 1, idSet("window.ms", "1h", "max.ids", "100", "scope", "partition"))
	ok(t, create(64, "window.ms", "3650d", "max.ids", "100000000"))
	ok(t, n.s.AddPartitions("wide", 4))
	for name, total := range map[string]int32{"wide": 65, "narrow": 2} {
		if err := n.s.AddPartitions(name, total); !errors.Is(err, ErrPartitions) {
			t.Errorf("%s with %d partitions: %v", name, total, err)
		}
	}
	n.clk.Advance(time.Hour) // since partitions were added
	for name, value := range map[string]string{"header": "id", "scope": "partition"} {
		ok(t, n.s.Alter(wide.ID, idSet("window.ms", "1h", "max.ids", "300", name, value)))
	}
	ok(t, n.s.Alter(wide.ID, nil))
	ok(t, n.s.Alter(wide.ID, idSet("window.ms", "1h", "max.ids", "450", "header", "id")))
}

func TestIDsCountInAllPartitionsThatATopicHas(t *testing.T) {
	fs := vfs.NewMem()
	n := mustStart(t, fs, nil)
	id := n.create(t, "t", 1, nil).ID
	stores := func(partition int32, text string, want bool) {
		t.Helper()
		out, err := appendID(n.s.Catalog().ByID[id].Partitions[partition], text)
		if err != nil || want != (out.Drops == nil) {
			t.Fatalf("%s in partition %d: %+v, %v", text, partition, out, err)
		}
	}
	stores(0, "a", true)
	if names, err := Features(fs, dataDir); names != nil || err != nil {
		t.Errorf("features before the first window: %q, %v", names, err)
	}
	ok(t, n.s.Alter(id, idSet("window.ms", "1h")))
	ok(t, n.s.AddPartitions("t", 2))
	stores(1, "a", false)
	ok(t, n.s.Alter(id, nil))
	ok(t, n.s.AddPartitions("t", 3))
	stores(2, "b", true)
	ok(t, n.s.Alter(id, idSet("window.ms", "1h")))
	stores(0, "b", false)
	mustClose(t, n)

	n = mustStart(t, fs, nil)
	defer mustClose(t, n)
	stores(1, "b", false)
	ok(t, n.s.Alter(id, nil))
	names, err := Features(fs, dataDir)
	ok(t, err)
	same(t, "features", names, feature.MessageIDs)
	state, _, err := n.m.Snapshot(context.Background())
	ok(t, err)
	if topics, _, err := ReadCatalog(state); err != nil || !topics[0].HadIDs || topics[0].Partitions != 3 {
		t.Errorf("%+v, %v", topics, err)
	}
}

func TestOnlyWhatAnEarlierReleaseWouldForgetListsIDRuns(t *testing.T) {
	listed := func(fs vfs.FS) bool {
		names, err := Features(fs, dataDir)
		ok(t, err)
		return slices.Contains(names, feature.IDRuns)
	}

	fs := vfs.NewMem()
	n := mustStart(t, fs, nil)
	id := n.create(t, "t", 1, idSet("window.ms", "30d")).ID
	same(t, "with 30 days", []bool{listed(fs)}, false)
	ok(t, n.s.Alter(id, idSet("window.ms", "31d")))
	same(t, "with 31 days", []bool{listed(fs)}, true)
	mustClose(t, n)

	fs = vfs.NewMem()
	n = mustStart(t, fs, func(c *Config) { c.IDSizes = idmap.Sizes{DefaultMax: 3} })
	defer mustClose(t, n)
	l := n.create(t, "t", 1, idSet("window.ms", "1h")).Partitions[0]
	for i := range 4 {
		_, err := appendID(l, strconv.Itoa(i))
		ok(t, err)
		same(t, "beyond the earlier limit", []bool{listed(fs)}, i == 3)
	}
}

func TestAProtectedTopicKeepsItsLimitOfIDs(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), nil)
	defer mustClose(t, n)
	const limit, common = "sekali.dedup.max.ids", "sekali.protected=true sekali.dedup.window.ms=1h "

	for i, c := range []struct {
		has, gets string
		allowed   bool
	}{
		{"", limit + "=100000000", false},
		{limit + "=9", "", true},
		{"sekali.dedup.when.full=forget", "sekali.dedup.when.full=forget " + limit + "=500001", true},
		{"sekali.dedup.when.full=forget " + limit + "=500001", "sekali.dedup.when.full=forget", false},
	} {
		topic := n.create(t, "t"+strconv.Itoa(i), 1, pairsOf(common+c.has))
		if err := n.s.Alter(topic.ID, pairsOf(common+c.gets)); (err == nil) != c.allowed {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestRunsCountAsOpenFiles(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), func(c *Config) { c.FilesMax, c.IDSizes = 2000, idmap.Sizes{FirstRun: 2} })
	defer mustClose(t, n)
	l := n.create(t, "t", 1, idSet("window.ms", "1h")).Partitions[0]
	before := n.s.ConnsMax()
	for i := range 3 {
		_, err := appendID(l, strconv.Itoa(i))
		ok(t, err)
	}

	n.run(time.Minute)
	same(t, "runs, and connections that they cost", []int{int(l.IDState().Runs), before - n.s.ConnsMax()}, 1, 1)
}

func TestTheScopePartitionCannotReachBackBeforeAddedPartitions(t *testing.T) {
	disk := vfs.NewMem()
	n := mustStart(t, disk, nil)
	id := n.create(t, "t", 1, idSet("window.ms", "1m")).ID
	ok(t, n.s.AddPartitions("t", 2))
	mustClose(t, n)

	n = mustStart(t, disk, nil)
	defer mustClose(t, n)
	narrow := func(window string) error { return n.s.Alter(id, idSet("window.ms", window, "scope", "partition")) }
	rejectsSetting(t, narrow("1m"), "partitions were added", "for another 1m")

	n.clk.Advance(time.Minute)
	rejectsSetting(t, narrow("1h"), "for another 59m")
	ok(t, narrow("1m"))
}

// The broker asks for consent to both, so the store must let them pass.
func TestANewOrLongerWindowPassesAfterAddedPartitions(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), nil)
	defer mustClose(t, n)
	id := n.create(t, "t", 1, idSet("window.ms", "1m")).ID
	ok(t, n.s.AddPartitions("t", 2))

	ok(t, n.s.Alter(id, nil))
	ok(t, n.s.Alter(id, idSet("window.ms", "1m", "scope", "partition")))

	n.clk.Advance(time.Minute)
	ok(t, n.s.Alter(id, idSet("window.ms", "1h", "scope", "partition")))
}
