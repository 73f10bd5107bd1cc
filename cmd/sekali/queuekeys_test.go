package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"sekali"
	"sekali/internal/share"
	"sekali/sekalitest"
)

func TestAnOperatorHelpsOneAccount(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			b := sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("t", 1))
			x, words, ctx := toolsOf(t, b), strings.Fields, t.Context()
			x.feeds("ann:a1\nbob:b1\ncat:c1\ndan:d1\nann:a2\nbob:b2\ncat:c2\n", exitOK, "produce t -K :")
			x.feeds("eve:e1\n", exitOK, "produce t -K : --not-before +1h")
			x.must(words("queue create q -t t --ordered --backoff 10m")...)

			db := x.connect()
			for range 2 {
				webShows(t, b, "{}", "POST /v1/queues/q/release",
					fmt.Sprintf(`{"receipts": [%q], "reason": "the bank is down"}`, takeOne(t, db).Receipt))
			}
			ok(t, db.RejectBecause(ctx, "frozen", takeOne(t, db).Receipt))
			takeOne(t, db)
			x.prints("consume t --queue q -e", "")

			x.comesToShow("REASON KEY t 0 2 1 frozen cat", "queue", "redrive", "q")
			x.shows("Z the bank is down", "queue", "describe", "q")
			x.shows("Z) the bank is down ann", words("queue redrive q --key ann")...)
			webShows(t, b, `\[{"topic":"t","partition":0,"offset":2,[^}]*"key":"cat"}\]`, "GET /v1/queues/q/letters?key=cat", "")
			webShows(t, b, "frozen cat", "GET /console/queue?id=q", "")

			for offset, state := range map[int]string{3: "with a worker", 4: "waits for its delivery", 7: "is scheduled",
				8: "does not exist"} {
				x.feeds("", exitFailed, fmt.Sprint("queue dismiss q --execute -p 0 --offset ", offset), state)
			}
			x.feeds("", exitOK, "queue dismiss q --key a --key b", "--key is given more than once")
			x.feeds("", exitOK, "queue redrive q --reason a --reason b", "--reason is given more than once")
			x.feeds("", exitOK, "queue redrive q -t a --topic t", "--topic is given more than once")
			x.shows("frozen cat", words("queue redrive q --key eve --key cat")...)
			x.feeds("", exitOK, "queue redrive q --key eve --execute", "nothing to redrive")

			bob, err := db.Letters(ctx, "q", sekali.LetterOptions{Key: "bob", WithDelayed: true})
			if len(bob) != 1 || time.Until(bob[0].Due) < 5*time.Minute {
				t.Fatalf("listed %+v, %v", bob, err)
			}
			if err := db.Dismiss(ctx, "q", sekali.Letter{At: bob[0].At, Count: 1}); !errors.Is(err, sekali.ErrRejected) {
				t.Errorf("an order for a letter, which does not reach the record: %v", err)
			}
			x.feeds("", exitFailed, "queue dismiss q --key bob --execute", "--partition 0 --offset 1")
			if out := x.must(words("queue redrive q --delayed")...); strings.Contains(out, "cat") {
				t.Errorf("a letter is among the delayed records: %s", out)
			}

			x.feeds("", exitOK, "queue redrive q --key ann --execute", "delivers 1 record again")
			x.prints("consume t --queue q -n 2", "a1 a2")
			x.feeds("", exitOK, "queue dismiss q -p 0 --offset 1 --execute", "dismissed 1 record")
			x.prints("consume t --queue q -e", "b2")

			x.feeds("", exitFailed, "queue redrive q -p 0 --offset 1 --execute", "is finished")
			if err := db.Dismiss(ctx, "q", bob...); !errors.Is(err, sekali.ErrRejected) {
				t.Errorf("the dismissal of a record that a worker may have done: %v", err)
			}
		})
	}
}

func TestAKeyInTwoPartitionsIsReported(t *testing.T) {
	t.Parallel()
	b := sekalitest.Start(t, sekalitest.Topic("t", 2), sekalitest.Topic("c", 1, "cleanup.policy=compact"))
	x := toolsOf(t, b)
	x.feeds("", exitOK, "queue create q -t t --ordered", "partitioner=murmur2_random")
	webShows(t, b, `"warnings":\["topic c is compacted`, "PUT /v1/queues/other", `{"topic": "c", "ordered": true}`)

	x.feeds("ann:deposit\nann:second\n", exitOK, "produce t -K : -p 0")
	x.prints("consume t --queue q -n 2", "deposit second")
	if out := x.must("queue", "describe", "q"); strings.Contains(out, "problem") {
		t.Errorf("a key in one partition: %s", out)
	}

	x.feeds("ann:withdrawal\n", exitOK, "produce t -K : -p 1")
	x.prints("consume t --queue q -n 1", "withdrawal")
	x.shows(`"ann" of offset 0 in t-1 is also at offset 1 of partition 0`, "queue", "describe", "q")
	x.comesToShow("queue_key_split", "cluster", "status")
}

