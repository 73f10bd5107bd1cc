package broker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
	"sekali/internal/front/fronttag"
	"sekali/internal/front/queueadmin"
	"sekali/internal/health/diagnosis"
)

const allClear = "Nothing needs attention"

// startWatched is startBehind for a test that lets minutes pass.
func startWatched(t *testing.T) behindNode {
	r := startBehind(t)
	r.ctx = t.Context()
	return r
}

func (r behindNode) describedQueue(queue string) *queueadmin.Queue {
	r.t.Helper()
	q, err := queueadmin.Describe(r.ctx, r.c, queue, r.clk.Wall())
	frontWant(r.t, "describe", err, nil)
	return q
}

func (n *node) wantStalled(id string, cause diagnosis.Cause) {
	n.t.Helper()
	name := fmt.Sprintf("sekali_group_stalled_seconds{cause=%q,group=%q}", cause, id)
	if _, shown := scrape(n.t, n.metrics)[name]; !shown {
		n.t.Errorf("there is no series %s", name)
	}
}

func TestTheOverviewNamesAStoppedGroupAndQueue(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.commit("g", 0)
		frontWant(t, "begin", r.c.BeginQueue(r.ctx, "q", "t"), nil)
		time.Sleep(2 * time.Minute)
		r.page("").has(allClear)

		r.add(0, 0, 0, 0)
		time.Sleep(2 * time.Minute)
		r.page("").has("!"+allClear, "!no group is stuck", "No warnings, but no all-clear",
			`group "g" is behind: a record has waited 2 min; no worker runs`,
			`queue "q" is behind: a record has waited 2 min; no worker runs`)
		for _, page := range []string{"groups", "group?id=g", "queues", "queue?id=q"} {
			r.page(page).has("No worker runs")
		}

		r.wantStalled("g", diagnosis.NoWorker)
		r.wantStalled("q", diagnosis.NoWorker)
		const next = "Start a worker. If you have, read its log: a node cannot tell that a failed login, or a request " +
			"for an unknown topic, came from a worker of this queue."
		if q := r.describedQueue("q"); q.Cause != string(diagnosis.NoWorker) || q.NextStep != next {
			t.Errorf("the queue is described as %+v", q)
		}

		time.Sleep(14 * time.Minute)
		r.page("").has("2 things need attention")
	})
}

func TestARestartGivesAStoppedGroupNoAllClear(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.commit("g", 0)
		r.add(0, 0)
		time.Sleep(5 * time.Minute)

		r = r.restarted(t)
		for range 40 {
			r.page("").has("!"+allClear, `group "g"`)
			time.Sleep(time.Second)
		}
		r.wantStalled("g", diagnosis.NoWorker)

		// A group that catches up is fine as soon as it has moved.
		r = r.restarted(t)
		r.page("").has("!" + allClear)
		r.commit("g", 1)
		r.page("").has(allClear)
	})
}

// A queue has no state in an added partition until a worker fetches from it.
func TestAJobInAnAddedPartitionWaits(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		frontWant(t, "begin", r.c.BeginQueue(r.ctx, "q", "t"), nil)
		grow := &kmsg.CreatePartitionsRequest{TimeoutMillis: 10_000}
		grow.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 3}}
		if code := call[*kmsg.CreatePartitionsResponse](t, r.dial(), grow).Topics[0].ErrorCode; code != 0 {
			t.Fatalf("the topic does not grow: code %d", code)
		}
		time.Sleep(time.Minute)
		r.page("").has(allClear)

		frontWant(t, "append", frontAppend(r.ctx, r.c, "t", []front.Record{{Partition: new(int32(1))}}), nil)
		time.Sleep(2 * time.Minute)
		r.page("").has("!"+allClear, `queue "q" is behind`)
		r.page("queue?id=q").has("No worker runs", "Depth 1")
		wantGauge(r.node, "sekali_queue_lag", "q", 1, 1)
		wantGauge(r.node, "sekali_queue_due_records", "q", 1, 1)
		if q := r.describedQueue("q"); q.Depth != 1 || q.OldestMs <= 0 || q.Cause != string(diagnosis.NoWorker) {
			t.Errorf("the queue is described as %+v", q)
		}
		said, err := queueadmin.Explain(r.ctx, r.c, "q", front.Position{Partition: 1})
		if err != nil || said != "waits for its delivery" {
			t.Errorf("the job %s: %v", said, err)
		}

		got, err := r.c.Take(r.ctx, "q", "t", front.TakeOptions{MaxRecords: 1, Wait: time.Second})
		frontWant(t, "take", err, nil)
		frontWant(t, "accept", r.c.Acknowledge(r.ctx, front.Accept, got.Receipts...), nil)
		r.page("").has(allClear)
	})
}

