package broker

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/base/retention"
	"sekali/internal/broker/settings"
	"sekali/internal/clock"
	"sekali/internal/cluster/status"
	"sekali/internal/vfs"
	"sekali/meta"
)

// agingClock skips time that really passes: the time of day moves with the monotonic time.
type agingClock struct{ skippingClock }

func (c *agingClock) Wall() int64 {
	return c.Clock.Wall() + time.Duration(c.skipped.Load()).Milliseconds()
}

// fileWith applies the lines of a settings file.
func fileWith(t *testing.T, c *Config, lines ...string) {
	t.Helper()
	for _, line := range lines {
		name, value, _ := strings.Cut(line, "=")
		if err := c.Set(name, value); err != nil {
			t.Fatal(err)
		}
	}
}

func retentionFindings(n *node) []status.Finding {
	return slices.DeleteFunc(n.core.Findings(), func(f status.Finding) bool {
		return !strings.HasPrefix(f.Kind, "retention_")
	})
}

func logStartOn(n *node, topic string) int64 {
	return n.store.Catalog().ByName[topic].Partitions[0].Offsets().Start
}

func TestNothingExpiresUnlessARetentionIsSet(t *testing.T) {
	t.Parallel()
	clk := &agingClock{skippingClock{Clock: clock.Real()}}
	fs := vfs.NewMem()
	with := func(lines ...string) *adminNode {
		return startNodeOn(t, fs, func(c *Config) { c.Clock = clk; fileWith(t, c, lines...) })
	}
	n := with()
	n.topic("books", 1, nil)
	n.topic("witness", 1, map[string]string{"retention.ms": "604800000"})
	put(t, n.node.dial(), "books", 30, 10)
	put(t, n.node.dial(), "witness", 30, 10)
	recordedBy080 := []meta.Op{{Key: retention.PolicyKey, Value: []byte(`{"log.retention.ms":"604800000"}`)}}
	if _, err := n.meta.Txn(t.Context(), nil, recordedBy080); err != nil {
		t.Fatal(err)
	}
	n.stop()

	n = with()
	clk.skipped.Add(int64(30 * 24 * time.Hour))
	eventually(t, "retention", func() bool { return logStartOn(n.node, "witness") == 30 })
	put(t, n.node.dial(), "witness", 1, 10) // its expiry shows that every log has had a whole turn
	clk.skipped.Add(int64(30 * 24 * time.Hour))
	eventually(t, "retention", func() bool { return logStartOn(n.node, "witness") == 31 })
	if start := logStartOn(n.node, "books"); start != 0 {
		t.Fatalf("the log starts at %d", start)
	}
	if f := retentionFindings(n.node); len(f) != 0 {
		t.Errorf("findings: %+v", f)
	}
	wantSettingOn(n.node, brokerKind, "1", "log.retention.ms", "-1")
	wantSettingOn(n.node, brokerKind, "1", "log.retention.hours", "-1")
	wantSettingOn(n.node, topicKind, "books", "retention.ms", "-1")
	n.stop()

	n = with("log.retention.hours=168")
	eventually(t, "the chosen retention", func() bool {
		clk.skipped.Add(int64(24 * time.Hour))
		return logStartOn(n.node, "books") == 30
	})
}

