package store

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
)

// writeImage copies an image into a data directory on a disk of its own.
func writeImage(t *testing.T, image *Image) *vfs.Mem {
	t.Helper()
	m := vfs.NewMem()
	err := image.Files(func(name string, size int64, content io.Reader) error {
		b, err := io.ReadAll(content)
		if err != nil || int64(len(b)) != size {
			return fmt.Errorf("%s: %d bytes, announced %d, %w", name, len(b), size, err)
		}
		if err := m.MkdirAll(path.Join(dataDir, path.Dir(name)), 0o755); err != nil {
			return err
		}
		f, err := m.OpenFile(path.Join(dataDir, name), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o644)
		if err != nil {
			return err
		}
		_, err = f.WriteAt(b, 0)
		return errors.Join(err, f.Close())
	})
	if err == nil {
		err = m.SyncAll("/")
	}
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// chain is a writer that appends a number to one log after the other, each when the one before has acknowledged it.
type chain struct {
	logs    []int
	written bool
	acked   []atomic.Int64 // of all logs: numbers acknowledged
}

func (c *chain) run(n *node, pid int64, from, to int32) error {
	for i := from; i < to; i++ {
		for _, at := range c.logs {
			l, err := n.s.Partition(TP{Topic: fmt.Sprintf("t%02d", at)})
			if err == nil && c.written {
				_, err = put(l, oneBatch(pid, i, fmt.Sprint(i)))
			} else if err == nil {
				_, err = putDurable(l, oneBatch(pid, i, fmt.Sprint(i)))
			}
			if err != nil {
				return err
			}
			c.acked[at].Store(int64(i) + 1)
		}
	}
	return nil
}

// TestImageCause: in an image no log is ahead of the one its number came from, and every number acknowledged before is
// there. That is what keeps a decision and its markers together.
func TestImageCause(t *testing.T) {
	for _, written := range []bool{false, true} {
		t.Run(fmt.Sprint("written ", written), func(t *testing.T) {
			const topics, images, burst = 30, 8, 20
			n := mustStart(t, vfs.NewMem(), func(c *Config) { c.Written = written })
			defer mustClose(t, n)
			acked := make([]atomic.Int64, topics)
			// One chain goes with the order in which the logs are looked at, one against it.
			chains := []*chain{{written: written, acked: acked}, {written: written, acked: acked}}
			for i := range topics {
				n.create(t, fmt.Sprintf("t%02d", i), 1, map[string]string{"internal.segment.bytes": "2000"})
				chains[i%2].logs = append(chains[i%2].logs, i)
			}
			slices.Reverse(chains[1].logs)
			for round := range int32(images) {
				var work sync.WaitGroup
				for pid, c := range chains {
					work.Go(func() {
						if err := c.run(n, int64(pid), round*burst, (round+1)*burst); err != nil {
							t.Error(err)
						}
					})
				}
				for acked[round].Load() < int64(round*burst+burst/2) && !t.Failed() {
					runtime.Gosched()
				}
				least := make([]int, topics)
				for i := range acked {
					least[i] = int(acked[i].Load())
				}
				image, err := n.s.Image()
				work.Wait()
				if err != nil {
					t.Fatal(err)
				}
				compareChains(t, writeImage(t, image), chains, least)
				image.Close()
			}
		})
	}
}

// compareChains opens a copy and holds its logs against one another and against what was acknowledged before.
func compareChains(t *testing.T, disk *vfs.Mem, chains []*chain, least []int) {
	t.Helper()
	n := mustStart(t, disk, nil)
	defer mustClose(t, n)
	if r := n.s.Recovery(); r.Offline > 0 || r.CutBytes > 0 {
		t.Fatalf("%+v", r)
	}
	for _, c := range chains {
		before := -1
		for _, at := range c.logs {
			held := len(readAll(log(t, n, fmt.Sprintf("t%02d", at), 0)))
			if held < least[at] {
				t.Errorf("log %d holds %d records, %d were acknowledged before", at, held, least[at])
			}
			if before >= 0 && held > before {
				t.Errorf("log %d holds %d records, the one before it only %d", at, held, before)
			}
			before = held
		}
	}
}

// TestImageHeld: what an image needs stays, and what waits for it goes on afterwards.
func TestImageHeld(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), nil)
	defer mustClose(t, n)
	topic := n.create(t, "gone", 2, nil)
	n.create(t, "kept", 1, nil)
	for i := range int32(3) {
		if _, err := putDurable(log(t, n, "gone", 1), oneBatch(1, i, fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
	}
	image, err := n.s.Image()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.s.Image(); !errors.Is(err, ErrImaged) {
		t.Fatalf("a second image: %v", err)
	}
	if err := n.s.DeleteTopic(topic.ID, nil); !errors.Is(err, ErrImaged) {
		t.Fatalf("deleting a topic that is being copied: %v", err)
	}
	if _, err := n.s.Partition(TP{Topic: "gone"}); !errors.Is(err, ErrUnknownTopic) {
		t.Fatalf("a topic in deletion: %v", err)
	}
	copied := mustStart(t, writeImage(t, image), nil)
	if got := readAll(log(t, copied, "gone", 1)); len(got) != 3 {
		t.Fatalf("in the copy: %v", got)
	}
	mustClose(t, copied)
	image.Close()
	image.Close()
	if left := n.s.Interrupted(); len(left) != 1 || n.s.DeleteTopic(left[0].ID, nil) != nil {
		t.Fatalf("the deletion does not go on: %v", left)
	}
	n.create(t, "gone", 1, nil)
}

// TestImageOffline: a copy without a partition would not hold what was acknowledged.
func TestImageOffline(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, nil)
	n.create(t, "a", 1, nil)
	undo := m.FailSync(dataDir+"/a-0/*.log", 1, errDead)
	if _, err := putDurable(log(t, n, "a", 0), oneBatch(1, 0, "x")); !errors.Is(err, plog.ErrOffline) {
		t.Fatal(err)
	}
	undo()
	_, err := n.s.Image()
	if off, ok := errors.AsType[*OfflineError](err); !ok || off.TP.Topic != "a" {
		t.Fatalf("%v", err)
	}
	if err := n.s.Reopen(TP{Topic: "a"}); err != nil {
		t.Fatal(err)
	}
	image, err := n.s.Image()
	if err != nil {
		t.Fatal(err)
	}
	image.Close()
	mustClose(t, n)
	if _, err := n.s.Image(); !errors.Is(err, ErrClosed) {
		t.Fatalf("of a closed store: %v", err)
	}
}

// TestImageWhileReopened: a partition that was not open when the image came to it fails it, also if it serves again a
// moment later and no fault is known any more.
func TestImageWhileReopened(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), nil)
	defer mustClose(t, n)
	p := n.create(t, "t", 1, nil).parts[0]
	l := p.log.Swap(nil)
	defer p.log.Store(l)
	var offline *OfflineError
	if _, err := n.s.Image(); !errors.As(err, &offline) || err.Error() == "" {
		t.Errorf("%v", err)
	}
}
