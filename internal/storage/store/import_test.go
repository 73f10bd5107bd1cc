package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"sekali/internal/base/retention"
	"sekali/internal/kraft"
	kt "sekali/internal/kraft/krafttest"
	"sekali/internal/vfs"
	"sekali/meta"
)

const firstLog = "00000000000000000000.log"

func ordersID(t *testing.T, m vfs.FS) TopicID {
	t.Helper()
	id, err := ReadPartitionID(m, dataDir+"/orders-0")
	ok(t, err)
	return id
}

// oldKafka is a directory of Kafka's node 0. Its topic orders has 20 records of one key, in many segments. The metadata
// names the topic and then has these records; with nil there is none.
func oldKafka(t *testing.T, records [][]byte) *vfs.Mem {
	t.Helper()
	m := vfs.NewMem()
	n := mustStart(t, m, nil)
	l := compactedTopic(t, n, "orders", nil)
	for i := range 20 {
		putKey(t, l, int32(i), "key", fmt.Sprint(i))
	}
	mustClose(t, n)
	dateSegments(t, m, "orders-0", stampedAt)
	ok(t, m.Remove(dataDir+"/"+retention.ClockFile))
	id := ordersID(t, m)
	if records != nil {
		kt.Log(t, m, dataDir, firstLog, 0, append([][]byte{kt.Record(2, kt.Text("orders"), id[:])}, records...)...)
	}
	if err := errors.Join(m.Remove(dataDir+"/"+FormatFile), m.Remove(dataDir+"/"+meta.LogName),
		vfs.WriteFileAtomic(m, dataDir, PropertiesFile, []byte("version=1\ncluster.id=Some-Kafka_Cluster-Id0\nnode.id=0\n")),
		m.SyncAll("/")); err != nil {
		t.Fatal(err)
	}
	return m
}

// monthLater starts with the records 30 days old, and with these server settings.
func monthLater(t *testing.T, static map[string]string) func(*Config) {
	t.Helper()
	d, err := ParseServer(static)
	ok(t, err)
	return func(c *Config) {
		c.Topic = d
		c.Clock.(interface{ SetWall(int64) }).SetWall(1_700_000_000_000 + 30*dayMs)
	}
}

// remaining lets retention and compaction run, and counts the records of orders.
func remaining(t *testing.T, n *node) int {
	t.Helper()
	n.tick(8)
	n.s.cleanRound(false)
	return len(readAll(log(t, n, "orders", 0)))
}

func (n *node) said(kind NoticeKind, text string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, x := range n.notices {
		if x.Kind == kind && strings.Contains(x.Text, text) {
			return true
		}
	}
	return false
}

