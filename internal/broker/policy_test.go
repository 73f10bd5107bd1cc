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

func TestADefaultThatReturnsDeletesNothing(t *testing.T) {
	t.Parallel()
	clk := &agingClock{skippingClock{Clock: clock.Real()}}
	fs := vfs.NewMem()
	with := func(lines ...string) *adminNode {
		return startNodeOn(t, fs, func(c *Config) { c.Clock = clk; fileWith(t, c, lines...) })
	}
	n := with("log.retention.ms=-1")
	n.topic("books", 1, nil)
	n.topic("witness", 1, map[string]string{"retention.ms": "604800000"})
	put(t, n.node.dial(), "books", 30, 10)
	put(t, n.node.dial(), "witness", 30, 10)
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
	want := status.HeldSetting{Name: "log.retention.ms", InForce: "-1", New: "604800000"}
	if f := retentionFindings(n.node); len(f) != 1 || f[0].Resolved || *f[0].Held != want ||
		!strings.HasSuffix(f[0].Help, "run: sekali config accept log.retention.ms") {
		t.Fatalf("findings: %+v", f)
	}
	wantSettingOn(n.node, brokerKind, "1", "log.retention.ms", "-1")
	wantSettingOn(n.node, topicKind, "books", "retention.ms", "-1")

	const accept = settings.AcceptPrefix + "log.retention.ms"
	if code, why := alter(n.dial(), false, brokerKind, "", set(accept, "5")); code != kerr.InvalidConfig.Code {
		t.Fatalf("accepting a value that no node has: %d %s", code, why)
	}
	if code, why := alter(n.dial(), true, brokerKind, "", set(accept, want.New)); code != 0 ||
		len(retentionFindings(n.node)) != 1 {
		t.Fatalf("validation: %d %s", code, why)
	}
	mustAlter(t, n.dial(), "", set(accept, want.New))
	eventually(t, "the accepted retention", func() bool { return logStartOn(n.node, "books") == 30 })
	n.stop()
	if f := retentionFindings(with().node); len(f) != 0 {
		t.Fatalf("after a restart: %+v", f)
	}
}

func TestEverySettingOfThePolicyOutlivesItsFile(t *testing.T) {
	t.Parallel()
	more := map[string]string{
		"log.retention.ms": "-1", "log.cleanup.policy": "compact", "log.cleaner.delete.retention.ms": "999999999",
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
		} else if s.Name != "log.retention.bytes" && s.Name != "sekali.producers.max" &&
			s.Name != "unclean.leader.election.enable" { // their defaults keep most
			t.Errorf("%s is not tried", s.Name)
		}
	}
	if got := retentionFindings(n.node); len(got) != len(more) {
		t.Errorf("%d findings, want %d: %+v", len(got), len(more), got)
	}
	offsets, ids := n.cfg.Groups.Retention(), n.cfg.Txns.IDExpiry()
	if limit := n.settings.OfQueue("q", false).DeliveryLimit; offsets != 99999*60_000 || ids != 999999999 || limit != 9 {
		t.Errorf("the coordinators have %d, %d and %d", offsets, ids, limit)
	}
	mustAlter(t, n.dial(), "", set(settings.AcceptPrefix+"group.share.delivery.count.limit", "5"))
	if limit := n.settings.OfQueue("q", false).DeliveryLimit; limit != 5 {
		t.Errorf("the accepted limit is %d", limit)
	}
	mustAlter(t, n.dial(), "", set("log.retention.ms", "1000"))
	wantSettingOn(n.node, brokerKind, "1", "log.retention.ms", "1000")
	if got := retentionFindings(n.node); len(got) != len(more)-2 {
		t.Errorf("%d findings after two orders: %+v", len(got), got)
	}
}

func TestOneNodesFileDeletesNothing(t *testing.T) {
	inBubble(t, testOneNodesFileDeletesNothing)
}

func testOneNodesFileDeletesNothing(t *testing.T) {
	files := map[int32][]string{1: {"log.retention.ms=-1"}, 2: {"log.retention.ms=-1"}, 3: {"log.retention.ms=-1"}}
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

	restart(1)
	restart(2)
	restart(3)
	inForce(-1, "retention_held", 1, 2, 3)
	if code := alterOn(c.node(2), brokerKind, "", settings.AcceptPrefix+"log.retention.ms", "604800000"); code != 0 {
		t.Fatalf("accept: code %d", code)
	}
	inForce(604800000, "")

	restart(1, "log.retention.ms=1")
	restart(2, "log.retention.ms=1")
	inForce(604800000, "retention_differs", 1, 2)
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
	c.makeTopic("t", 1, window, "3600000", "sekali.dedup.header", "id", "retention.ms", "-1")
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
	wantSettingOn(n.node, topicKind, "t", "retention.ms", "604800000")
	if !log.has("topic=t setting=retention.ms was=-1 value=604800000 is_default=true") || log.has("setting="+window) {
		t.Errorf("log:\n%s", &log)
	}
	replace(window, "0")
	wantSettingOn(n.node, topicKind, "t", window, "0")
	if !log.has("topic=t setting=" + window + " was=3600000 value=0") {
		t.Errorf("log:\n%s", &log)
	}
}
