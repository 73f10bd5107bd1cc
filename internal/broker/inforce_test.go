package broker

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/front"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/testkit/slow"
	"sekali/internal/testkit/storetest"
)

const windowSetting = "sekali.dedup.window.ms"

// ensure gives the topic t settings through a node, as a Go program does.
func (n *node) ensure(settings map[string]string) error {
	return n.Front().As(front.Owner).EnsureTopic(n.t.Context(), "t", 1, settings)
}

func (n *node) mustEnsure(settings map[string]string) {
	n.t.Helper()
	if err := n.ensure(settings); err != nil {
		n.t.Fatal(err)
	}
}

// alterTopic sets settings of the topic t as a Kafka client does, and returns the error code.
func (n *node) alterTopic(settings map[string]string) int16 {
	n.t.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"}
	for name, value := range settings {
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: new(value)})
	}

	req := &kmsg.IncrementalAlterConfigsRequest{Version: 1,
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	return call[*kmsg.IncrementalAlterConfigsResponse](n.t, n.dial(), req).Resources[0].ErrorCode
}

// startWithForgottenID returns a cluster whose node 2 leads the topic t. That has the record "0" at offset 0, and by
// these settings does not know its id.
func startWithForgottenID(t *testing.T, settings map[string]string, replicas ...int32) *trio {
	t.Helper()
	return startIDTrio(t, nil).withForgottenID(settings, replicas...)
}

func (c *trio) withForgottenID(settings map[string]string, replicas ...int32) *trio {
	t := c.t
	t.Helper()
	c.createWith("t", 1, settings, replicas...)
	c.awaitISR("t", len(replicas))
	storedAt(t, retryIDs(t, c.node(2), 0, 7, 0, "0"), 0)

	if settings[windowSetting] == "1s" {
		for _, id := range replicas {
			eventually(t, "the end of the window", func() bool { return c.node(id).idLog("t", 0).IDStats().IDs == 0 })
		}
	}
	return c
}

// wantDuplicateDropped sends the record "0" again, first to node 2 and at once, and finds it stored only once.
func (c *trio) wantDuplicateDropped() {
	c.t.Helper()
	again := rawclient.Produce(9, "t", 0, idBatch(0, 8, 0, 0, "0"))
	again.TimeoutMillis = 500
	if got := produced(c.t, c.node(2).dial(), again); got.ErrorCode == 0 && got.BaseOffset != 0 {
		c.t.Fatalf("the duplicate was stored at offset %d", got.BaseOffset)
	}

	c.heal()
	c.await("node 2 to be live", func(v *cluster.View) bool { return v.Live(2) })

	// A broken link has node 2 demoted just when the change's wait ends. That ends its term, and a client sends again.
	var got kmsg.ProduceResponseTopicPartition
	eventually(c.t, "a response of the leader", func() bool {
		got = retryIDs(c.t, c.node(c.leader("t", 0)), 0, 9, 0, "0")
		return got.ErrorCode != kerr.NotLeaderForPartition.Code && got.ErrorCode != kerr.RequestTimedOut.Code
	})
	storedAt(c.t, got, 0)

	time.Sleep(10 * time.Second) // until the leader is settled
	holdsEachOnce(c.t, c.node(c.leader("t", 0)).dial(), 1, 1)
}

func withSilence(d time.Duration) func(*Config) {
	return func(c *Config) { c.Cluster.Timers = cluster.Timers{Silence: d} }
}

// lag keeps the metadata from a node for a while.
func (c *trio) lag(id int32, d time.Duration) {
	c.gate(id).shut()
	timer := time.AfterFunc(d, c.gate(id).open)
	c.t.Cleanup(func() { timer.Stop() })
}

func TestAnAcknowledgedWindowAppliesOnEveryLeader(t *testing.T) {
	slow.Test(t)
	changes := map[string]struct{ before, after map[string]string }{
		"longer": {map[string]string{windowSetting: "1s"}, hourWindow},
		"first":  {nil, hourWindow},
		"header": {map[string]string{windowSetting: "1h", "sekali.dedup.header": "other"},
			map[string]string{"sekali.dedup.header": "message-id"}},
	}

	// Each makes the change through node 1 while node 2 has a fault.
	faults := map[string]func(c *trio, change func()){
		"lagging": func(c *trio, change func()) {
			c.lag(2, 200*time.Millisecond)
			change()
		},
		"without the metadata": func(c *trio, change func()) {
			c.gate(2).shut()
			change()
			c.lag(2, 200*time.Millisecond)
		},
		"paused": func(c *trio, change func()) {
			c.isolate(2)
			change()
			c.net.HealAll()
			c.lag(2, 200*time.Millisecond)
		},
		"lagging behind a broken link": func(c *trio, change func()) {
			c.cutBetween(1, 2)
			c.lag(2, 200*time.Millisecond)
			change()
		},
	}

	// A fence does not stop a sole replica, and the silence of the last leader is no reason for one.
	leaders := map[string]struct {
		silence  time.Duration
		replicas []int32
	}{
		"replicated":     {cluster.DefaultSilence, []int32{2, 1, 3}},
		"sole replica":   {cluster.DefaultSilence, []int32{2}},
		"patient timers": {time.Hour, []int32{2, 1, 3}},
	}

	for changeName, change := range changes {
		for faultName, during := range faults {
			for leaderName, leader := range leaders {
				runInBubble(t, changeName+"/"+faultName+"/"+leaderName, func(t *testing.T) {
					c := startIDTrio(t, withSilence(leader.silence)).withForgottenID(maps.Clone(change.before), leader.replicas...)
					during(c, func() {
						if code := c.node(1).alterTopic(change.after); code != 0 {
							t.Fatalf("the change got %v", kerr.ErrorForCode(code))
						}
					})
					c.wantDuplicateDropped()
				})
			}
		}
	}
}

