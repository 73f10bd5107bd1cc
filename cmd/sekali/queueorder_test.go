package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
	"sekali/sekalitest"
)

func TestOrderedQueueWaitsForALetter(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			b := sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("t", 1))
			x, words := toolsOf(t, b), strings.Fields
			x.feeds("ann:deposit\nann:first\nbob:other\nann:second\n", exitOK, "produce t -K :")
			x.shows("sekali.share.ordered true", words("queue create q --topic t --ordered")...)

			db := x.connect()
			ok(t, db.Reject(t.Context(), takeOne(t, db).Receipt))
			x.prints("consume t --queue q -e", "other")
			x.comesToShow(`REASON "ann" t 0 0 letter 2 1 - -`, "queue", "describe", "q")
			webShows(t, b, `"ordered":true.*"key":"ann","behind":2,"state":"letter"`, "GET /v1/queues/q", "")

			q, err := db.DescribeQueue(t.Context(), "q")
			ok(t, err)
			if !q.Ordered || q.Held != 2 || len(q.WaitingKeys) != 1 || string(q.WaitingKeys[0].Key) != "ann" {
				t.Errorf("described %+v", q)
			}

			x.feeds("", exitOK, "queue redrive q --execute")
			x.prints("consume t --queue q --count 3", "deposit first second")
		})
	}
}

func TestOrderedQueuePassesLettersOnRequest(t *testing.T) {
	b := sekalitest.Start(t, sekalitest.Topic("t", 1))
	x := toolsOf(t, b)
	x.feeds("ann:deposit\nann:first\n", exitOK, "produce t -K :")

	x.refused("only an ordered queue", strings.Fields("queue create q -t t --pass-letters")...)
	x.refused("contradicts", strings.Fields("queue create q -t t --ordered -c sekali.share.ordered=false")...)
	x.refused("sekali.share.ordered", strings.Fields("queue create q -t t -c sekali.share.ordered=yes")...)
	webShows(t, b, `"created":true`, "PUT /v1/queues/q", `{"topic": "t", "ordered": true, "pass_letters": true}`)

	db := x.connect()
	ok(t, db.Reject(t.Context(), takeOne(t, db).Receipt))
	x.prints("consume t --queue q --count 1", "first")
}

// The batches are compressed, and a stock client takes whole ones.
func TestStockShareConsumerGetsEachKeyInOrder(t *testing.T) {
	x, ctx := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("t", 1))), t.Context()
	x.must(strings.Fields("queue create q -t t --ordered --backoff 20ms")...)

	var records []*kgo.Record
	for i := range 30 {
		records = append(records, &kgo.Record{Topic: "t", Key: []byte{byte(i % 3)}, Value: make([]byte, 100)})
	}
	ok(t, x.client(kgo.ProducerBatchCompression(kgo.Lz4Compression())).ProduceSync(ctx, records...).FirstErr())

	consumer := x.client(kgo.ShareGroup("q"), kgo.ConsumeTopics("t"), kgo.FetchMaxWait(10*time.Millisecond))
	next := []int64{0, 1, 2} // by key
	for slices.Min(next) < 30 {
		fetched := consumer.PollFetches(ctx)
		ok(t, fetched.Err())

		for _, r := range fetched.Records() {
			if key := r.Key[0]; r.Offset != next[key] {
				t.Fatalf("offset %d is delivered before offset %d is finished", r.Offset, next[key])
			}
		}
		for _, r := range fetched.Records() {
			if r.Offset%7 == 0 && r.DeliveryCount() == 1 {
				r.Ack(kgo.AckRelease)
				continue
			}
			r.Ack(kgo.AckAccept)
			next[r.Key[0]] += 3
		}
		ok(t, consumer.FlushAcks(ctx))
	}
}

func TestOrderedQueueNamesTheKeyThatStallsIt(t *testing.T) {
	x, ctx := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("t", 1))), t.Context()
	db := x.connect()
	ok(t, db.EnsureQueueWith(ctx, "q", "t", sekali.QueueOptions{Ordered: true}))

	// The outline that reaches the limit is still used, so the last record lies some outlines behind that.
	const perBatch = 8192
	for batch := range share.LookAhead/perBatch + 4 {
		_, err := db.Append(ctx, "t", slices.Repeat([]sekali.Record{{Key: []byte("hot")}}, perBatch)...)
		ok(t, err)
		if batch == 100_000/perBatch {
			_, err = db.Append(ctx, "t", sekali.Record{Key: []byte("near"), Value: []byte("near")})
			ok(t, err)
		}
	}
	x.feeds("far:far\n", exitOK, "produce t -K :")

	ok(t, db.ReleaseAfter(ctx, time.Hour, takeOne(t, db).Receipt))
	x.prints("consume t --queue q --count 1", "near")
	x.prints("consume t --queue q -e", "")

	x.shows(`wait for the key "hot" of offset 0 (delayed)`, "queue", "describe", "q")
	if keys := read[[]queueadmin.Queue](x, "queue", "describe", "q")[0].WaitingKeys; len(keys) != 1 || !keys[0].Stalls {
		t.Errorf("the waiting keys are %+v", keys)
	}
}
