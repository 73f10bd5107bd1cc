package broker

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/testkit/storetest"
	"sekali/internal/tier/tierstatus"
)

func TestTieredStatusKeepsAFailedUpload(t *testing.T) {
	t.Parallel()
	b := newBucket()
	p, _ := startTiered(t, b)
	status := func() *tierstatus.Status {
		return tierstatus.Merge(map[int32]*tierstatus.Node{1: new(p.core.Tier().Status())}, nil)
	}
	b.beforePut.Store(new(func(string) error { return errors.New("access denied") }))
	p.write(20, 30)
	var got *tierstatus.Status
	eventually(t, "a listing after a failed upload", func() bool {
		got = status()
		return got.Partitions[0].Blocked != "" && got.Nodes[0].Traffic.LastError == ""
	})
	if len(got.Problems) != 1 || !strings.Contains(got.Problems[0], "access denied") {
		t.Errorf("with a key that may only read: %q", got.Problems)
	}
	b.beforePut.Store(nil)
	eventually(t, "a good status", func() bool { return status().Settled() })
}

func TestTieringIsTurnedOffDuringAnUpload(t *testing.T) {
	t.Parallel()
	for _, onBeforeItEnds := range []bool{false, true} {
		b, gate := newBucket(), make(chan struct{})
		p, _ := startTiered(t, b)
		release := sync.OnceFunc(func() { close(gate) })
		t.Cleanup(release)
		var waits atomic.Bool
		b.beforePut.Store(new(func(name string) error {
			if strings.HasSuffix(name, ".manifest") {
				waits.Store(true)
				<-gate
			}
			return nil
		}))
		p.write(20, 30)
		eventually(t, "the last step of an upload", waits.Load)
		p.alter("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
		eventually(t, "the tier to be given up", func() bool { return p.listed(-2).Offset == 20 })
		if !onBeforeItEnds {
			puts := p.core.Tier().Status().Traffic.Put.Total
			release()
			eventually(t, "the manifest", func() bool { return p.core.Tier().Status().Traffic.Put.Total > puts })
			p.wantRecords(20, 30)
			p.wantListed(map[int64]int64{-5: -1})
		}
		p.alter()
		release()
		p.awaitMoved(30)
		p.wantRecords(20, 30)
	}
}

func TestTieredTopicThatWasCompacted(t *testing.T) {
	t.Parallel()
	n := startNode(t, tiersTo(t, nil), func(c *Config) { c.Store.Clean.Off = true })
	n.topic("t", 1, tieredTopic("remote.storage.enable", "false", "cleanup.policy", "compact"))
	p := tieredAt(n.node)
	const end = 40
	for i := range end {
		b := batch.Builder{BaseTime: rawclient.Time}
		key := []byte("replaced")
		if i%7 == 5 {
			key = fmt.Append(nil, i)
		}
		b.Add(batch.Record{Key: key, Value: make([]byte, 200)})
		call[*kmsg.ProduceResponse](t, p.c, rawclient.Produce(9, "t", 0, bytes.Clone(b.Done(0, -1, -1, -1))))
	}
	var removed int64
	p.tickUntil("compaction", func(l *plog.Log) bool {
		done, err := l.Clean(plog.CleanIn{Now: time.Now().UnixMilli(), Keys: 100})
		removed += done.Removed
		return err == nil && removed > end/2
	})
	firstBatches := func() (all []batch.View) {
		for i := range int64(2 * end) {
			v, _, err := batch.Next(fetched(t, p.c, rawclient.Fetch(int16(11+i%2), "t", 0, i/2)).RecordBatches)
			if err != nil {
				t.Fatalf("at offset %d: %v", i/2, err)
			}
			all = append(all, bytes.Clone(v))
		}
		return all
	}
	local := firstBatches()
	p.alter()
	p.awaitMoved(end)
	if !reflect.DeepEqual(firstBatches(), local) {
		t.Error("the bucket gives other batches than the disk did")
	}
}

func TestTieringWaitsForTheFeatureLevel(t *testing.T) {
	inBubble(t, testTieringWaitsForTheFeatureLevel)
}

func testTieringWaitsForTheFeatureLevel(t *testing.T) {
	tiers, hold := tiersTo(t, newBucket()), cluster.LevelTiering-1
	c := startTrio(t, func(c *Config) {
		if tiers(c); c.Cluster.NodeID == 3 {
			withSettings(t, "sekali.cluster.level.max", fmt.Sprint(hold))(c)
		}
	})
	c.create("t", 1, 1, 2)
	p := c.tieredLeader(1)
	err := storetest.Alter(p.store, p.store.Catalog().ByName["t"].ID, tieredTopic())
	if err == nil || !strings.Contains(err.Error(), "feature level") {
		t.Errorf("tiering a topic: %v", err)
	}
	if _, err := p.c.CreateTopic("new", 1, tieredTopic()); err == nil {
		t.Error("a tiered topic was created")
	}
	hold = 0
	c.kill(3)
	c.start(3)
	c.await("the feature level", func(v *cluster.View) bool { return v.Level() >= cluster.LevelTiering })
	p.alter()
	p.write(0, 5)
	p.awaitMoved(5)
}
