package broker

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/front"
	"sekali/internal/storage/plog"
	"sekali/internal/testkit/rawclient"
)

// wantResumed checks that a fetch at a deleted offset of t takes a consumer to next, and that one at the offset before
// is out of range.
func wantResumed(n *node, offset, next int64) {
	t := n.t
	t.Helper()
	eventually(t, "an error for the deleted record", func() bool {
		return fetched(t, n.dial(), rawclient.Fetch(12, "t", 0, offset-1)).ErrorCode == kerr.OffsetOutOfRange.Code
	})

	got := fetched(t, n.dial(), rawclient.Fetch(12, "t", 0, offset))
	all := batches(t, got.RecordBatches)
	if len(all) != 1 {
		t.Fatalf("a fetch at %d gets %d batches and the code %d", offset, len(all), got.ErrorCode)
	}
	if end := all[0].LastOffset() + 1; end != next {
		t.Fatalf("a fetch at %d leads to %d, want %d", offset, end, next)
	}
}

// retire has retention delete all of t.
func (r behindNode) retire(end int64) {
	r.t.Helper()
	frontWant(r.t, "alter", r.c.EnsureTopic(r.ctx, "t", 1, map[string]string{"retention.bytes": "0"}), nil)
	l := r.store.Catalog().ByName["t"].Partitions[0]
	eventually(r.t, "retention", func() bool { return plog.Tiered(l).LogStart() == end })
	frontWant(r.t, "alter", r.c.EnsureTopic(r.ctx, "t", 1, map[string]string{"retention.bytes": "-1"}), nil)
}

var deletions = map[string]func(behindNode, int64){
	"retention": behindNode.retire,
	"trim":      behindNode.trim,
	"two trims": func(r behindNode, end int64) {
		r.trim(end - 1)
		r.trim(end)
	},
}

func TestConsumerThatMissedNoRecordResumesAtTheLogStart(t *testing.T) {
	// Each log has its last record at 0, and ends at 4.
	logs := map[string]func(behindNode){
		"transactions": func(r behindNode) {
			r.transact(nil, 2)
			r.transact(errors.New("abort"), 4)
		},
		"duplicates": func(r behindNode) {
			frontWant(r.t, "alter", r.c.EnsureTopic(r.ctx, "t", 1, frontWindow), nil)
			retryIDs(r.t, r.node, 0, 1000, 0, "a", "a", "a")
			retryIDs(r.t, r.node, 0, 1000, 3, "a")

			off := map[string]string{"sekali.dedup.window.ms": "0"} // or retention would wait for the ids' files
			frontWant(r.t, "alter", r.c.EnsureTopic(r.ctx, "t", 1, off), nil)
		},
	}

	for how, deleteBelow := range deletions {
		for what, fill := range logs {
			runInBubble(t, how+" of "+what, func(t *testing.T) {
				r := startBehind(t)
				fill(r)
				deleteBelow(r, 4)
				wantResumed(r.node, 1, 4)

				r.add(0)
				r.stop()
				r = startBehind(t, func(c *Config) { c.Store.FS = r.cfg.Store.FS })
				wantResumed(r.node, 1, 5)

				r.trim(5)
				wantError(t, "a fetch before a deleted record", fetched(t, r.dial(), rawclient.Fetch(12, "t", 0, 1)).ErrorCode,
					kerr.OffsetOutOfRange)
			})
		}
	}
}

func TestConsumerResumesAfterADeletionInTheBucket(t *testing.T) {
	for how, deleteBelow := range deletions {
		runInBubble(t, how, func(t *testing.T) {
			r := startBehind(t, tiersTo(t, newBucket()))
			frontWant(t, "alter", r.c.EnsureTopic(r.ctx, "t", 1, tieredTopic()), nil)
			r.transact(nil, 2)
			r.transact(errors.New("abort"), 4)
			tieredAt(r.node).awaitMoved(4)

			deleteBelow(r, 4)
			wantResumed(r.node, 1, 4)
		})
	}
}

func TestConsumerResumesAtANewLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTrio(t, frontConfig)
		c.create("t", 1, 1, 2, 3)
		r := behindNode{node: c.node(1), ctx: frontContext(t), c: c.node(1).Front().As(front.Owner)}
		r.transact(nil, 2)
		r.add(0)

		r.trim(2)
		c.crash(1)
		wantResumed(c.node(c.leader("t", 0)), 1, 3)
	})
}

func TestOnlyOwnReadersOfCommittedRecordsResume(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startBehind(t)
		r.transact(nil, 2)
		r.trim(2)

		page, err := r.c.Read(r.ctx, offsetIn("t", 1), front.ReadOptions{})
		if err != nil || page.Next.Offset != 2 {
			t.Errorf("the read leads to %d (%v), want 2", page.Next.Offset, err)
		}

		_, err = r.c.Read(r.ctx, offsetIn("t", 1), front.ReadOptions{Uncommitted: true})
		frontWant(t, "a read of all records", err, front.ErrOutOfRange)
	})
}

func TestWarningNamesWhereAGroupWentOnAfterALoss(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startBehind(t)
		r.transact(nil, 2)
		r.add(0, 0, 0)
		r.commit("slow", 0)
		r.commit("done", 1)
		r.trim(2)
		wantGauge(r.node, lostMetric, "slow", 2, 2)

		r.commit("done", 5)
		r.commit("slow", 5)
		eventually(t, "the warning", func() bool {
			return r.said.has(`group=slow partitions=1 first_commits="t-0:5 (log start 2)"`)
		})

		time.Sleep(time.Minute)
		if r.said.has(`still exist" group=done`) {
			t.Errorf("the log has %s", r.said)
		}
	})
}