func TestADefaultThatReturnsWaitsToBeAccepted(t *testing.T) {
	t.Parallel()
	const name, year, day = "log.cleaner.delete.retention.ms", "31536000000", "86400000"
	fs := vfs.NewMem()
	startNodeOn(t, fs, func(c *Config) { fileWith(t, c, name+"="+year) }).stop()

	n := startNodeOn(t, fs)
	n.topic("books", 1, nil)
	want := status.HeldSetting{Name: name, InForce: year, New: day}
	if f := retentionFindings(n.node); len(f) != 1 || f[0].Resolved || *f[0].Held != want ||
		!strings.HasSuffix(f[0].Help, "run: sekali config accept "+name) {
		t.Fatalf("findings: %+v", f)
	}
	wantSettingOn(n.node, topicKind, "books", "delete.retention.ms", year)

	const accept = settings.AcceptPrefix + name
	if code, why := alter(n.dial(), false, brokerKind, "", set(accept, "5")); code != kerr.InvalidConfig.Code {
		t.Fatalf("accepting a value that no node has: %d %s", code, why)
	}
	if code, why := alter(n.dial(), true, brokerKind, "", set(accept, day)); code != 0 ||
		len(retentionFindings(n.node)) != 1 {
		t.Fatalf("validation: %d %s", code, why)
	}
	mustAlter(t, n.dial(), "", set(accept, day))
	wantSettingOn(n.node, topicKind, "books", "delete.retention.ms", day)
	n.stop()
	if f := retentionFindings(startNodeOn(t, fs).node); len(f) != 0 {
		t.Fatalf("after a restart: %+v", f)
	}
}

func TestEverySettingOfThePolicyOutlivesItsFile(t *testing.T) {
	t.Parallel()
	more := map[string]string{
		"log.cleanup.policy": "compact", "log.cleaner.delete.retention.ms": "999999999",
		"log.cleaner.min.compaction.lag.ms": "5000", "log.cleaner.enable": "false", "offsets.retention.minutes": "99999",
		"transactional.id.expiration.ms": "999999999", "producer.id.expiration.ms": "999999999",
		"sekali.tier.delete.delay.ms": "999999999", "group.share.delivery.count.limit": "9",
		"group.share.min.delivery.count.limit": "4", "group.share.max.delivery.count.limit": "20",
	}
	fs := vfs.NewMem()
	startNodeOn(t, fs, func(c *Config) {
		for name, value := range more {
			fileWith(t, c, name+"="+value)
		}
	}).stop()
	// The limit of the lag contradicts the recorded lag, and must not undo it.
	n := startNodeOn(t, fs, func(c *Config) { fileWith(t, c, "log.cleaner.max.compaction.lag.ms=10") })
	for _, s := range retention.Settings {
		if value, ok := more[s.Name]; ok {
			wantSettingOn(n.node, brokerKind, "1", s.Name, value)
		} else if !strings.HasPrefix(s.Name, "log.retention.") && s.Name != "sekali.producers.max" &&
			s.Name != "unclean.leader.election.enable" { // their defaults keep most
			t.Errorf("%s is not tried", s.Name)
		}
	}
	if got := retentionFindings(n.node); len(got) != len(more) {
		t.Errorf("%d findings, want %d: %+v", len(got), len(more), got)
	}
	offsets, ids := n.cfg.Groups.Retention(), n.cfg.Txns.IDExpiry()
	if limit := n.settings.OfQueue("q").DeliveryLimit; offsets != 99999*60_000 || ids != 999999999 || limit != 9 {
		t.Errorf("the coordinators have %d, %d and %d", offsets, ids, limit)
	}
	mustAlter(t, n.dial(), "", set(settings.AcceptPrefix+"group.share.delivery.count.limit", "5"))
	if limit := n.settings.OfQueue("q").DeliveryLimit; limit != 5 {
		t.Errorf("the accepted limit is %d", limit)
	}
	mustAlter(t, n.dial(), "", set("log.cleaner.delete.retention.ms", "1000"))
	wantSettingOn(n.node, brokerKind, "1", "log.cleaner.delete.retention.ms", "1000")
	if got := retentionFindings(n.node); len(got) != len(more)-2 {
		t.Errorf("%d findings after two orders: %+v", len(got), got)
	}
}

func TestOneNodesFileDeletesNothing(t *testing.T) {
	inBubble(t, testOneNodesFileDeletesNothing)
}

