package broker

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/blob"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
)

func (p tieredPart) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p tieredPart) awaitBlocked(reason string) {
	p.t.Helper()
	p.tickUntil(reason, func(*plog.Log) bool {
		parts := p.core.Tier().Status().Partitions
		return len(parts) == 1 && strings.Contains(parts[0].Blocked, reason)
	})
}

// stopAndChange changes the metadata behind the node's back.
func (p tieredPart) stopAndChange(fs vfs.FS, ops ...meta.Op) {
	p.stop()
	m, closer, err := meta.Open("/data", fs, clock.NewSim(1))
	p.must(err)
	_, err = m.Txn(p.t.Context(), nil, ops)
	p.must(err)
	p.must(closer.Close())
}

func TestTieredSegmentsStayWhileTheBucketLacksThem(t *testing.T) {
	t.Parallel()
	for _, lacks := range []string{tierformat.ClaimsPrefix, ".manifest", ".index", ".log"} {
		b := newBucket()
		n := startNode(t, tiersTo(t, b))
		n.topic("t", 1, tieredTopic("local.retention.bytes", "-2"))
		p := tieredAt(n.node)
		p.write(0, 4)
		p.tickUntil("the upload", func(l *plog.Log) bool { return plog.Tiered(l).Mark().End == 3 })
		p.stop()
		objects, err := b.List(t.Context(), "")
		p.must(err)
		taken := map[string][]byte{}
		for _, o := range objects {
			if strings.Contains(o.Name, lacks) {
				taken[o.Name], err = blob.GetAll(t.Context(), b, o.Name)
				p.must(err)
				p.must(b.Delete(t.Context(), o.Name))
			}
		}
		b.beforePut.Store(new(func(name string) error { // or the node would replace them
			if strings.HasPrefix(name, tierformat.SegmentsPrefix) {
				return errBucketDown
			}
			return nil
		}))
		p = tieredAt(startNodeOn(t, n.fs, tiersTo(t, b)).node)
		p.alter("local.retention.bytes", "1")
		p.awaitBlocked("stay on the disk")
		p.wantListed(map[int64]int64{-4: 0})
		for name, content := range taken {
			p.must(blob.PutBytes(t.Context(), b.Store, name, content))
		}
		b.beforePut.Store(nil)
		p.awaitMoved(3)
		p.wantRecords(0, 4)
	}
}

func TestTieredMetadataFromBeforeTheTierSkipsNothing(t *testing.T) {
	t.Parallel()
	b := newBucket()
	p, fs := startTiered(t, b)
	goBack := func(key []byte, settings string) {
		p.stopAndChange(fs, meta.Op{Key: idOfT(p).Key(), Value: key},
			meta.Op{Key: "config/topic/t", Value: []byte(settings)})
		b.down.Store(true)
		p = tieredAt(startNodeOn(t, fs, tiersTo(t, b)).node)
		p.wantListed(map[int64]int64{-2: 0})
		if got := p.fetchAt(0); got.ErrorCode != kerr.KafkaStorageError.Code {
			t.Fatalf("with the key %q and %s: %+v", key, settings, got)
		}
		b.down.Store(false)
	}
	for settings, key := range map[string][]byte{
		`{"remote.storage.enable":"true","retention.ms":"-1"}`: nil,
		`{}`: nil,
		`{"remote.log.delete.on.disable":"true"}`: tierformat.Key{Paused: true}.Encode(),
	} {
		goBack(key, settings)
		p.alter()
		eventually(t, "the uploads to be found", func() bool { return p.fetchAt(0).ErrorCode == 0 })
		p.wantRecords(0, 20)
	}
	goBack(nil, `{"retention.ms":"-1"}`)
	p.awaitBlocked("remote.storage.enable=true")
	p.wantNoBackup()
	p.deleteBelow(20)
	p.write(20, 22)
	p.wantRecords(20, 22)
}

func TestTieredReplicaSeededWithoutAKeySkipsNothing(t *testing.T) {
	inBubble(t, testTieredReplicaSeededWithoutAKeySkipsNothing)
}

