package main

import (
	"fmt"
	"strings"
	"testing"

	"sekali/sekalitest"
)

func TestQueuePauseAndPostpone(t *testing.T) {
	t.Parallel()
	b := sekalitest.Start(t, sekalitest.Topic("t", 1), sekalitest.Topic("typo", 1))
	x := toolsOf(t, b)
	x.refused("no queue", "queue", "pause", "q")
	x.must(strings.Fields("queue create q --topic t --deliveries 2 --backoff 0s")...)
	x.feeds("a\nb\n", exitOK, "produce t")
	x.refused("created for another topic", strings.Fields("consume typo --queue q -e")...)
	webShows(t, b, "^400.*another topic", "POST /v1/queues/q/take", `{"topic": "typo"}`)

	db := x.connect()
	job := takeOne(t, db)
	x.shows("paused q; its workers still have 1 record", "queue", "pause", "q")
	x.shows("it is paused", "queue", "describe", "q")
	x.feeds("", exitOK, "queue list", "q is paused")
	x.prints("consume t --queue q -e", "")
	webShows(t, b, "q.* is paused", "GET /console/", "")
	x.shows("resumed q", "queue", "resume", "q")
	x.shows("q is not paused", "queue", "resume", "q")

	webShows(t, b, "^400.*delay_ms", "POST /v1/queues/q/postpone", fmt.Sprintf(`{"receipts": [%q]}`, job.Receipt))
	for range 3 { // more often than it may fail
		webShows(t, b, "^200", "POST /v1/queues/q/postpone", fmt.Sprintf(`{"receipts": [%q], "delay_ms": 0}`, job.Receipt))
		job = takeOne(t, db)
	}
	ok(t, db.Postpone(t.Context(), 0, job.Receipt))
	ok(t, db.Release(t.Context(), takeOne(t, db).Receipt))

	webShows(t, b, "^400", "POST /v1/queues/q/pause", `{"for_ms": 1}`)
	webShows(t, b, "^200", "POST /v1/queues/q/pause", "")
	webShows(t, b, `"paused":true`, "GET /v1/queues/q", "")
	webShows(t, b, `"records":\[]`, "POST /v1/queues/q/take", `{"topic": "t"}`)
	webShows(t, b, "^200", "POST /v1/queues/q/resume", "{}")
	x.prints("consume t --queue q -e", "a b")

	x.must(strings.Fields("group reset-offsets plain --topic t --to-earliest --queue --execute")...)
	x.prints("consume t --queue plain -n 1", "a")
	x.feeds("", exitOK, "queue pause plain", "can expire during the pause")
}
