package broker

import (
	"slices"
	"strings"
	"testing"

	"sekali/internal/cluster"
	"sekali/internal/web/console"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTopicsThatNeedEveryReplica(t *testing.T) {
	inBubble(t, testTopicsThatNeedEveryReplica)
}

func testTopicsThatNeedEveryReplica(t *testing.T) {
	c := startTrio(t, nil)
	c.create("usual", 1, 1, 2, 3)
	if c.log.has("can harm") {
		t.Errorf("a warning of the defaults: %s", c.log.String())
	}
	c.create("pair", 1, 1, 3)
	c.createWith("three", 1, map[string]string{"min.insync.replicas": "4"}, 1, 2, 3)
	c.createWith("thin", 1, map[string]string{"min.insync.replicas": "1"}, 1, 2, 3)
	n := c.node(1)
	said := c.log.String() + strings.Join(n.reportOn(&console.Query{Health: true}).Status.FloorWarnings(), "\n")
	for _, want := range []string{"needs all 2", "needs all 3", "(of pair, three) need every", "(of thin) have min"} {
		if !strings.Contains(said, want) {
			t.Errorf("no %q in %s", want, said)
		}
	}
	c.kill(3)
	c.await("the fence", func(v *cluster.View) bool { return !v.Live(3) })
	for topic, want := range map[string][]int32{"pair": {1}, "three": {1, 2}} {
		if p := metadataOn(n, topic).Topics[0].Partitions[0]; !slices.Equal(p.ISR, want) {
			t.Errorf("Metadata of %s: %+v", topic, p)
		}
		if p := partitionIn(n.core.View(), topic, 0); !p.InISR(3) {
			t.Errorf("the stored ISR of %s is %v", topic, p.ISR)
		}
		p := call[*kmsg.DescribeTopicPartitionsResponse](t, n.dial(), &kmsg.DescribeTopicPartitionsRequest{
			Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: topic}}}).Topics[0].Partitions[0]
		shown := n.reportOn(&console.Query{Layout: true, Topic: topic}).Layout[0].Partitions[0]
		if !slices.Equal(p.ISR, want) || !slices.Equal(p.EligibleLeaderReplicas, []int32{3}) ||
			!slices.Equal(shown.ISR, want) {
			t.Errorf("%s: %+v; in the console %+v", topic, p, shown)
		}
	}
	shown := n.reportOn(&console.Query{Layout: true, Topic: "three"}).Layout[0].Settings
	if !slices.Contains(shown, console.Setting{Name: "min.insync.replicas", Value: "3 (all replicas; set to 4)",
		Own: true}) ||
		!slices.Contains(shown, console.Setting{Name: "preallocate", Value: "false (no effect)"}) {
		t.Errorf("the console shows %+v", shown)
	}
	if c.start(3); !c.log.has("(of pair, three) need every") {
		t.Errorf("no warning at the start: %s", c.log.String())
	}
}

func TestClusterSettingsInForce(t *testing.T) {
	inBubble(t, testClusterSettingsInForce)
}

func testClusterSettingsInForce(t *testing.T) {
	const factor, floor = "transaction.state.log.replication.factor", "transaction.state.log.min.isr"
	c := startTrio(t, func(conf *Config) {
		givenSettings(t, factor, "1", floor, "1")(conf)
		if conf.Cluster.NodeID == 2 {
			givenSettings(t, cluster.CordonSetting, "*")(conf)
		}
	})
	n := c.node(2)
	for name, want := range map[string]string{factor: "3", floor: "2", "offsets.topic.replication.factor": "3"} {
		wantSettingOn(n, brokerKind, "2", name, want)
	}
	topic := kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: 1, ReplicationFactor: 3}
	wantError(t, "with a cordon", createOn(n, topic).ErrorCode, kerr.InvalidReplicationFactor)
	change := func(resource, name, value string) {
		if code := alterOn(n, brokerKind, resource, name, value); code != 0 {
			t.Fatalf("%s: error %d", name, code)
		}
	}
	change("2", cluster.CordonSetting, "")
	change("2", cluster.LeaderRateSetting, "5")
	c.createWith("t", 1, map[string]string{"unclean.leader.election.enable": "true"}, 1, 2, 3)
	change("", "min.insync.replicas", "1")
	wantSettingOn(n, brokerKind, "2", floor, "1")
	if c.log.has("do nothing") || c.log.has("no election") || !c.log.has("config unset min.insync.replicas") {
		t.Error(c.log.String())
	}
}

func TestIdleChangesAreNamedOnce(t *testing.T) {
	var lines logLines
	n := startNode(t, func(c *Config) { c.Log = lines.logger() })
	mustAlter(t, n.dial(), "1", set("num.io.threads", "9"), set("log.preallocate", "true"),
		set(cluster.CordonSetting, "*"), set("log.retention.ms", "5"))
	mustAlter(t, n.dial(), "1", set("max.connections", "50"))
	alter(n.dial(), false, kmsg.ConfigResourceTypeGroupConfig, "g", set("share.isolation.level", "read_committed"),
		set("consumer.session.timeout.ms", "50000"), set("streams.num.standby.replicas", "1"))
	for _, names := range []string{"cordoned.log.dirs, log.preallocate, num.io.threads", "streams.num.standby.replicas"} {
		if got := lines.with("settings", names); len(got) != 1 {
			t.Errorf("%s: %v", names, got)
		}
	}
}

func (n *node) reportOn(q *console.Query) *console.Report {
	n.t.Helper()
	r, err := n.reporter.Console(n.t.Context(), q)
	if err != nil {
		n.t.Fatal(err)
	}
	return r
}