// Another instance of a service may have stored the change a moment earlier, so that this one has nothing to send.
func TestAWindowThatIsFoundAppliesOnEveryLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startWithForgottenID(t, map[string]string{windowSetting: "1s"}, 2, 1, 3)
		c.lag(2, 200*time.Millisecond)
		first := c.node(1).store
		if err := storetest.Alter(first, first.Catalog().ByName["t"].ID, hourWindow); err != nil {
			t.Fatal(err)
		}

		req := &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", ConfigNames: []string{windowSetting}}}}
		got := call[*kmsg.DescribeConfigsResponse](t, c.node(3).dial(), req).Resources[0].Configs[0]
		if *got.Value != hourWindow[windowSetting] {
			t.Fatalf("the window is described as %s", *got.Value)
		}
		c.wantDuplicateDropped()
	})
}

func TestACutOffNodeTakesNoWrites(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startWithForgottenID(t, nil, 2)
		c.isolate(2)
		eventually(t, "node 2 to notice", c.node(2).core.Outdated)
		c.node(1).mustEnsure(hourWindow)

		rejectedWith(t, sendIDs(t, c.node(2).dial(), 0, 8, 0, "0"), kerr.NotEnoughReplicas, "out of touch")
		c.wantDuplicateDropped()
	})
}

// The heartbeats of 0.7.0 neither tell a node of a change that it lacks, nor say that their sender takes no writes.
func TestAnAcknowledgedWindowAppliesBesideAnOldNode(t *testing.T) {
	for _, old := range []int32{2, 3} {
		runInBubble(t, fmt.Sprint("node ", old), func(t *testing.T) {
			c := startIDTrio(t, func(cfg *Config) {
				if cfg.Cluster.NodeID == old {
					cfg.Cluster.Net = oldHeartbeats{cfg.Cluster.Net}
				}
			}).withForgottenID(map[string]string{windowSetting: "1s"}, 2, 1, 3)

			c.gate(2).shut()
			if code := c.node(1).alterTopic(hourWindow); code != 0 {
				t.Fatalf("the change got %v", kerr.ErrorForCode(code))
			}
			c.wantDuplicateDropped()
		})
	}
}

type oldHeartbeats struct{ peer.Net }

func (n oldHeartbeats) Send(to int32, m peer.Message) {
	if h, is := m.(*peer.Heartbeat); is {
		h.InForce, h.Configured, h.Awaits, h.Everywhere = 0, 0, 0, 0
	}
	n.Net.Send(to, m)
}

func TestWritesWithIDsGoOnWhileNoNodeHasTheMetadata(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startWithForgottenID(t, hourWindow, 2, 1, 3)
		for id := int32(1); id <= 3; id++ {
			c.gate(id).shut()
		}

		client := c.node(2).dial()
		for seq := int32(1); seq <= 100; seq++ {
			time.Sleep(200 * time.Millisecond)
			storedAt(t, sendIDs(t, client, 0, 7, seq, fmt.Sprint(seq)), int64(seq))
		}
	})
}

// The times are those of the simulated clock.
func TestAnAbsentNodeDelaysAChangeBriefly(t *testing.T) {
	const prompt = 5 * time.Millisecond
	const brief = 2*cluster.SettingsLease + 400*time.Millisecond // one lease until the fence, and one after it
	for _, silence := range []time.Duration{cluster.DefaultSilence, time.Hour} {
		runInBubble(t, silence.String(), func(t *testing.T) {
			c := startIDTrio(t, withSilence(silence))
			c.create("t", 1, 2, 1, 3)
			takesAtMost := func(limit time.Duration, window string) {
				t.Helper()
				began := time.Now()
				code := c.node(1).alterTopic(map[string]string{windowSetting: window})
				if took := time.Since(began); code != 0 || took > limit {
					t.Errorf("the window %s got code %d after %v, want success within %v", window, code, took, limit)
				}
			}

			takesAtMost(prompt, "2h")
			c.isolate(3)
			takesAtMost(brief, "3h")
			takesAtMost(prompt, "4h")
		})
	}
}

func TestANewTopicTakesTheRecordsOfItsName(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startWithForgottenID(t, nil, 2)
		c.lag(2, time.Second)
		c.node(1).deleteTopic("t")

		topic := kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1}}}}
		eventually(t, "the name to be free", func() bool { return createOn(c.node(1), topic).ErrorCode == 0 })

		if got := sendIDs(t, c.node(2).dial(), 0, 8, 0, "1"); got.ErrorCode != kerr.NotLeaderForPartition.Code {
			t.Errorf("the leader of the deleted topic responds with code %d and offset %d", got.ErrorCode, got.BaseOffset)
		}
	})
}
