package broker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"sekali/internal/broker/api"
	"sekali/internal/front"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
)

// bulky is a record of which a few dozen fill a small disk.
var bulky = []front.Record{{Value: make([]byte, 500_000)}}

// keepingFree gives a node the daemon's rules for space, on a disk in memory of the given size.
func keepingFree(c *Config, bytes int64) {
	c.Store.KeepFree = true
	c.Store.FS.(*vfs.Mem).SetCapacity(bytes)
}

// fillTopic appends to partition 0 of t until the disk is full, and returns the end of what was acknowledged.
func fillTopic(t *testing.T, n *node) (end int64) {
	for !n.core.AnyDiskFull() {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		results, err := n.Front().As(front.Owner).Append(ctx, "t", bulky, front.AppendOptions{})
		cancel()

		if err == nil {
			end = results[0].Offset + 1
		} else if !front.Temporary(err) && !errors.Is(err, front.ErrFull) {
			t.Fatal(err)
		}
	}
	return end
}

// trimForSpace deletes the records of t below an offset, and waits until an append succeeds again.
func trimForSpace(t *testing.T, n *node, below int64) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	owner := n.Front().As(front.Owner)
	if err := owner.Trim(ctx, front.Position{Topic: "t", Offset: below}); err != nil {
		t.Fatal(err)
	}

	for {
		_, err := owner.Append(ctx, "t", bulky, front.AppendOptions{})
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("no space after the trim: %v", err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func TestProduceSaysThatTheDiskIsFull(t *testing.T) {
	t.Parallel()
	n := start(t, func(c *Config) {
		c.Store.FS = vfs.NewMem()
		keepingFree(c, 16<<20)
	})
	n.topic("t", 1, nil)
	fillTopic(t, n)

	got := produced(t, n.dial(), rawclient.Produce(9, "t", 0, rawclient.Batch(0, -1, -1, -1, 1, 500_000)))
	if why := api.OrEmpty(got.ErrorMessage); !strings.Contains(why, "disk is full") {
		t.Errorf("code %d: %q", got.ErrorCode, why)
	}
}

func TestHTTPWorkerDrainsAFullDisk(t *testing.T) {
	t.Parallel()
	n := start(t, func(c *Config) {
		withHTTP(c)
		c.Store.FS = vfs.NewMem()
		keepingFree(c, 16<<20)
	})
	w := n.webClient()
	n.topic("t", 1, nil)
	end := fillTopic(t, n)

	for offset := range end {
		taken := w.want(200, fmt.Sprintf(`"offset":%d,`, offset), postQueue+"take", `{"topic": "t", "wait_ms": 30000}`)
		w.want(200, "{}", postQueue+"accept", receiptsBody(taken.field("receipt")))
	}
	w.want(507, `"storage"`, produceT, oneRecord)
	trimForSpace(t, n, end/2)
}

func TestWorkerDrainsTheFullDisksOfACluster(t *testing.T) {
	inBubble(t, testWorkerDrainsTheFullDisksOfACluster)
}

func testWorkerDrainsTheFullDisksOfACluster(t *testing.T) {
	c := startTrio(t, func(c *Config) { keepingFree(c, 64<<20) })
	c.create("t", 1, 1, 2, 3)
	c.awaitISR("t", 3)
	end := fillTopic(t, c.node(1))

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	owner := c.node(1).Front().As(front.Owner)
	for accepted := int64(0); accepted < end; {
		taken, err := owner.Take(ctx, "q", "t", front.TakeOptions{MaxRecords: 1, Wait: time.Second})
		if err == nil && len(taken.Receipts) > 0 {
			err = owner.Acknowledge(ctx, front.Accept, taken.Receipts...)
			accepted++
		}
		if err != nil {
			t.Fatalf("after %d of %d records: %v", accepted, end, err)
		}
	}
	trimForSpace(t, c.node(1), end/2)
}
