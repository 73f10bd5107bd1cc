package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/health/diagnosis"
	"sekali/internal/share"
	"sekali/internal/testkit/rawclient"
)

const (
	ageMetric  = "sekali_group_oldest_age_seconds"
	lostMetric = "sekali_group_lost_records"
	usedMetric = "sekali_group_retention_used_ratio"

	lossWarning = "records were deleted before a group had read them"
)

// behindNode is a node with the topic t, which keeps records for ten hours.
type behindNode struct {
	*node
	ctx  context.Context
	c    front.Caller
	said *transcript
}

func startBehind(t *testing.T, change ...func(*Config)) behindNode {
	said := new(transcript)
	n := start(t, func(c *Config) {
		frontConfig(c)
		c.Log = slog.New(slog.NewTextHandler(said, nil))
		for _, fn := range change {
			fn(c)
		}
	})

	r := behindNode{n, frontContext(t), n.Front().As(front.Owner), said}
	frontWant(t, "create", r.c.EnsureTopic(r.ctx, "t", 1, map[string]string{"retention.ms": "36000000"}), nil)
	return r
}

// add appends a record for each age.
func (r behindNode) add(ages ...time.Duration) {
	r.t.Helper()
	var records []front.Record
	for _, age := range ages {
		records = append(records, front.Record{Time: time.UnixMilli(r.clk.Wall()).Add(-age)})
	}
	frontWant(r.t, "append", frontAppend(r.ctx, r.c, "t", records), nil)
}

// transact appends a record and a marker, and waits until the log is stable up to end.
func (r behindNode) transact(outcome error, end int64) {
	r.t.Helper()
	frontWant(r.t, "transaction", r.c.Transact(r.ctx, func(tx *front.Tx) error {
		return errors.Join(txAppend(r.ctx, "t", "x")(tx), outcome)
	}), outcome)

	l := r.store.Catalog().ByName["t"].Partitions[0]
	eventually(r.t, "the marker", func() bool { return l.Offsets().Stable == end })
}

func (r behindNode) commit(group string, offset int64) {
	r.t.Helper()
	frontWant(r.t, "commit", r.c.Commit(r.ctx, group, []front.Position{offsetIn("t", offset)}), nil)
}

func (r behindNode) trim(offset int64) {
	r.t.Helper()
	frontWant(r.t, "trim", r.c.Trim(r.ctx, offsetIn("t", offset)), nil)
}

// wantGauge scrapes until a group's metric lies in a range.
func wantGauge(n *node, metric, group string, least, most float64) {
	n.t.Helper()
	name := fmt.Sprintf("%s{group=%q}", metric, group)
	eventually(n.t, fmt.Sprintf("%s from %v to %v", name, least, most), func() bool {
		got, shown := scrape(n.t, n.metrics)[name]
		return shown && least <= got && got <= most
	})
}

// wantAge allows for the time that a test takes.
func wantAge(n *node, metric, group string, age time.Duration) {
	n.t.Helper()
	wantGauge(n, metric, group, age.Seconds(), (age + 5*time.Minute).Seconds())
}

func TestGroupAge(t *testing.T) {
	t.Parallel()
	r := startBehind(t)
	r.add(5*time.Hour, 2*time.Hour)
	r = r.restarted(t)
	r.transact(nil, 4)
	r.transact(errors.New("abort"), 6)
	for group, offset := range map[string]int64{"first": 0, "second": 1, "done": 3} {
		r.commit(group, offset)
	}

	wantAge(r.node, ageMetric, "first", 5*time.Hour)
	wantAge(r.node, ageMetric, "second", 2*time.Hour)
	wantGauge(r.node, usedMetric, "first", 0.5, 0.51)
	wantGauge(r.node, ageMetric, "done", 0, 0)
	wantGauge(r.node, "sekali_group_lag", "done", 0, 0)
	r.page("groups").has("first Empty classic 0 1 6 5 h", "done Empty classic 0 1 0 none 0")
	r.page("group?id=second").has("Oldest unread 2 h", "! Lost 0 offsets")
	r.page("").has(`group "first" is behind: a record has waited 5 h`, `!"done"`)

	const fetches = "sekali_fetch_seconds_count"
	before := scrape(t, r.metrics)[fetches]
	scrape(t, r.metrics)
	if after := scrape(t, r.metrics)[fetches]; before == 0 || after != before {
		t.Errorf("the first scrapes made %v fetches, and further ones %v", before, after-before)
	}

	r.add(time.Hour)
	wantGauge(r.node, ageMetric, "done", 0.001, 300) // from its arrival
	r.commit("first", 7)
	wantGauge(r.node, ageMetric, "first", 0, 0)
}

