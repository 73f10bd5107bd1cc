package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/testkit/rawclient"
)

func TestABackfillIntoANewTopicAgesFromItsArrival(t *testing.T) {
	t.Parallel()
	r := startBehind(t)
	r.add(5 * time.Hour)
	r.commit("g", 0)
	frontWant(t, "begin", r.c.BeginQueue(r.ctx, "q", "t"), nil)

	wantGauge(r.node, ageMetric, "g", 0.001, 300)
	wantGauge(r.node, dueAgeMetric, "q", 0.001, 300)
}

func TestABackfillIntoATopicWithoutAReaderAgesFromItsArrival(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startBehind(t)
		r.restart(t)
		time.Sleep(time.Second)

		r.add(5 * time.Hour)
		time.Sleep(time.Minute)

		r.commit("g", 0)
		wantWaited(r.node, "g", time.Minute)
	})
}

func TestABackfillKeepsItsAgeThroughAFailover(t *testing.T) {
	for name, replicas := range map[string]int{"three replicas": 3, "one replica": 1} {
		runInBubble(t, name, func(t *testing.T) {
			c, id := startTrio(t, nil), groupIn(0, "g")
			first := c.coordinator(id).nodeID
			c.create("t1", 1, []int32{(first+1)%3 + 1, first%3 + 1, first}[:replicas]...)
			time.Sleep(time.Minute)

			arrived := c.backfill("t1")
			mustCommitOn(c.node(first), id, 0)

			c.crash(first)
			next := c.coordinator(id)
			time.Sleep(time.Minute)
			wantWaited(next, id, time.Since(arrived))
		})
	}
}

// Its log stands still meanwhile, and it still takes its replica to be in sync.
func TestRecordsThatANodeMissedWhileCutOffDoNotLookNew(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, id := startTrio(t, nil), groupIn(0, "g")
		first := c.coordinator(id).nodeID
		c.create("t1", 1)
		c.isolate(first)
		c.awaitISR("t1", 2)
		time.Sleep(15 * time.Second) // until it knows that it is cut off

		arrived := c.backfill("t1")
		mustCommitOn(c.coordinator(id), id, 0)
		time.Sleep(2 * time.Minute)

		c.heal()
		c.awaitISR("t1", 3)
		eventually(t, "the first coordinator", func() bool {
			electAll := &kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: 10_000}
			call[*kmsg.ElectLeadersResponse](t, c.node(first).dial(), electAll)
			return c.coordinator(id).nodeID == first
		})
		wantWaited(c.node(first), id, time.Since(arrived))
	})
}

// backfill appends records with timestamps from five hours ago.
func (c *trio) backfill(topic string) (arrived time.Time) {
	c.t.Helper()
	batch := rawclient.BatchAt(time.Now().Add(-5*time.Hour).UnixMilli(), 0, -1, -1, -1, 10, 1)
	leader := c.node(c.leader(topic, 0))
	if code := produced(c.t, leader.dial(), rawclient.Produce(9, topic, 0, batch)).ErrorCode; code != 0 {
		c.t.Fatalf("produce: code %d", code)
	}
	return time.Now()
}

// wantWaited allows for the time between two polls, and for the quarter that thinning the samples may add.
func wantWaited(n *node, group string, waited time.Duration) {
	n.t.Helper()
	got := scrape(n.t, n.metrics)[fmt.Sprintf("%s{group=%q}", ageMetric, group)]
	if got < waited.Seconds() || got > 1.25*waited.Seconds()+10 {
		n.t.Errorf("the age of %s is %v s, want %v", group, got, waited)
	}
}
