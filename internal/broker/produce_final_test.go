package broker

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/cluster"
	"sekali/internal/front"
	"sekali/internal/front/fronttag"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
)

// identified is a Produce request for topic t with one record that has the message id "m".
func identified(n *node, pid int64, epoch int16, value string) *kmsg.ProduceRequest {
	b := batch.Builder{BaseTime: time.Now().UnixMilli()}
	header := n.store.Catalog().ByName["t"].Config.IDs.Header
	b.Add(batch.Record{Value: []byte(value), Headers: []batch.Header{{Key: header, Value: []byte("m")}}})
	return rawclient.Produce(12, "t", 0, b.Done(0, pid, epoch, 0))
}

// wantRejections sends batches that contradict identified(n, 7, 1, "one") at offset 0. Unless that is committed, each
// must get a retriable code and no verdict.
func wantRejections(t *testing.T, n *node, committed bool) {
	t.Helper()
	plain := func(pid int64, epoch int16, sequence int32) *kmsg.ProduceRequest {
		return rawclient.Produce(12, "t", 0, rawclient.Batch(0, pid, epoch, sequence, 1, 1))
	}
	for name, c := range map[string]struct {
		req     *kmsg.ProduceRequest
		code    *kerr.Error
		verdict fronttag.Verdict
	}{
		"another end":    {plain(8, 0, 0), kerr.InvalidRecord, fronttag.Moved},
		"other content":  {identified(n, 9, 0, "two"), kerr.InvalidRecord, fronttag.IDConflict},
		"an older epoch": {plain(7, 0, 0), kerr.InvalidProducerEpoch, fronttag.Rejected},
		"a gap":          {plain(7, 1, 5), kerr.OutOfOrderSequenceNumber, fronttag.Rejected},
	} {
		fronttag.Conditions{Expect: c.verdict == fronttag.Moved}.Attach(&c.req.Topics[0].Partitions[0].UnknownTags)
		if !committed {
			c.req.TimeoutMillis = 20
		}
		got := produced(t, n.dial(), c.req)
		code, verdict := kerr.ErrorForCode(got.ErrorCode), fronttag.OutcomeOf(&got.UnknownTags).Verdict
		if committed && (got.ErrorCode != c.code.Code || verdict != c.verdict) ||
			!committed && (!kerr.IsRetriable(code) || verdict != fronttag.Rejected || got.ErrorRecords != nil) {
			t.Errorf("%s, committed %v: %v with verdict %d", name, committed, code, verdict)
		}
	}
}

// leaveUncommitted appends the batch that wantRejections contradicts to a log that cannot commit it.
func leaveUncommitted(t *testing.T, n *node) {
	t.Helper()
	req, conn := identified(n, 7, 1, "one"), n.dial()
	req.TimeoutMillis = 1
	eventually(t, "the append", func() bool {
		if produced(t, conn, req).ErrorCode == 0 {
			t.Fatal("the batch is acknowledged")
		}
		log, err := n.store.Partition(store.TP{Topic: "t"})
		return err == nil && log.Offsets().End > log.Offsets().High
	})
}

func TestRejectionWaitsForTheFlush(t *testing.T) {
	var g gate
	n := start(t, g.config)
	n.topic("t", 1, frontWindow)
	put(t, n.dial(), "t", 1, 1)
	func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		leaveUncommitted(t, n)
		wantRejections(t, n, false)
	}()
	wantRejections(t, n, true)
}

func TestCutOffLeaderRejectsNothingForGood(t *testing.T) {
	inBubble(t, testCutOffLeaderRejectsNothingForGood)
}

func testCutOffLeaderRejectsNothingForGood(t *testing.T) {
	c := startTrio(t, quickSuspicion)
	ctx := frontContext(t)
	c.createWith("t", 1, frontWindow, 1, 2, 3)
	c.create("idle", 1, 1, 2, 3)
	c.awaitISR("t", 3)
	old := c.node(1)
	local := old.Front().As(front.Owner)
	frontWant(t, "append", frontAppend(ctx, local, "t", idRecords("first")), nil)
	frontWant(t, "append", frontAppend(ctx, local, "idle", plainRecords("first")), nil)
	beyond := rawclient.Fetch(12, "idle", 0, 5)
	eventually(t, "a confirmed range", func() bool {
		return fetched(t, old.dial(), beyond).ErrorCode == kerr.OffsetOutOfRange.Code
	})

	c.isolate(1)
	leaveUncommitted(t, old)
	wantRejections(t, old, false)
	brief, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	_, err := local.Append(brief, "idle", plainRecords("x"), front.AppendOptions{Expect: new(offsetIn("idle", 5))})
	frontWant(t, "an end that a successor may have reached", err, context.DeadlineExceeded)
	wantError(t, "an offset that a successor may have", fetched(t, old.dial(), beyond).ErrorCode,
		kerr.NotLeaderForPartition)

	c.await("another leader", func(v *cluster.View) bool { return partitionIn(v, "t", 0).Leader > 1 })
	heir := c.node(2).Front().As(front.Owner)
	_, err = heir.Append(ctx, "t", []front.Record{{ID: "m", Value: []byte("two")}},
		front.AppendOptions{Expect: new(offsetIn("t", 1))})
	frontWant(t, "what the old leader would have rejected", err, nil)
	frontWantValues(t, heir, "t", "first", "two")
}

func TestRejectionAfterAnAttemptWithoutResponse(t *testing.T) {
	onNodeAndTrio(t, func(t *testing.T, ctx context.Context, c front.Caller, link *lossyLink) {
		for want, try := range map[error]func() error{
			front.ErrMoved: func() error {
				_, err := c.Append(ctx, "t", plainRecords("a"), front.AppendOptions{Expect: new(offsetIn("t", 2))})
				return err
			},
			front.ErrConflict: func() error {
				return frontAppend(ctx, c, "t", []front.Record{{ID: "first", Value: []byte("other")}})
			},
		} {
			link.lose(kmsg.Produce, 1, func() {})
			frontWant(t, "after a lost response", try(), front.ErrUnknownOutcome)
			frontWant(t, "the repeat", try(), want)
		}
	})
}