func TestAQueueHasABacklogInATopicThatWasCreatedAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		must(queueadmin.Ensure(r.ctx, r.c, "q", "t", nil))
		frontWant(t, "delete", r.c.DeleteTopic(r.ctx, "t"), nil)
		frontWant(t, "create", r.c.EnsureTopic(r.ctx, "t", 2, nil), nil)

		r.add(0, 0, 0)
		time.Sleep(time.Minute)
		r.wantDueFor("q", time.Minute)
		wantGauge(r.node, dueRecordsMetric, "q", 3, 3)
		r.wantStalled("q", diagnosis.NoWorker)
		if q := r.describedQueue("q"); q.Depth != 3 || len(q.Problems) > 0 {
			t.Errorf("the queue has the depth %d, and the problems %q", q.Depth, q.Problems)
		}
	})
}

func TestRecordFromTheFutureAgesFromWhenItWasSeen(t *testing.T) {
	t.Parallel()
	r := startBehind(t)
	r.add(-30 * time.Minute)
	r.commit("g", 0)
	wantGauge(r.node, ageMetric, "g", 0.02, 300)
}

func TestUnreadBytesUseUpRetention(t *testing.T) {
	t.Parallel()
	r := startBehind(t)
	r.add(0, 0, 0, 0)
	r.commit("g", 2)

	size := r.store.Catalog().ByName["t"].Partitions[0].Size()
	frontWant(t, "alter", r.c.EnsureTopic(r.ctx, "t", 1, map[string]string{"retention.bytes": fmt.Sprint(2 * size)}), nil)
	wantGauge(r.node, usedMetric, "g", 0.25, 0.25)
}

func TestOldestGroupIsShownAmongManyThatLagMore(t *testing.T) {
	t.Parallel()
	r := startBehind(t)
	r.add(0, 0, time.Hour)
	r = r.restarted(t)
	for i := range 500 {
		r.commit(fmt.Sprint("busy", i), 0)
	}
	r.commit("stopped", 2)
	wantAge(r.node, ageMetric, "stopped", time.Hour)
}

func TestGroupAgeOfTieredRecords(t *testing.T) {
	t.Parallel()
	b := newBucket()
	p, fs := startTiered(t, b)
	p.stop() // the next node goes by the timestamps
	p = tieredAt(startNodeOn(t, fs, tiersTo(t, b)).node)

	err := p.Front().As(front.Owner).Commit(frontContext(t), "g", []front.Position{offsetIn("t", 3)})
	frontWant(t, "commit", err, nil)

	// The age that a scrape shows lies between those of the record at its beginning and at its end.
	isAgeOfRecord := func() bool {
		age := func() float64 { return float64(time.Now().UnixMilli()-rawclient.Time-3) / 1000 }
		least := age()
		got := scrape(t, p.metrics)[ageMetric+`{group="g"}`]
		return least <= got && got <= age()
	}
	eventually(t, "the age", isAgeOfRecord)

	b.down.Store(true)
	before := scrape(t, p.metrics)["sekali_fetch_seconds_count"]
	if !isAgeOfRecord() || scrape(t, p.metrics)["sekali_fetch_seconds_count"] != before {
		t.Error("a further scrape has read the record again")
	}
	wantGauge(p.node, lostMetric, "g", 0, 0)
}