func testTieredReplicaSeededWithoutAKeySkipsNothing(t *testing.T) {
	c := startTrio(t, tiersTo(t, newBucket()))
	c.createWith("t", 1, tieredTopic("min.insync.replicas", "1"), 1)
	p := c.tieredLeader(1)
	p.write(0, 20)
	p.awaitMoved(20)
	key := idOfT(p).Key()
	for id := int32(1); id <= 3; id++ {
		c.stop(id)
	}
	_, err := c.meta.Txn(t.Context(), nil, []meta.Op{{Key: key},
		{Key: "config/topic/t", Value: []byte(`{"retention.ms":"-1","min.insync.replicas":"1"}`)}})
	p.must(err)
	for id := int32(1); id <= 3; id++ {
		c.start(id)
	}
	c.tieredLeader(1)
	for _, n := range c.connected() {
		eventually(t, "the node to be live again", n.core.Current)
	}
	c.await("three live nodes", func(v *cluster.View) bool { return v.Live(1) && v.Live(2) && v.Live(3) })
	c.beginMove(1, 2)
	c.awaitReplicas(1, 2)
	c.beginMove(2)
	c.awaitReplicas(2)
	p = c.tieredLeader(2)
	eventually(t, "old reads to wait", func() bool { return p.fetchAt(0).ErrorCode == kerr.KafkaStorageError.Code })
	p.wantNoBackup()
	p.alter()
	eventually(t, "the uploads to be found", func() bool { return p.fetchAt(0).ErrorCode == 0 })
	p.wantRecords(0, 20)
}

func (p tieredPart) wantNoBackup() {
	p.t.Helper()
	eventually(p.t, "a backup to be refused for the lost key", func() bool {
		image, err := p.Image(p.t.Context())
		if err == nil {
			defer image.Close()
			err = image.Files(func(_ string, _ int64, content io.Reader) error {
				_, err := io.Copy(io.Discard, content)
				return err
			})
		}
		if err == nil {
			p.t.Fatal("a backup lacks the records in the bucket")
		}
		return strings.Contains(err.Error(), "the metadata has forgotten")
	})
}

func idOfT(p tieredPart) tierformat.ID {
	return tierformat.ID{Topic: p.store.Catalog().ByName["t"].ID}
}

// A replica that was detached while out of sync may have a deposed leader's records at offsets of the bucket.
func TestTieredLogOfAnotherEpochIsNotServed(t *testing.T) {
	t.Parallel()
	n := startNode(t, tiersTo(t, nil))
	n.topic("t", 1, tieredTopic("local.retention.bytes", "-2"))
	p := tieredAt(n.node)
	p.write(0, 5)
	p.stopAndChange(n.fs, meta.Op{Key: idOfT(p).Key(), Value: tierformat.Key{End: 4, Epoch: p.Epoch() + 1}.Encode()})
	p = tieredAt(startNodeOn(t, n.fs, tiersTo(t, nil)).node)
	if got := p.fetchAt(0); got.ErrorCode != kerr.KafkaStorageError.Code {
		t.Errorf("a read: %+v", got)
	}
	p.down.Store(true) // the shutdown names the offline partition
	if err := p.Shutdown(t.Context()); err == nil || !strings.Contains(err.Error(), "other records below offset 4") {
		t.Errorf("the shutdown: %v", err)
	}
	if err := <-p.ended; err != nil {
		t.Errorf("serve: %v", err)
	}
}

func TestTieredRangeIsNotGivenUp(t *testing.T) {
	inBubble(t, testTieredRangeIsNotGivenUp)
}

func testTieredRangeIsNotGivenUp(t *testing.T) {
	c := startTrio(t, tiersTo(t, newBucket()))
	c.createWith("t", 1, tieredTopic("local.retention.bytes", "-2"), 1, 2)
	p := tieredAt(c.node(1))
	p.write(0, 10)
	p.tickUntil("the upload", func(l *plog.Log) bool { return plog.Tiered(l).Mark().End == 9 })
	for id := int32(1); id <= 2; id++ {
		f, err := c.disks[id].OpenFile("/data/t-0/00000000000000000000.log", os.O_RDWR, 0)
		p.must(err)
		_, err = f.WriteAt([]byte("damage in a record"), 400)
		p.must(errors.Join(err, f.Close()))
	}
	tieredAt(c.node(2)).local().VerifyAnew()
	p.local().VerifyAnew()
	eventually(t, "the loss to be refused", func() bool {
		p.fetchAt(1) // it meets the damage
		losses, err := p.core.Healer().Losses("", true)
		return err == nil && len(losses) == 1 && strings.Contains(losses[0].Kept, "the bucket has")
	})
	p.alter()
	replicas := []tieredPart{p, tieredAt(c.node(2))} // a damaged leader resigns
	eventually(t, "the record from the bucket", func() bool {
		return slices.ContainsFunc(replicas, func(p tieredPart) bool {
			if l := p.local(); l != nil {
				l.Tick(time.Now().UnixMilli())
			}
			v, _, err := batch.Next(p.fetchAt(1).RecordBatches)
			return err == nil && len(v) > 0 && v.BaseOffset() == 1 && v.Count() == 1
		})
	})
}
