package broker

import (
	"errors"
	"strings"
	"testing"
	"time"

	"sekali/internal/front"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/storetest"
	"sekali/internal/web/api"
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
		if err := storetest.Apply(n.store, store.EditPartitions("t", 2, nil)); err != nil {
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
		receipts := func() *store.Topic { return c.node(1).store.Catalog().ByName[api.WritesTopic] }
		wantWindow := func(want int64) {
			t.Helper()
			if got := receipts().Config.IDs.WindowMs; got != want {
				t.Errorf("the window has %d ms, want %d", got, want)
			}
		}

		// A window that reaches back before added partitions is rejected.
		write(0)
		grow := store.EditPartitions(api.WritesTopic, int32(len(receipts().Partitions))+1, nil)
		if err := storetest.Apply(c.node(1).store, grow); err != nil {
			t.Fatal(err)
		}
		time.Sleep(6 * time.Second)
		idempotencyMs = 60_000
		c.stop(1)
		c.start(1)
		c.awaitISR(api.WritesTopic, 3)

		write(1)
		if !write(1).replayed() {
			t.Error("the present window does not apply")
		}
		wantWindow(5000)
		if warning := "remembered for less than sekali.http.idempotency.ms"; !c.log.has(warning) {
			t.Errorf("the log lacks %q", warning)
		}

		time.Sleep(time.Minute)
		write(2)
		wantWindow(idempotencyMs)
	})
}