func TestLossIsToldOnce(t *testing.T) {
	t.Parallel()
	r := startBehind(t)
	r.add(make([]time.Duration, 20)...)
	r.commit("billing", 2)
	r.commit("audit", 20)

	r.trim(11)
	wantGauge(r.node, lostMetric, "billing", 9, 9)
	r.trim(20)
	wantGauge(r.node, lostMetric, "billing", 18, 18)
	wantGauge(r.node, "sekali_group_lag", "billing", 0, 0)
	wantGauge(r.node, lostMetric, "audit", 0, 0)
	r.page("group?id=billing").has("Lost 18 offsets were deleted unread", "Lag 0")
	r.page("").has(`group "billing" has lost 18 offsets`, `!"audit"`)

	r.commit("billing", 20)
	wantGauge(r.node, lostMetric, "billing", 18, 18)
	if strings.Count(r.said.String(), lossWarning) != 1 || !r.said.has("group=billing offsets=9 first_ranges=t-0:2-10") {
		t.Errorf("the log has %s", r.said)
	}
	if !r.said.has("sekali group reset-offsets") {
		t.Errorf("the advice does not end the alert of a quiet topic: %s", r.said)
	}

	r.stop()
	if strings.Count(r.said.String(), lossWarning) != 2 || !r.said.has("offsets=9 first_ranges=t-0:11-19") {
		t.Errorf("after the stop the log has %s", r.said)
	}
}

func TestLossIsToldAfterTheConsumerHasReturned(t *testing.T) {
	t.Parallel()
	r := startBehind(t)
	r.add(make([]time.Duration, 20)...)
	r.commit("billing", 2)
	r.commit("streams", 2)

	r.commit("streams", 10) // it deletes what it has committed
	r.trim(10)
	r.commit("billing", 15)
	r.commit("streams", 15)

	eventually(t, "the warning", func() bool { return r.said.has("group=billing offsets=8 first_ranges=t-0:2-9") })
	wantGauge(r.node, lostMetric, "billing", 8, 8)
	wantGauge(r.node, lostMetric, "streams", 0, 0)
}

func TestLossIsToldWithoutAScrapeAndForAnHour(t *testing.T) {
	t.Parallel()
	clk := clock.NewSim(rawclient.Time)
	r := startBehind(t, func(c *Config) { c.Clock = clk })
	passing := func(step time.Duration, what string, holds func() bool) {
		eventually(t, what, func() bool {
			clk.Advance(step)
			return holds()
		})
	}

	r.add(0, 0, 0, 0)
	r.commit("billing", 1)
	r.trim(4)
	passing(time.Second, "the warning", func() bool { return r.said.has("group=billing offsets=3") })

	r.commit("billing", 4)
	movedOn := clk.Mono()
	passing(time.Minute, "the end of the count", func() bool { return len(r.unread.Lost()) == 0 })
	if shown := clk.Mono() - movedOn; shown < 59*time.Minute || strings.Count(r.said.String(), lossWarning) != 1 {
		t.Errorf("the loss was shown for %v, and the log has %s", shown, r.said)
	}
}

