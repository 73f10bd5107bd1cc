package broker

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cluster"
	"sekali/internal/protect"
	"sekali/internal/testkit/rawclient"
)

func setProtection(n *node, topic, value string) {
	n.t.Helper()
	req := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: protect.Setting, Value: &value}}}}}
	if got := call[*kmsg.IncrementalAlterConfigsResponse](n.t, n.dial(), req).Resources[0]; got.ErrorCode != 0 {
		n.t.Fatalf("%s=%s: %s", protect.Setting, value, *got.ErrorMessage)
	}
}

func TestALeaderThatHasNotSeenTheProtectionDoesNotTrim(t *testing.T) {
	inBubble(t, testALeaderThatHasNotSeenTheProtectionDoesNotTrim)
}

func testALeaderThatHasNotSeenTheProtectionDoesNotTrim(t *testing.T) {
	c := startTrio(t, func(cfg *Config) { cfg.Cluster.Timeout = time.Second })
	c.create("t", 1, 1)
	conn := c.node(1).dial()
	acknowledged(t, conn, rawclient.Produce(9, "t", 0, rawclient.Batch(0, -1, -1, -1, 1, 8)), 0)

	c.gate(1).shut()
	defer c.gate(1).open()
	setProtection(c.node(2), "t", "true")

	trim := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 100, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}}}}
	code := call[*kmsg.DeleteRecordsResponse](t, conn, trim).Topics[0].Partitions[0].ErrorCode
	if start := c.node(1).store.Catalog().ByName["t"].Partitions[0].Offsets().Start; start != 0 || code == 0 {
		t.Errorf("code %d, and the log starts at %d", code, start)
	}
}

func TestAProtectedTopicHasNoUncleanElection(t *testing.T) {
	inBubble(t, testAProtectedTopicHasNoUncleanElection)
}

func testAProtectedTopicHasNoUncleanElection(t *testing.T) {
	c := startTrio(t, nil)
	c.createWith("t", 1, map[string]string{"min.insync.replicas": "1"}, 1, 2)
	setProtection(c.node(3), "t", "true")
	c.stop(2)
	c.awaitISR("t", 1)
	c.stop(1)
	c.start(2)
	c.await("the return of node 2", func(v *cluster.View) bool { return v.Live(2) && !v.Live(1) })

	elect := func() int16 {
		req := &kmsg.ElectLeadersRequest{Version: 2, ElectionType: 1, TimeoutMillis: 10_000,
			Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
		return call[*kmsg.ElectLeadersResponse](t, c.node(3).dial(), req).Topics[0].Partitions[0].ErrorCode
	}
	if code := elect(); code != kerr.PolicyViolation.Code {
		t.Errorf("the election in a protected topic: code %d", code)
	}

	setProtection(c.node(3), "t", "false")
	if code := elect(); code != 0 {
		t.Errorf("the election after the lifting: code %d", code)
	}
}

// The changes follow each other sooner than the node's housekeeping, which also stores floors.
func TestAProtectedTopicKeepsADefaultThatIsTakenBackAtOnce(t *testing.T) {
	const name, year, month = "log.retention.ms", "31536000000", "2592000000"
	withAWeek := func(c *Config) { fileWith(t, c, name+"=7d") }
	change := func(n *node, value string) {
		n.t.Helper()
		if code := alterOn(n, brokerKind, "", name, value); code != 0 {
			n.t.Fatalf("%s=%s: code %d", name, value, code)
		}
	}

	t.Run("single node", func(t *testing.T) {
		inBubble(t, func(t *testing.T) {
			n := start(t, withAWeek)
			n.topic("t", 1, map[string]string{protect.Setting: "true"})

			change(n, year)
			change(n, month)
			wantSettingOn(n, topicKind, "t", "retention.ms", year)
		})
	})

	t.Run("through two nodes", func(t *testing.T) {
		inBubble(t, func(t *testing.T) {
			c := startTrio(t, withAWeek)
			c.create("t", 1, 1, 2, 3)
			setProtection(c.node(1), "t", "true")

			change(c.node(1), year)
			change(c.node(2), month)
			for id := range int32(3) {
				wantSettingOn(c.node(id+1), topicKind, "t", "retention.ms", year)
			}
		})
	})

	t.Run("raised while another node lowers it", func(t *testing.T) {
		inBubble(t, func(t *testing.T) {
			c := startTrio(t, withAWeek)
			c.create("t", 1, 1, 2, 3)
			setProtection(c.node(1), "t", "true")

			raise := sync.OnceValue(func() error {
				return c.node(1).settings.Change(true, false, func(set map[string]string) error {
					set[name] = year
					return nil
				})
			})
			err := c.node(2).settings.Change(true, false, func(set map[string]string) error {
				set[name] = month
				return raise()
			})
			if err != nil {
				t.Fatal(err)
			}

			wantSettingOn(c.node(2), brokerKind, "2", name, month)
			wantSettingOn(c.node(2), topicKind, "t", "retention.ms", year)
		})
	})
}