func testOneNodesFileDeletesNothing(t *testing.T) {
	files := map[int32][]string{}
	c := startTrio(t, func(cfg *Config) { fileWith(t, cfg, files[cfg.Cluster.NodeID]...) })
	restart := func(id int32, lines ...string) {
		files[id] = lines
		c.stop(id)
		c.start(id)
		c.awaitISR("t", 3)
	}
	inForce := func(want int64, kind string, on ...int32) {
		t.Helper()
		for _, n := range c.connected() {
			eventually(t, fmt.Sprint("the retention of node ", n.nodeID), func() bool {
				f := retentionFindings(n)
				if !slices.Contains(on, n.nodeID) && len(f) > 0 {
					return false
				}
				return n.store.Defaults().Value("retention.ms") == fmt.Sprint(want) &&
					(!slices.Contains(on, n.nodeID) || len(f) == 1 && f[0].Kind == kind)
			})
		}
	}
	c.create("t", 1, 1, 2, 3)
	c.createWith("witness", 1, map[string]string{"retention.ms": "1"}, 1)
	put(t, c.node(c.leader("t", 0)).dial(), "t", 30, 10)

	restart(1, "log.retention.ms=1")
	c.leadWith(1)
	put(t, c.node(c.leader("witness", 0)).dial(), "witness", 30, 10)
	eventually(t, "retention", func() bool { return logStartOn(c.node(1), "witness") == 30 })
	put(t, c.node(1).dial(), "witness", 1, 10) // its expiry shows that every log has had a whole turn
	eventually(t, "retention", func() bool { return logStartOn(c.node(1), "witness") == 31 })
	if start := logStartOn(c.node(1), "t"); start != 0 {
		t.Fatalf("the log starts at %d", start)
	}
	inForce(-1, "retention_differs", 1)
	if code := alterOn(c.node(1), brokerKind, "", settings.AcceptPrefix+"log.retention.ms", "1"); code == 0 {
		t.Fatal("a value was accepted that one node alone has")
	}

	restart(2, "log.retention.ms=1")
	inForce(-1, "retention_differs", 1, 2)
	restart(3, "log.retention.ms=1")
	inForce(1, "")
	for _, n := range c.connected() {
		eventually(t, "the retention that all files name", func() bool { return logStartOn(n, "t") == 30 })
	}
}

func TestABackupWithoutAPolicyKeepsEverything(t *testing.T) {
	t.Parallel()
	fs := vfs.NewMem()
	n := startNodeOn(t, fs)
	asRestored := []meta.Op{{Key: retention.PolicyKey}, {Key: retention.RestoredKey, Value: []byte("1")}}
	if _, err := n.meta.Txn(t.Context(), nil, asRestored); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		n.stop()
		n = startNodeOn(t, fs)
		wantSettingOn(n.node, brokerKind, "1", "log.retention.ms", "-1")
		wantSettingOn(n.node, brokerKind, "1", "offsets.retention.minutes", "2147483647")
		wantSettingOn(n.node, brokerKind, "1", "log.cleaner.enable", "false")
	}
}

func TestAlterConfigsEndsMessageIDsOnlyByName(t *testing.T) {
	t.Parallel()
	const window = "sekali.dedup.window.ms"
	var log transcript
	n := startNode(t, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) })
	c := n.dial()
	c.makeTopic("t", 1, window, "3600000", "sekali.dedup.header", "id", "delete.retention.ms", "604800000")
	replace := func(name, value string) {
		req := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: topicKind,
			ResourceName: "t", Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: name, Value: &value}}}}}
		if got := ask[*kmsg.AlterConfigsResponse](c, req).Resources[0]; got.ErrorCode != 0 {
			t.Fatalf("%s: %s", name, *got.ErrorMessage)
		}
	}
	replace("segment.ms", "60000")
	wantSettingOn(n.node, topicKind, "t", window, "3600000")
	wantSettingOn(n.node, topicKind, "t", "sekali.dedup.header", "id")
	wantSettingOn(n.node, topicKind, "t", "delete.retention.ms", "86400000")
	if !log.has("topic=t setting=delete.retention.ms was=604800000 value=86400000 is_default=true") ||
		log.has("setting="+window) {
		t.Errorf("log:\n%s", &log)
	}
	replace(window, "0")
	wantSettingOn(n.node, topicKind, "t", window, "0")
	if !log.has("topic=t setting=" + window + " was=3600000 value=0") {
		t.Errorf("log:\n%s", &log)
	}
}
