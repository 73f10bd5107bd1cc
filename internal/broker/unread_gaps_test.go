package broker

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
	"sekali/internal/front/dates"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/testkit/slow"
	"sekali/meta"
)

// No scrape comes between the first one and the last commit. Both groups pass the same offsets, but streams does so
// before they are deleted.
func TestLossBetweenTwoLooksWithoutAReplica(t *testing.T) {
	inBubble(t, testLossBetweenTwoLooksWithoutAReplica)
}

func testLossBetweenTwoLooksWithoutAReplica(t *testing.T) {
	c := startTrio(t, nil)
	slow, streams := groupIn(0, "slow"), groupIn(0, "streams")
	n := c.coordinator(slow)
	leader := c.node(n.nodeID%3 + 1)
	c.create("t1", 1, leader.nodeID)

	batch := rawclient.BatchAt(time.Now().UnixMilli(), 0, -1, -1, -1, 10, 1)
	eventually(t, "the records", func() bool {
		return produced(t, leader.dial(), rawclient.Produce(9, "t1", 0, batch)).ErrorCode == 0
	})
	mustCommitOn(n, slow, 2)
	mustCommitOn(n, streams, 2)
	wantGauge(n, ageMetric, slow, 0.001, 300)

	mustCommitOn(n, streams, 6)
	frontWant(t, "trim", leader.Front().As(front.Owner).Trim(frontContext(t), offsetIn("t1", 6)), nil)
	eventually(t, "a fetch out of range", func() bool {
		fetched := call[*kmsg.FetchResponse](t, leader.dial(), rawclient.Fetch(12, "t1", 0, 2))
		return fetched.Topics[0].Partitions[0].ErrorCode == kerr.OffsetOutOfRange.Code
	})

	mustCommitOn(n, slow, 10)
	wantGauge(n, lostMetric, slow, 4, 4)
	wantGauge(n, lostMetric, streams, 0, 0)
}

// awaitNoRecords waits until the metadata says of some deleted offsets that they had no records.
func awaitNoRecords(n *node) {
	n.t.Helper()
	eventually(n.t, "the stored gap", func() bool { return countKeys(n, "norecords/") > 0 })
}

func countKeys(n *node, prefix string) (count int) {
	n.t.Helper()
	state, _, err := n.meta.Snapshot(n.t.Context())
	frontWant(n.t, "snapshot", err, nil)

	state.Range(prefix, func(meta.Item) bool { count++; return true })
	return count
}

func TestDeletedTailWithoutRecordsIsNoLossAfterARestart(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	tails := map[string]func(behindNode){
		"aborted": func(r behindNode) { r.transact(errors.New("abort"), 4) },
		"duplicates": func(r behindNode) {
			storedAt(r.t, retryIDs(r.t, r.node, 0, 1000, 0, "a", "b"), 0)
		},
	}

	for name, appendTail := range tails {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startBehind(t)
			frontWant(t, "alter", r.c.EnsureTopic(r.ctx, "t", 1, frontWindow), nil)
			frontWant(t, "append", frontAppend(r.ctx, r.c, "t", idRecords("a", "b")), nil)
			appendTail(r)

			r.commit("done", 2)
			r.commit("stopped", 0)
			wantGauge(r.node, ageMetric, "done", 0, 0)
			r.trim(4)
			wantGauge(r.node, lostMetric, "done", 0, 0)
			awaitNoRecords(r.node)

			r.stop()
			n := start(t, func(c *Config) {
				frontConfig(c)
				c.Store.FS = r.cfg.Store.FS
			})
			wantGauge(n, lostMetric, "stopped", 4, 4)
			wantGauge(n, lostMetric, "done", 0, 0)
		})
	}
}

func TestDeletedTailWithoutRecordsIsNoLossAfterAFailover(t *testing.T) {
	inBubble(t, testDeletedTailWithoutRecordsIsNoLossAfterAFailover)
}

func testDeletedTailWithoutRecordsIsNoLossAfterAFailover(t *testing.T) {
	c := startTrio(t, frontConfig)
	ctx, done, stopped := frontContext(t), groupIn(0, "done"), groupIn(0, "stopped")
	n := c.coordinator(done)
	leader := c.node(n.nodeID%3 + 1)
	c.create("t", 1, leader.nodeID)

	r := behindNode{node: leader, ctx: ctx, c: leader.Front().As(front.Owner)}
	r.add(0, 0)
	r.transact(errors.New("abort"), 4)
	r.commit(done, 2)
	r.commit(stopped, 0)
	wantGauge(n, ageMetric, stopped, 0.001, 300)
	wantGauge(n, ageMetric, done, 0, 0)

	r.trim(4)
	wantGauge(n, lostMetric, stopped, 4, 4)
	awaitNoRecords(n)

	c.stop(n.nodeID)
	n = c.coordinator(done)
	wantGauge(n, lostMetric, stopped, 4, 4)
	wantGauge(n, lostMetric, done, 0, 0)
}

// startBeforeSlowBucket returns a node whose topic has a record and a marker, in a bucket that responds only once the
// channel is closed.
func startBeforeSlowBucket(t *testing.T) (behindNode, chan struct{}) {
	b, release := newBucket(), make(chan struct{})
	r := startBehind(t, tiersTo(t, b), func(c *Config) { c.Groups.RetainCheckMs = 10 })
	frontWant(t, "alter", r.c.EnsureTopic(r.ctx, "t", 1, tieredTopic()), nil)
	r.transact(nil, 2)
	tieredAt(r.node).awaitMoved(2)

	r.stop()
	b.held.Store(&release)
	fs := r.cfg.Store.FS
	r.node = start(t, func(c *Config) {
		frontConfig(c)
		tiersTo(t, b)(c)
		c.Store.FS, c.Log, c.Groups.RetainCheckMs = fs, r.cfg.Log, 10
	})
	return r, release
}

// expire commits an offset that expires at once.
func (r behindNode) expire(group string, offset int64) {
	req := commitRequest(4, group, [16]byte{}, offset)
	req.Topics[0].Topic, req.RetentionTimeMillis = "t", 1
	eventually(r.t, "the commit", func() bool { return commitCode(r.t, r.dial(), req) == 0 })
}

func TestExpiryJustBeforeAStopIsTold(t *testing.T) {
	t.Parallel()
	r, release := startBeforeSlowBucket(t)
	defer close(release)

	r.expire("done", 2)
	r.expire("stopped", 0)
	eventually(t, "the expiry", func() bool { return scrape(t, r.metrics)["sekali_group_offsets_expired_total"] == 2 })

	r.stop()
	if !r.said.has(`could check" group=stopped offsets=2 first_ranges=t-0:0-1`) || r.said.has(`could check" group=done`) {
		t.Errorf("the log has %s", r.said)
	}
}

func TestExpiryIsJudgedOnlyByWhatWasRead(t *testing.T) {
	t.Parallel()
	r, release := startBeforeSlowBucket(t)

	r.expire("done", 1)
	r.expire("stopped", 0)
	time.Sleep(2 * dates.Wait)
	close(release)

	eventually(t, "the warning", func() bool {
		r.expire("other", 2) // each expiry has the waiting ones judged
		return r.said.has(`all records" group=stopped offsets=2`)
	})
	r.stop()
	if r.said.has(`all records" group=done`) {
		t.Errorf("the log has %s", r.said)
	}
}
