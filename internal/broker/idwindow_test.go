package broker

import (
	"errors"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"sekali/internal/cluster"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

func TestAFailoverWhileAWindowIsFilledStoresNoRepeat(t *testing.T) {
	inBubble(t, testAFailoverWhileAWindowIsFilledStoresNoRepeat)
}

func testAFailoverWhileAWindowIsFilledStoresNoRepeat(t *testing.T) {
	c := startIDTrio(t, tinyRuns)

	// Once slow is set, the rebuilds of nodes 2 and 3 stay at their first run.
	var slow atomic.Bool
	resumed := make(chan struct{})
	resume := sync.OnceFunc(func() { close(resumed) })
	defer resume()
	stall := func() {
		if slow.Load() {
			<-resumed
		}
	}
	for _, id := range []int32{2, 3} {
		c.kill(id)
		c.disks[id] = vfs.Inject(c.disks[id], vfs.Rule{Op: "datasync", Match: idmap.FilePrefix + "run.*", Do: stall})
		c.start(id)
	}

	c.createWith("t", 1, map[string]string{"sekali.dedup.window.ms": "1s"}, 1, 2, 3)
	c.awaitISR("t", 3)
	sendAll(t, c.client(), 60, 17)
	c.enlarge() // a large log is read in the background
	for _, id := range []int32{1, 2, 3} {
		eventually(t, "the end of the window", func() bool { return c.node(id).idLog("t", 0).IDStats().IDs == 0 })
	}

	slow.Store(true)
	first := c.node(1).store
	if err := storetest.Alter(first, first.Catalog().ByName["t"].ID, hourWindow); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the leader's longer window", func() bool { return c.node(1).idLog("t", 0).IDStats().IDs == 60 })
	c.kill(1)

	sum := func(of func(g *plog.IDGroup) int64) (n int64) {
		for _, id := range []int32{2, 3} {
			s := c.node(id).store
			n += of(s.IDGroup(s.Catalog().ByName["t"].ID))
		}
		return n
	}

	var sending sync.WaitGroup
	cl := c.client()
	sending.Go(func() { sendAll(t, cl, 60, 17) })
	eventually(t, "a rejection by the next leader", func() bool {
		return sum(func(g *plog.IDGroup) int64 { return g.Rejected[plog.IDUnavailable].Load() }) > 0
	})
	resume()
	sending.Wait()

	if n := sum(func(g *plog.IDGroup) int64 { return g.ByID.Load() }); n < 60 {
		t.Errorf("%d of 60 repeats were dropped", n)
	}
}

func TestALeaderThatCannotFillItsWindowHandsOver(t *testing.T) {
	inBubble(t, testALeaderThatCannotFillItsWindowHandsOver)
}

func testALeaderThatCannotFillItsWindowHandsOver(t *testing.T) {
	c := startIDTrio(t, tinyRuns)
	c.kill(1)
	disk := vfs.Inject(c.disks[1])
	c.disks[1] = disk
	c.start(1)

	c.createWith("t", 1, hourWindow, 1, 2, 3)
	c.awaitISR("t", 3)
	sendAll(t, c.client(), 60, 17)
	first := c.node(1)
	eventually(t, "the first leader", func() bool { return first.idLog("t", 0).Role().Leader })

	disk.Add(vfs.Rule{Op: "datasync", Match: idmap.FilePrefix + "run.*", Err: syscall.EIO})
	longer := map[string]string{"sekali.dedup.window.ms": "2h"}
	if err := storetest.Alter(first.store, first.store.Catalog().ByName["t"].ID, longer); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the resignation", func() bool {
		return strings.Contains(c.log.String(), "it is rebuilding its message ids")
	})

	sendAll(t, c.client(), 70, 17)
	holdsEachOnce(t, c.node(c.leader("t", 0)).dial(), 1, 70)
}

// spoilRuns damages the last page of each run of t-0.
func spoilRuns(disk vfs.FS) error {
	names, err := disk.ReadDir("/data/t-0")
	for _, name := range names {
		if _, isRun := idmap.ParseRunName(name); !isRun {
			continue
		}
		f, openErr := disk.OpenFile("/data/t-0/"+name, os.O_RDWR, 0)
		if openErr != nil {
			continue // it was merged meanwhile
		}

		size, sizeErr := f.Size()
		_, writeErr := f.WriteAt([]byte("spoilt"), size-100)
		err = errors.Join(err, sizeErr, writeErr, f.Close())
	}
	return err
}

func TestALeaderWithADamagedRunHandsOverUntilItIsRebuilt(t *testing.T) {
	inBubble(t, testALeaderWithADamagedRunHandsOverUntilItIsRebuilt)
}

func testALeaderWithADamagedRunHandsOverUntilItIsRebuilt(t *testing.T) {
	c := startIDTrio(t, tinyRuns)
	c.kill(1)
	disk := vfs.Inject(c.disks[1])
	c.disks[1] = disk
	c.start(1)

	c.createWith("t", 1, hourWindow, 1, 2, 3)
	c.awaitISR("t", 3)
	c.enlarge() // a large log is read in the background
	sendAll(t, c.client(), 60, 17)
	first := c.node(1).idLog("t", 0)
	eventually(t, "a leader with all ids in runs", func() bool {
		return first.Role().Leader && first.IDState().MemoryBytes == 0
	})

	resumed := make(chan struct{})
	resume := sync.OnceFunc(func() { close(resumed) })
	defer resume()
	disk.Add(vfs.Rule{Op: "datasync", Match: idmap.FilePrefix + "run.*", Do: func() { <-resumed }})
	if err := spoilRuns(disk); err != nil {
		t.Fatal(err)
	}

	sendAll(t, c.client(), 60, 17)
	if s := first.IDState(); !s.Damaged || first.Role().Leader {
		t.Fatalf("after the replay node 1 has %+v as %+v", s, first.Role())
	}

	resume()
	c.await("the end of the rebuild", func(v *cluster.View) bool { return !v.Topic("t").Partitions[0].LacksIDs(1) })
	c.leadWith(1)
	storedAt(t, retryIDs(t, c.node(1), 0, 7, 0, "5"), 15)
}