func TestCreateAcceptsNoWeakerQueue(t *testing.T) {
	t.Parallel()
	b := sekalitest.Start(t, sekalitest.Topic("t", 1), sekalitest.Topic("u", 1))
	x, words := toolsOf(t, b), strings.Fields
	x.feeds("a\n", exitOK, "produce t")
	db := x.connect()

	for _, name := range []string{"cli", "http", "go"} {
		x.prints("consume t -e --queue "+name, "a")
	}

	for name, create := range map[string]func(){
		"cli":  func() { x.feeds("", exitOK, "queue create cli -t t --ordered --if-not-exists", "a worker had made") },
		"http": func() { webShows(t, b, `"created":false`, "PUT /v1/queues/http", `{"topic": "t", "ordered": true}`) },
		"go":   func() { ok(t, db.EnsureQueueWith(t.Context(), "go", "t", sekali.QueueOptions{Ordered: true})) },
	} {
		x.refused("at earliest and not at latest", words("queue create -t t --from-end --if-not-exists "+name)...)
		create()

		q, err := db.DescribeQueue(t.Context(), name)
		if !q.Ordered || q.Settings[share.DeadTopicSetting] != "dlq."+name || q.Settings[share.HoldSetting] != "true" {
			t.Errorf("%s: %+v, %v", name, q, err)
		}
	}

	x.must(words("queue create q -t t")...)
	x.refused(`sekali.share.ordered is "" and not "true"`, words("queue create q -t t --ordered --if-not-exists")...)
	x.refused(`reads topic "t"`, words("queue create q -t u --if-not-exists")...)
	x.feeds("", exitOK, "queue create q -t t --backoff 1s --if-not-exists", `is "5000" and not "1000"`)

	const copies = "errors.deadletterqueue.copy.record.enable"
	x.must("group", "alter", "q", "--unset", copies)
	ok(t, db.EnsureQueue(t.Context(), "q", "t", nil))
	if q, err := db.DescribeQueue(t.Context(), "q"); err != nil || q.Settings[copies] == "true" {
		t.Errorf("an operator's choice is undone: %+v, %v", q, err)
	}
}

func TestCreateNamesWhatAQueueStillLacks(t *testing.T) {
	t.Parallel()
	b := sekalitest.Start(t, sekalitest.Topic("t", 1))
	x, words := toolsOf(t, b), strings.Fields
	x.feeds("a\n", exitOK, "produce t")

	for _, name := range []string{"a:b", "cli", "http"} {
		x.prints("consume t -e --queue "+name, "a")
	}

	x.must(words("queue create q -t t --ordered --pass-letters")...)
	webShows(t, b, "goes on behind its dead letter", "PUT /v1/queues/q", `{"topic": "t", "ordered": true}`)
	webShows(t, b, `{"created":false}`, "PUT /v1/queues/q", `{"topic": "t", "ordered": true, "pass_letters": true}`)

	// No topic can be named after this queue.
	webShows(t, b, "it has no dead letters", "PUT /v1/queues/a:b", `{"topic": "t"}`)
	x.refused("it has no dead letters", words("queue create a:b -t t --if-not-exists")...)

	for range 2 {
		x.refused("at earliest and not at latest", words("queue create cli -t t --from-end --if-not-exists")...)
	}
	webShows(t, b, "at earliest and not at latest", "PUT /v1/queues/http",
		`{"topic": "t", "settings": {"share.auto.offset.reset": "latest"}}`)
}

func TestWorkersMayBeKeptFromCreatingQueues(t *testing.T) {
	t.Parallel()
	b := sekalitest.Start(t, sekalitest.Nodes(3), sekalitest.Topic("t", 3),
		sekalitest.Set(share.AutoCreateSetting, "false"))
	x := toolsOf(t, b)
	x.feeds("a\n", exitOK, "produce t")

	_, err := x.connect().Take(t.Context(), "q", "t", sekali.TakeOptions{})
	if !errors.Is(err, sekali.ErrNotFound) || !strings.Contains(err.Error(), "sekali queue create") {
		t.Errorf("a take from a missing queue: %v", err)
	}
	x.prints("queue list --json", "[]")

	x.must("queue", "create", "q", "-t", "t")
	x.prints("consume t --queue q -n 1", "a")
	x.must("queue", "delete", "q")
	x.feeds("", exitFailed, "consume t --queue q -e", "there is no queue")
}