// An import deletes only what Kafka is known to have deleted too, at the first start and at later ones.
func TestImportKeepsWhatKafkaKept(t *testing.T) {
	stock := map[string]string{"log.retention.hours": "168"}
	own := func(name, value string) []byte { return kt.Set("orders", name, value) }
	compact, other := own("cleanup.policy", "compact"), TopicID{9}
	const ms, year = "log.retention.ms", "31536000000"
	for name, c := range map[string]struct {
		metadata [][]byte
		static   map[string]string
		cleaned  bool // Kafka's cleaner has worked on the topic
		kept     bool
		notice   NoticeKind
		text     string
	}{
		"default for all brokers": {[][]byte{kt.Broker("", ms, "-1")}, stock, false, true, NoticeImported, ms + "=-1"},
		"any negative default":    {[][]byte{kt.Broker("", ms, "-7")}, stock, false, true, NoticeImported, ms},
		"node before all": {[][]byte{kt.Broker("0", ms, year), kt.Broker("", ms, "1")}, stock, false, true,
			NoticeImported, "for broker 0"},
		"node before all, deleting": {[][]byte{kt.Broker("0", ms, "1"), kt.Broker("", ms, "-1")}, nil, false, false, 0, ""},
		"another node's":            {[][]byte{kt.Broker("1", ms, "-1")}, stock, false, false, 0, ""},
		"topic before node": {[][]byte{kt.Broker("0", ms, "1"), own("retention.ms", "-1")}, stock, false, true,
			0, ""},
		"default size": {[][]byte{kt.Broker("", "log.retention.bytes", "-1")},
			map[string]string{ms: "-1", "log.retention.bytes": "1"}, false, true, 0, ""},
		"default policy and lag": {[][]byte{kt.Broker("", "log.cleanup.policy", "compact"),
			kt.Broker("", "log.cleaner.min.compaction.lag.ms", year)}, stock, true, true, 0, ""},
		"default in hours": {[][]byte{kt.Broker("", "log.retention.hours", "9000")}, stock, false, true, NoticeKept, ms},
		"unusable default": {[][]byte{kt.Broker("0", "log.cleanup.policy", "new"), own("retention.ms", "1")}, stock, false,
			true, NoticeKept, "log.cleanup.policy"},
		"unusable value":  {[][]byte{own("cleanup.policy", "archive")}, stock, false, true, NoticeKept, "cannot be used"},
		"unknown setting": {[][]byte{own("vendor.retention.days", "90")}, stock, false, true, NoticeKept, "cannot be used"},
		"lag against the default": {[][]byte{compact, own("min.compaction.lag.ms", year)},
			map[string]string{ms: "1", "log.cleaner.max.compaction.lag.ms": "5"}, false, true, 0, ""},
		"tiered": {[][]byte{own("remote.storage.enable", "true"), own("local.retention.ms", "1"), own("retention.ms", year)},
			stock, false, true, NoticeNotImported, "tiered storage"},

		"no server.properties":           {[][]byte{}, nil, false, true, NoticeKept, "1 imported topics (orders)"},
		"no server.properties, compact":  {[][]byte{compact}, nil, true, true, NoticeKept, "1 imported topics (orders)"},
		"no server.properties, own time": {[][]byte{own("retention.ms", "1")}, nil, false, false, 0, ""},
		"no server.properties, own lags": {[][]byte{compact, own("min.compaction.lag.ms", "0"),
			own("delete.retention.ms", "0")}, nil, true, false, 0, ""},
		"server.properties":          {[][]byte{}, stock, false, false, 0, ""},
		"server.properties, compact": {[][]byte{compact}, stock, true, false, 0, ""},
		"compacted by an unknown default": {[][]byte{own("retention.ms", "1")}, stock, true, true, NoticeKept,
			"Kafka has compacted"},

		"no metadata":            {nil, stock, false, true, NoticeNotImported, "ACLs and SCRAM users"},
		"no metadata, compacted": {nil, stock, true, true, NoticeKept, "cleanup.policy=compact"},
		"metadata of an earlier topic": {[][]byte{kt.Record(9, other[:]), own("retention.ms", "1")}, stock, false, true,
			NoticeKept, "not in this directory"},
	} {
		t.Run(name, func(t *testing.T) {
			m := oldKafka(t, c.metadata)
			if name == "metadata of an earlier topic" {
				kt.Log(t, m, dataDir, firstLog, 0, kt.Record(2, kt.Text("orders"), other[:]), c.metadata[1])
			}
			if c.cleaned {
				ok(t, WriteOffsets(m, dataDir, CleanerFile, Offsets{{"orders", 0}: 0}))
			}
			for life := range 2 {
				n := mustStart(t, m, monthLater(t, c.static))
				if got := remaining(t, n); (got == 20) != c.kept {
					t.Errorf("start %d: %d of 20 records remain", life, got)
				}
				if life == 0 && c.text != "" && !n.said(c.notice, c.text) {
					t.Errorf("no notice with %q: %+v", c.text, n.notices)
				}
				mustClose(t, n)
			}
		})
	}
}

// The hold on imported topics sets nothing on them, and ends with a retention time.
func TestHoldEnds(t *testing.T) {
	m := oldKafka(t, [][]byte{})
	n := mustStart(t, m, monthLater(t, nil))
	held := n.s.Catalog().ByName["orders"].Config
	if held.Value("retention.ms") != "-1" || len(held.Set) != 0 || !n.s.AwaitsKafkaSettings() {
		t.Errorf("imported: %+v", held.Config)
	}
	mustClose(t, n)
	n = mustStart(t, m, monthLater(t, map[string]string{"log.retention.minutes": "60"}))
	defer mustClose(t, n)
	if got := remaining(t, n); got != 0 || n.told(NoticeKept) != 0 || n.s.AwaitsKafkaSettings() {
		t.Errorf("%d records remain: %+v", got, n.notices)
	}
}

