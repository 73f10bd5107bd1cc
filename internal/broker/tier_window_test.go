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
