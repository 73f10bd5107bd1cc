package broker

import (
	"errors"
	"strings"
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/front"
	"sekali/internal/storage/plog"
	"sekali/internal/web/api"
	"sekali/meta"
)

// wantGap finds a change of the topic t rejected with an error that has these texts.
func (n *node) wantGap(settings map[string]string, texts ...string) {
	n.t.Helper()
	err := n.ensure(settings)
	if !errors.Is(err, front.ErrInvalid) {
		n.t.Fatalf("%v: got %v, want a rejection", settings, err)
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			n.t.Errorf("%v: the error %q lacks %q", settings, err, text)
		}
	}
}

func windowOf(value string) map[string]string { return map[string]string{windowSetting: value} }

func TestAWindowOverRecordsInTheBucketIsRejected(t *testing.T) {
	t.Parallel()
	p, _ := startTiered(t, nil)
	const why = "only in the bucket"
	p.wantGap(windowOf("2h"), why, "sekali topic alter t --set sekali.dedup.window.ms=2h --yes")

	p.alter(windowSetting, "2h")
	p.wantGap(windowOf("3h"), why)
	p.wantGap(map[string]string{"sekali.dedup.header": "it's"}, why, `t --set 'sekali.dedup.header=it'\''s' --yes`)

	for _, harmless := range []string{"2h", "1h", "0"} {
		p.mustEnsure(windowOf(harmless))
	}
}

func TestAWindowOverRecordsOnTheDisksIsAccepted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startIDTrio(t, tiersTo(t, newBucket()))
		c.createWith("t", 1, tieredTopic("local.retention.bytes", "-2", windowSetting, "1s"), 2, 3)
		p := tieredAt(c.node(2))
		upload := func(from, to int64) {
			p.write(from, to)
			p.tickUntil("an upload", func(l *plog.Log) bool { return plog.Tiered(l).Mark().End > from+5 })
		}

		// Node 1 has no replica.
		upload(0, 20)
		c.node(1).mustEnsure(windowOf("2s"))

		p.mustEnsure(map[string]string{"local.retention.bytes": "0"})
		p.awaitMoved(20)
		p.mustEnsure(map[string]string{"local.retention.bytes": "-2"})
		time.Sleep(20 * time.Second)
		upload(20, 40)

		c.node(1).mustEnsure(windowOf("15s"))
		c.node(1).wantGap(windowOf("1h"), "only in the bucket")
	})
}

func TestAWindowPerPartitionOverAddedPartitionsIsRejected(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startWithForgottenID(t, windowOf("1s"), 2, 1, 3)
		n := c.node(1)
		if err := n.store.AddPartitions("t", 2); err != nil {
			t.Fatal(err)
		}
		c.leaderOfAll(2)
		time.Sleep(10 * time.Second)

		n.mustEnsure(map[string]string{windowSetting: "5s", "sekali.dedup.scope": "partition"})
		n.wantGap(windowOf("1h"), "partitions were added", "t --set sekali.dedup.window.ms=1h --yes")

		n.mustEnsure(windowOf("0"))
		n.wantGap(windowOf("1h"), "partitions were added")
		n.mustEnsure(map[string]string{windowSetting: "1h", "sekali.dedup.scope": "topic"})
	})
}

// leaveOldNode ends node 3, and gives it the registration of a release up to 0.6.0.
func (c *trio) leaveOldNode() {
	c.t.Helper()
	c.kill(3)
	c.await("the fence", func(v *cluster.View) bool { return !v.Live(3) })

	item, _ := c.node(1).core.View().State().Get("node/3")
	old := strings.Replace(string(item.Value), `"reports_ids":"`, `"reports_ids":"an earlier start`, 1)
	if _, err := c.meta.Txn(c.t.Context(), nil, []meta.Op{{Key: item.Key, Value: []byte(old)}}); err != nil {
		c.t.Fatal(err)
	}
	c.await("the old node", func(v *cluster.View) bool { return !v.FillsWindows() })
}

func TestAWindowThatAnOldNodeWouldNotFillIsRejected(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startIDTrio(t, nil)
		c.createWith("t", 1, nil, 2)
		storedAt(t, retryIDs(t, c.node(2), 0, 7, 0, "0", "1", "2"), 0)
		c.leaveOldNode()
		n := c.node(1)

		// A first window takes in as many ids as its limit.
		const why = "0.6.0 or earlier"
		n.wantGap(map[string]string{windowSetting: "5s", "sekali.dedup.max.ids": "2"}, why,
			"sekali topic alter t --set sekali.dedup.max.ids=2 --set sekali.dedup.window.ms=5s --yes")
		n.mustEnsure(map[string]string{windowSetting: "5s", "sekali.dedup.max.ids": "3"})

		// A longer one loses nothing until an id has expired.
		n.mustEnsure(windowOf("10s"))
		time.Sleep(11 * time.Second)
		n.wantGap(windowOf("1h"), why)

		for _, harmless := range []string{"10s", "5s", "0"} {
			n.mustEnsure(windowOf(harmless))
		}
	})
}

func TestAtomicWritesGoOnWhileTheirLongerWindowIsRejected(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		idempotencyMs := int64(5000)
		c := startIDTrio(t, func(cfg *Config) {
			withHTTP(cfg)
			if cfg.Cluster.NodeID == 1 {
				cfg.HTTP.IdempotencyMs = idempotencyMs
			}
		})
		c.create("out", 2)
		write := func(key int) webReply {
			body := `{"writes": [{"topic": "out", ` + twoPartitions(key) + `}]}`
			got := c.node(1).webClient().insist(postWrites, body, keyed(key))
			if got.status != 200 {
				t.Fatalf("key %d: %+v", key, got)
			}
			return got
		}
		wantWindow := func(want int64) {
			t.Helper()
			if got := c.node(1).store.Catalog().ByName[api.WritesTopic].Config.IDs.WindowMs; got != want {
				t.Errorf("the window has %d ms, want %d", got, want)
			}
		}

		write(0)
		time.Sleep(6 * time.Second)
		idempotencyMs = 3_600_000
		c.stop(1)
		c.start(1)
		c.awaitISR(api.WritesTopic, 3)
		c.leaveOldNode()

		write(1)
		if !write(1).replayed() {
			t.Error("the present window does not apply")
		}
		wantWindow(5000)
		if warning := "remembered for less than sekali.http.idempotency.ms"; !c.log.has(warning) {
			t.Errorf("the log lacks %q", warning)
		}

		c.start(3)
		time.Sleep(time.Minute)
		write(2)
		wantWindow(idempotencyMs)
	})
}