// Wherever an import is cut short, the next start has the settings of topic and broker.
func TestImportCutShort(t *testing.T) {
	stock := monthLater(t, map[string]string{"log.retention.hours": "168"})
	records := [][]byte{kt.Broker("", "log.retention.ms", "-1"), kt.Set("orders", "segment.ms", "77777")}
	for step, whole := 1, false; !whole; step += 3 {
		m := oldKafka(t, records)
		n, err := start(vfs.Inject(m, vfs.Rule{Nth: step, Times: -1, Err: errDead}), stock)
		if whole = err == nil; n.s != nil {
			_ = n.close()
		}
		n = mustStart(t, m.Crash(vfs.CrashPlan{Seed: uint64(step), KeepUnsynced: 50}), stock)
		if c := n.s.Catalog().ByName["orders"].Config; c.SegmentMs != 77777 || remaining(t, n) != 20 {
			t.Fatalf("cut at operation %d: %+v", step, c.Config)
		}
		mustClose(t, n)
	}
}

// After a repair the directory is scanned as at an import. Kafka's old metadata must not undo what was set since.
func TestRepairImportsNothingAgain(t *testing.T) {
	m := oldKafka(t, [][]byte{kt.Broker("", "log.retention.ms", "1"), kt.Set("orders", "retention.ms", "1")})
	mustClose(t, mustStart(t, m, nil))
	md, closer, err := meta.Open(dataDir, m, nil)
	ok(t, err)
	keep := map[string]string{"retention.ms": "-1"}
	_, err = md.Txn(context.Background(), nil, []meta.Op{{Key: topicPrefix + "orders"}, {Key: serverPrefix},
		{Key: adoptedKey}, {Key: configPrefix + "orders", Value: encodeSet(keep)}})
	ok(t, errors.Join(err, closer.Close(), m.Remove(dataDir+"/"+FormatFile)))
	n := mustStart(t, m, nil)
	defer mustClose(t, n)
	if set := n.s.Catalog().ByName["orders"].Config.Set; !maps.Equal(set, keep) || len(n.s.BrokerConfig("")) != 0 {
		t.Errorf("topic %v, brokers %v", set, n.s.BrokerConfig(""))
	}
}

// With tiered storage the log start that Kafka has filed lies below the first local segment.
func TestImportTieredServesTheLocalRecords(t *testing.T) {
	m := oldKafka(t, [][]byte{kt.Set("orders", "remote.storage.enable", "true")})
	for _, suffix := range []string{"log", "index", "timeindex"} {
		ok(t, m.Remove(dataDir+"/orders-0/00000000000000000000."+suffix))
	}
	ok(t, WriteOffsets(m, dataDir, StartFile, Offsets{{"orders", 0}: 0}))
	for range 2 {
		n := mustStart(t, m, nil)
		l := log(t, n, "orders", 0)
		if got, start := readAll(l), l.Offsets().Start; start == 0 || int64(len(got)) != 20-start {
			t.Errorf("log start %d, records %v", start, got)
		}
		mustClose(t, n)
	}
}

// The logs are first opened with the producer expiry that Kafka had.
func TestImportProducerExpiry(t *testing.T) {
	const name = "producer.id.expiration.ms"
	n := mustStart(t, oldKafka(t, [][]byte{kt.Broker("0", name, "604800000"), kt.Broker("", name, "1")}), func(c *Config) {
		c.ProducerExpire, c.Import = time.Hour, func(*kraft.Metadata) error { return nil }
	})
	defer mustClose(t, n)
	if got := n.s.tuning.Load().producerExpire; got != 7*24*time.Hour {
		t.Errorf("producers expire after %v", got)
	}
}