func TestAnAddedPartitionWithoutALeaderMayHaveJobs(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, id := startTrio(t, frontConfig), groupIn(0, "q")
		n, ctx := c.coordinator(id), t.Context()
		caller, other := n.Front().As(front.Owner), n.nodeID%3+1
		c.create("t1", 1, n.nodeID)
		frontWant(t, "begin", caller.BeginQueue(ctx, id, "t1"), nil)

		grow := &kmsg.CreatePartitionsRequest{TimeoutMillis: 10_000}
		grow.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "t1", Count: 2,
			Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: []int32{other}}}}}
		if code := call[*kmsg.CreatePartitionsResponse](t, n.dial(), grow).Topics[0].ErrorCode; code != 0 {
			t.Fatalf("the topic does not grow: code %d", code)
		}
		frontWant(t, "append", frontAppend(ctx, caller, "t1", []front.Record{{Partition: new(int32(1))}}), nil)

		c.kill(other)
		time.Sleep(time.Minute)
		q, err := queueadmin.Describe(ctx, caller, id, n.clk.Wall())
		if err != nil || q.Depth != -1 {
			t.Errorf("the queue is described as %+v, with the error %v", q, err)
		}
	})
}

func TestAQueuesProgressHasADiagnosisOnlyOnRequest(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		frontWant(t, "begin", r.c.BeginQueue(r.ctx, "q", "t"), nil)
		r.add(0)
		time.Sleep(time.Minute)

		for diagnose, want := range map[bool]diagnosis.Cause{false: "", true: diagnosis.NoWorker} {
			progress, err := r.c.QueueProgress(r.ctx, "q", diagnose)
			frontWant(t, "progress", err, nil)
			if got := fronttag.QueueDiagnosisOf(&progress.UnknownTags).Cause; got != string(want) {
				t.Errorf("diagnose=%v: the cause is %q, want %q", diagnose, got, want)
			}
		}
	})
}

func TestTheOverviewNamesAWorkerThatHangsAtItsFirstRecord(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.add(time.Hour)
		r.subscribe("g", 0, "t")
		time.Sleep(40 * time.Second) // less than its session

		r.page("").has("!"+allClear, "No warnings, but no all-clear", `group "g" may be behind`)
		r.page("groups").has(diagnosis.NoOffset.Title())
		r.page("group?id=g").has(diagnosis.NoOffset.Title())
	})
}

func TestAQueueNamesTheTransactionThatBlocksIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		frontWant(t, "begin", r.c.BeginQueue(r.ctx, "q", "t"), nil)
		importer, err := r.c.Writer(r.ctx, "import", 10*time.Minute)
		frontWant(t, "writer", err, nil)

		frontWant(t, "transaction", importer.Transact(r.ctx, func(tx *front.Tx) error {
			frontWant(t, "append", txAppend(r.ctx, "t", "x")(tx), nil)
			time.Sleep(30 * time.Second)
			if q := r.describedQueue("q"); q.Cause != "" {
				t.Errorf("no job is committed, but the queue is described as %+v", q)
			}

			r.add(0, 0, 0, 0, 0)
			time.Sleep(2 * time.Minute)
			const title = "An open transaction holds the queue up"
			r.page("").has(`queue "q" is behind: a record has waited 2 min; ` + strings.ToLower(title))
			r.page("queues").has(title)
			r.page("queue?id=q").has(title, `transactional id "import"`)

			r.wantStalled("q", diagnosis.OpenTransaction)
			wantGauge(r.node, "sekali_queue_due_age_seconds", "q", 120, 125)
			if q := r.describedQueue("q"); !strings.Contains(q.Diagnosis, `transactional id "import"`) {
				t.Errorf("the queue is described as %+v", q)
			}
			return nil
		}), nil)
	})
}

