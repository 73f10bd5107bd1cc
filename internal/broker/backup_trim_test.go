package broker

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cluster/peer"
	corenode "sekali/internal/node"
	"sekali/internal/testkit/storetest"
	"sekali/internal/tier/stored"
)

// imageAround takes an image through node 1, and calls meanwhile while a step is late on its way to node 3.
func (c *trio) imageAround(step peer.BackupStep, delay time.Duration, meanwhile func()) corenode.Image {
	c.t.Helper()
	var once sync.Once
	late := make(chan *peer.Replication, 1)
	c.edit(func(_, to int32, m *peer.Replication) {
		if to == 3 && hasBackupStep(m, step) {
			once.Do(func() {
				late <- &peer.Replication{BackupRequests: m.BackupRequests}
				m.BackupRequests = nil
			})
		}
	})

	var image corenode.Image
	var err error
	var taking sync.WaitGroup
	taking.Go(func() { image, err = c.node(1).core.Image(c.t.Context()) })

	request := <-late
	time.AfterFunc(delay, func() { c.node(1).cfg.Cluster.Net.Send(3, request) })
	time.Sleep(100 * time.Millisecond) // the other nodes take the step
	meanwhile()

	taking.Wait()
	if err != nil {
		c.t.Fatal(err)
	}
	return image
}

// workOff writes the output for the first record of "in" at node 2, and then trims that record.
func (c *trio) workOff() {
	put(c.t, c.node(2).dial(), "out", 1, 10)

	trim := kmsg.NewPtrDeleteRecordsRequest()
	trim.Topics = []kmsg.DeleteRecordsRequestTopic{
		{Topic: "in", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}},
	}
	got := call[*kmsg.DeleteRecordsResponse](c.t, c.node(c.leader("in", 0)).dial(), trim).Topics[0].Partitions[0]
	if got.LowWatermark != 1 || got.ErrorCode != 0 {
		c.t.Errorf("trim: %+v", got)
	}
}

func TestBackupHasATrimmedInputOrItsOutput(t *testing.T) {
	for name, delay := range map[string]time.Duration{"within the hold": time.Second, "past the hold": 3 * time.Second} {
		runInBubble(t, name, func(t *testing.T) {
			c := startTrio(t, nil)
			c.create("in", 1, 3)
			c.create("out", 1, 2)
			put(t, c.node(3).dial(), "in", 1, 10)

			n := restored(t, save(t, c.imageAround(peer.BackupRecords, delay, c.workOff)))

			trimmed := n.store.Catalog().ByName["in"].Partitions[0].Offsets().Start
			if outputs := high(t, n.dial(), "out"); trimmed != outputs {
				t.Errorf("%d inputs are trimmed, and there are %d outputs", trimmed, outputs)
			}
		})
	}
}

// The log start of a tiered partition is in the metadata, which is read after the images.
func TestBackupHasNoLaterTrimOfATieredTopic(t *testing.T) {
	for name, step := range map[string]peer.BackupStep{"records": peer.BackupRecords, "release": peer.BackupRelease} {
		runInBubble(t, name, func(t *testing.T) { testBackupHasNoLaterTrimOfATieredTopic(t, step) })
	}
}

func testBackupHasNoLaterTrimOfATieredTopic(t *testing.T, late peer.BackupStep) {
	c := startTrio(t, tiersTo(t, newBucket()))
	c.create("in", 1, 2)
	c.create("out", 1, 2)
	c.create("other", 1, 3)

	leader := c.node(2)
	if err := storetest.Alter(leader.store, leader.store.Catalog().ByName["in"].ID, tieredTopic()); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the first one's segment is full
		put(t, leader.dial(), "in", 1, 700)
	}
	eventually(t, "an upload", func() bool {
		tiers, _ := stored.Sorted(c.node(1).core.View().State())
		return len(tiers) == 1 && tiers[0].Holds()
	})

	image := c.imageAround(late, time.Second, c.workOff)
	defer image.Close()

	if tiers, err := stored.Sorted(image.Metadata()); err != nil || len(tiers) != 1 || tiers[0].Start != 0 {
		t.Errorf("the backup's tiers are %+v, %v; want one from offset 0", tiers, err)
	}
}