func TestDeletedMarkersAreNoLoss(t *testing.T) {
	t.Parallel()
	r := startBehind(t)
	r.transact(nil, 2)
	r.transact(errors.New("abort"), 4)
	r.commit("done", 1)
	wantGauge(r.node, ageMetric, "done", 0, 0)

	r.trim(4)
	wantGauge(r.node, lostMetric, "done", 0, 0)
	if r.said.has(lossWarning) {
		t.Errorf("the log has %s", r.said)
	}

	// One record that the node has seen is a loss.
	r.add(time.Hour)
	wantGauge(r.node, ageMetric, "done", 0.001, 300) // from its arrival
	r.trim(5)
	wantGauge(r.node, lostMetric, "done", 1, 1)

	// The coordinator sees neither offset before its deletion, as during a downtime. The leader notes the marker.
	r.transact(nil, 7)
	r.trim(7)
	r.commit("before-marker", 6)
	wantGauge(r.node, lostMetric, "before-marker", 0, 0)
	if r.said.has("it was a transaction marker or a record") {
		t.Errorf("the log has %s", r.said)
	}

	r.add(0, 0)
	r.trim(9)
	r.commit("before-record", 8)
	wantGauge(r.node, lostMetric, "before-record", 0, 0)
	if strings.Count(r.said.String(), "it was a transaction marker or a record") != 1 {
		t.Errorf("the log has %s", r.said)
	}
}

func TestExpiryOfOffsetsWithUnreadRecordsIsALoss(t *testing.T) {
	t.Parallel()
	r := startBehind(t, func(c *Config) { c.Groups.RetainCheckMs = 10 })
	r.add(0, 0, 0)
	r.transact(nil, 5)

	for group, offset := range map[string]int64{"done": 4, "stopped": 1} {
		req := commitRequest(4, group, [16]byte{}, offset)
		req.Topics[0].Topic, req.RetentionTimeMillis = "t", 1
		eventually(t, "the commit", func() bool {
			r.coordinate()
			return commitCode(t, r.dial(), req) == 0
		})
	}

	eventually(t, "the warning", func() bool {
		return r.said.has(`offsets have expired before it had read all records" group=stopped offsets=4 first_ranges=t-0:1-4`)
	})
	eventually(t, "the expiry", func() bool { return scrape(t, r.metrics)["sekali_group_offsets_expired_total"] == 2 })
	wantGauge(r.node, lostMetric, "stopped", 4, 4)
	r.page("").has(`group "stopped" has lost 4 offsets`)

	r.stop()
	if r.said.has(`all records" group=done`) {
		t.Errorf("the log has %s", r.said)
	}
}

func TestAgeAndLossWithoutAReplicaOnTheCoordinator(t *testing.T) {
	inBubble(t, testAgeAndLossWithoutAReplicaOnTheCoordinator)
}

func testAgeAndLossWithoutAReplicaOnTheCoordinator(t *testing.T) {
	c := startTrio(t, nil)
	stopped, returns := groupIn(0, "stopped"), groupIn(0, "returns")
	n := c.coordinator(stopped)
	leader := c.node(n.nodeID%3 + 1)
	c.create("t1", 1, leader.nodeID)

	batch := rawclient.BatchAt(time.Now().UnixMilli(), 0, -1, -1, -1, 10, 1)
	eventually(t, "the records", func() bool {
		return produced(t, leader.dial(), rawclient.Produce(9, "t1", 0, batch)).ErrorCode == 0
	})
	time.Sleep(2 * time.Minute)

	mustCommitOn(n, stopped, 1)
	mustCommitOn(n, returns, 2)
	if age := scrape(t, n.metrics)[fmt.Sprintf("%s{group=%q}", ageMetric, stopped)]; age < 120 || age > 125 {
		t.Errorf("the age is %v s", age)
	}

	call[*kmsg.DeleteRecordsResponse](t, leader.dial(), &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 10_000,
		Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: "t1", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 6}}}}})
	wantGauge(n, lostMetric, stopped, 5, 5)
	mustCommitOn(n, returns, 10)
	wantGauge(n, ageMetric, returns, 0, 0)
	wantGauge(n, lostMetric, returns, 4, 4)
	wantAge(n, ageMetric, stopped, 2*time.Minute)

	c.cutBetween(n.nodeID, leader.nodeID)
	defer c.heal()
	wantGauge(n, "sekali_group_lag", stopped, 0, 0)
	wantAge(n, ageMetric, stopped, 2*time.Minute)
}