func TestDroppedDuplicatesAreNotInAQueuesDepth(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		frontWant(t, "create", r.c.EnsureTopic(r.ctx, "jobs", 1, frontWindow), nil)
		frontWant(t, "begin", r.c.BeginQueue(r.ctx, "q", "jobs"), nil)
		send := func(ids ...string) { frontWant(t, "append", frontAppend(r.ctx, r.c, "jobs", idRecords(ids...)), nil) }
		wantDepth := func(depth int64) {
			t.Helper()
			if q := r.describedQueue("q"); q.Depth != depth {
				t.Errorf("the depth is %d, want %d", q.Depth, depth)
			}
			r.page("queues").has(fmt.Sprintf("q No workers 0 %d 0 0", depth))
			wantGauge(r.node, "sekali_queue_lag", "q", float64(depth), float64(depth))
		}

		send("a", "b")
		got, err := r.c.Take(r.ctx, "q", "jobs", front.TakeOptions{MaxRecords: 2, Wait: time.Second})
		frontWant(t, "take", err, nil)
		frontWant(t, "accept", r.c.Acknowledge(r.ctx, front.Accept, got.Receipts...), nil)

		send("a", "b")
		time.Sleep(2 * time.Minute)
		wantDepth(0)
		r.page("").has(allClear)

		send("c")
		send("a")
		wantDepth(1)
	})
}

// The backlog never ends, and its first job is older than a stall.
func TestAQueueThatWorksOffABacklogHasNoDiagnosis(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		frontWant(t, "begin", r.c.BeginQueue(r.ctx, "q", "t"), nil)
		r.add(make([]time.Duration, 100)...)

		for range 60 {
			got, err := r.c.Take(r.ctx, "q", "t", front.TakeOptions{MaxRecords: 1, Wait: time.Second})
			frontWant(t, "take", err, nil)
			time.Sleep(2 * time.Second)
			frontWant(t, "accept", r.c.Acknowledge(r.ctx, front.Accept, got.Receipts...), nil)
		}

		r.page("").has(allClear)
		if q := r.describedQueue("q"); q.Cause != "" {
			t.Errorf("the queue is described as %+v", q)
		}
	})
}

func TestHealthyGroupsDisplaceNoCrashingOne(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.add(time.Hour)
		for i := range 600 {
			r.commit(fmt.Sprint("app-", i), 1)
		}

		for range 8 {
			r.subscribe("payments", 0, "t")
			time.Sleep(4 * time.Second)
			r.subscribe("payments", -1)
			time.Sleep(3 * time.Second)
		}
		r.wantStalled("payments", diagnosis.Restarts)
	})
}

func TestALongSearchIsUnknownAndThenEnds(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, id := startTrio(t, frontConfig), groupIn(0, "g")
		n := c.coordinator(id)
		leader := c.node(n.nodeID%3 + 1)
		c.create("t1", 1, leader.nodeID)
		abortMegabytes(t, leader.Front().As(front.Owner), 6)

		c.net.Delay(n.nodeID, leader.nodeID, 100*time.Millisecond)
		c.net.Delay(leader.nodeID, n.nodeID, 100*time.Millisecond)
		mustCommitOn(n, id, 0)
		if said := describeStatement(n, id); !said.unknown || said.waits || said.lags {
			t.Errorf("during the search, group describe is told %+v", said)
		}

		time.Sleep(10 * time.Second)
		for view, said := range map[string]statement{
			"group describe": describeStatement(n, id),
			"the console":    consoleStatement(n, id),
			"the metrics":    metricsStatement(scrape(t, n.metrics), id),
		} {
			if said.unknown || said.waits || said.lags || said.cause != "" {
				t.Errorf("%s says %+v", view, said)
			}
		}
	})
}

// abortMegabytes fills t1 with aborted batches of 16 KiB.
func abortMegabytes(t *testing.T, c front.Caller, megabytes int) {
	ctx, abort := frontContext(t), errors.New("abort")
	frontWant(t, "transaction", c.Transact(ctx, func(tx *front.Tx) error {
		return errors.Join(appendNoise(ctx, tx, 64*megabytes), abort)
	}), abort)
	frontWantValues(t, c, "t1")
}

func appendNoise(ctx context.Context, tx *front.Tx, batches int) error {
	noise := make([]byte, 16<<10)
	_, err := rand.Read(noise)
	for i := 0; i < batches && err == nil; i++ {
		err = txAppend(ctx, "t1", string(noise))(tx)
	}
	return err
}

func TestTheLagLeavesOutDeletedOffsets(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.commit("g", 0)
		r.transact(errors.New("abort"), 2)
		r.add(0, 0, 0)
		r.trim(2)

		wantGauge(r.node, "sekali_group_lag", "g", 3, 3)
		r.page("group?id=g").has("Lag 3 in")
		if w, _ := fronttag.WaitingOf(&r.described("g")[0].Partitions[0].UnknownTags); w.Lag != 3 {
			t.Errorf("group describe is told %+v", w)
		}
	})
}
