package store

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"sekali/internal/storage/plog"
	"sekali/meta"
)

// assign stores the nodes of partition 0; without any, its key is missing.
func (w *trio) assign(topic *Topic, nodes ...byte) {
	_, err := w.meta.Txn(context.Background(), nil, []meta.Op{{Key: placeKey(topic.ID, 0), Value: nodes}})
	ok(w.t, err)
	synctest.Wait()
}

func TestEvictedCopyIsRemovedForGood(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		n := w.nodes[1]
		topic := n.create("pay", 1)
		var uncommitted error
		n.write("pay", 1, 2, "a", "b", "c").AfterCommitted(1, 3, &plog.Waiter{Fn: func(err error) { uncommitted = err }})
		n.tick(3)
		w.assign(topic)
		n.tick(1)
		same(t, "without a key", n.dirs(), "pay-0")
		w.assign(topic, 2, 3)
		n.tick(1)
		same(t, "moved", n.dirs())
		if !errors.Is(uncommitted, plog.ErrDeposed) {
			t.Errorf("a waiter got %v", uncommitted)
		}
		n.stop()
		w.assign(topic, 1, 2, 3)
		n.start()
		same(t, "lost", n.lost())
		same(t, "offsets", []plog.Offsets{n.log("pay", 0).Offsets()}, plog.Offsets{})
	})
}

func TestCopyThatReturnsBeforeItsRemovalIsNotShown(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		n := w.nodes[1]
		topic := n.create("pay", 1)
		n.write("pay", 1, 1, "a")
		err := n.s.Seed(TP{Topic: "pay"}, func(plog.PutFile) (Marks, error) {
			n.s.lockDisk()
			w.assign(topic, 2)
			w.assign(topic, 1, 2)
			if _, err := n.s.Partition(TP{Topic: "pay"}); !errors.Is(err, ErrPending) {
				t.Errorf("before the removal: %v", err)
			}
			n.s.unlockDisk()
			synctest.Wait()
			same(t, "the new log's end", []int64{n.log("pay", 0).Offsets().End}, 0)
			n.write("pay", 2, 1, "b")
			return Marks{}, nil
		})
		if !errors.Is(err, ErrNotHosted) {
			t.Errorf("an image for the earlier stay: %v", err)
		}
		same(t, "the end", []int64{n.log("pay", 0).Offsets().End}, 1)
	})
}

func TestTopicDeletedAndRecreatedDuringAnEviction(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		n, other := w.nodes[1], w.nodes[2]
		topic := n.create("pay", 1)
		n.write("pay", 1, 1, "a")
		n.s.lockDisk()
		w.assign(topic, 2)
		other.remove(topic)
		other.create("pay", 1)
		n.s.unlockDisk()
		n.tick(2)
		same(t, "directories", n.dirs(), "pay-0")
		same(t, "the end", []int64{n.log("pay", 0).Offsets().End}, 0)
	})
}

func TestCutFilesOutliveTheirReplica(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		n := w.nodes[1]
		topic := n.create("pay", 1)
		cut := func(epoch int32, value string) {
			_, err := plog.KeepTail(n.write("pay", epoch, 0, value), 0)
			ok(t, err)
		}
		cut(1, "replaced")
		ok(t, n.s.Discard(TP{Topic: "pay"}))
		cut(2, "moved")
		w.assign(topic, 2, 3)
		n.tick(2)
		same(t, "directories", n.dirs())
		n.cutPower()
		n.start()
		for suffix, value := range map[string]string{".cut": "replaced", ".cut.1": "moved"} {
			kept := topFile(t, n.fs, "sekali.cut/pay-0/00000000000000000000"+suffix)
			equal(t, value, strings.Contains(string(kept), value), true)
		}
	})
}