func TestQueueAgeCountsOnlyDueWork(t *testing.T) {
	t.Parallel()
	const dueMetric = "sekali_queue_due_age_seconds"
	r := startBehind(t)
	schedule := func(dueIn time.Duration) {
		due := front.Header{Name: share.NotBeforeHeader, Value: fmt.Append(nil, time.Now().Add(dueIn).UnixMilli())}
		record := front.Record{Time: time.Now().Add(-5 * time.Hour), Headers: []front.Header{due}}
		frontWant(t, "append", frontAppend(r.ctx, r.c, "t", []front.Record{record}), nil)
	}
	take := func() front.Receipt {
		got, err := r.c.Take(r.ctx, "q", "t", front.TakeOptions{MaxRecords: 1, Wait: rawclient.Wait})
		frontWant(t, "take", err, nil)
		return got.Receipts[0]
	}

	// No worker has seen these records.
	frontWant(t, "begin", r.c.BeginQueue(r.ctx, "q", "t"), nil)
	schedule(time.Hour)
	wantAge(r.node, "sekali_queue_oldest_age_seconds", "q", 5*time.Hour)
	wantGauge(r.node, dueMetric, "q", 0, 0)
	schedule(-2 * time.Hour)
	r = r.restarted(t) // a node that has not seen a record arrive goes by its times
	wantAge(r.node, dueMetric, "q", 2*time.Hour)
	wantGauge(r.node, usedMetric, "q", 0.2, 0.21)
	r.page("").has(`queue "q" is behind: a record has waited 2 h`)
	schedule(time.Hour)
	wantGauge(r.node, "sekali_queue_lag", "q", 3, 3)
	wantGauge(r.node, "sekali_queue_due_records", "q", 1, 1)

	receipt := take()
	wantAge(r.node, dueMetric, "q", 2*time.Hour)
	later := front.Verdict{Ack: front.Release, Delay: new(time.Hour)}
	frontWant(t, "release", r.c.Settle(r.ctx, later, receipt), nil)
	wantGauge(r.node, dueMetric, "q", 0, 0)
	wantGauge(r.node, "sekali_queue_due_records", "q", 0, 0)

	// A retry is due from the end of its delay, whatever its timestamp.
	r.add(3 * time.Hour)
	wantGauge(r.node, dueMetric, "q", 0.001, 300)
	r = r.restarted(t)
	wantAge(r.node, dueMetric, "q", 3*time.Hour)
	later.Delay = new(50 * time.Millisecond)
	frontWant(t, "release", r.c.Settle(r.ctx, later, take()), nil)
	wantGauge(r.node, dueMetric, "q", 0.001, 300)
}

func TestOrderedQueueAgeCountsAJobWhoseTurnHasCome(t *testing.T) {
	t.Parallel()
	const dueMetric = "sekali_queue_due_age_seconds"
	r := startBehind(t)
	must(queueadmin.Ensure(r.ctx, r.c, "q", "t", map[string]string{share.OrderedSetting: "true"}))

	job := front.Record{Key: []byte("account"), Time: time.Now().Add(-2 * time.Hour)}
	frontWant(t, "append", frontAppend(r.ctx, r.c, "t", []front.Record{job, job}), nil)
	r = r.restarted(t) // a node that has not seen a record arrive goes by its times

	// The only worker finishes the first job, and does not come back for the second.
	got, err := r.c.Take(r.ctx, "q", "t", front.TakeOptions{MaxRecords: 10, Wait: rawclient.Wait})
	frontWant(t, "take", err, nil)
	frontWant(t, "accept", r.c.Settle(r.ctx, front.Verdict{Ack: front.Accept}, got.Receipts...), nil)
	wantGauge(r.node, "sekali_queue_lag", "q", 1, 1)
	wantAge(r.node, dueMetric, "q", 2*time.Hour)

	r = r.restarted(t)
	wantAge(r.node, dueMetric, "q", 2*time.Hour)
}
