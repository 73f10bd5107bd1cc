package main

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"sekali"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
	"sekali/sekalitest"
)

func TestQueueFromCreateToDelete(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			b := sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("t", 1, "sekali.dedup.window.ms=3600000"))
			x, words := toolsOf(t, b), strings.Fields
			x.feeds("1:a\n2:b\n", exitOK, "produce t -K : --id-from-key")
			x.feeds("later\n", exitOK, "produce t --not-before +1h")
			x.shows("errors.deadletterqueue.topic.name dlq.q", words("queue create q --topic t")...)
			x.shows("q 0 0 3 0 0", "queue", "list")
			x.refused("exists already", words("queue create q --topic t")...)
			x.must(words("queue create q --topic t --if-not-exists")...)
			x.must(words("queue create other --topic t")...)
			x.prints("consume t --queue other -e", "a b")

			db := x.connect()
			for _, reason := range []string{"closed", "\x1b[2Jfrozen"} {
				ok(t, db.RejectBecause(t.Context(), reason, takeOne(t, db).Receipt))
			}
			ok(t, db.Close())
			x.prints("consume t --queue q -e", "")
			x.comesToShow(`REASON KEY t 0 0 1 closed 1 t 0 1 1 "\x1b[2Jfrozen" 2`, "queue", "redrive", "q")
			q := read[[]queueadmin.Queue](x, "queue", "describe", "q")[0]
			if q.OldestMs <= 0 || q.Figures != (queueadmin.Figures{Depth: 1, Delayed: 1, Letters: 2, OldestMs: q.OldestMs}) {
				t.Errorf("described %+v", q)
			}
			webShows(t, b, "queue .*q.* has 2 dead letters", "GET /console/", "")
			webShows(t, b, `1 delayed Oldest record .*Dead letters 2 in dlq.q .* redrive`, "GET /console/group?id=q", "")

			x.feeds("", exitOK, "queue redrive q --reason frozen --execute", "delivers 1 record again")
			x.feeds("", exitFailed, "queue redrive q -p 0 --offset 1 --execute", "waits for its delivery")
			x.prints("consume t --queue q -e", "b")
			x.prints("consume t --queue other -e", "")
			x.refused("--force", "queue", "delete", "q")
			x.shows("deleted q", words("queue delete q --force")...)
			x.refused("no queue", "queue", "describe", "q")
			x.must(words("queue delete q --if-exists")...)
		})
	}
}

func TestQueueCommandsRejectBadInput(t *testing.T) {
	x := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("t", 1, "retention.ms=7d"), sekalitest.Topic("dlq.plain", 1)))
	x.must(strings.Fields("group reset-offsets g -t t --to-earliest --execute")...)
	for line, want := range map[string]string{
		"create q -t none": "none", "create g -t t": "consumer group", "delete g": "consumer group",
		"create q -t t --backoff=-1s":  "between 0 and",
		"create q -t t --deliveries 1": "between 2 and 10,", "create q -t t -c foo=1": "foo",
		"create plain -t t": "needs the setting", "create a/b -t t": "dlq.a/b",
		"create q -t t --dead-letter-topic failed": "must begin", "redrive q": "no queue", "redrive q --reason=": "empty",
		"redrive q --offset 1": "--partition", "redrive q -p 0 --offset=": "empty",
	} {
		x.refused(want, strings.Fields("queue "+line)...)
	}
	x.prints("queue list --json", "[]")
	x.refused("no such topic", "topic", "describe", "dlq.q")
	for value, want := range map[string]string{"+8d": "retention", "soon": "neither", "+-1s": "", "": "neither"} {
		x.feeds("a\n", exitFailed, "produce t --not-before="+value, want)
	}
	x.feeds(`{"value":"a"}`+"\n"+`{"headers":[{"key":"sekali-not-before","value":"x"}]}`, exitFailed,
		"produce t --json", "line 2")
	x.prints("consume t -e", "a")
}

func TestQueueCreateNamesTheMissingRight(t *testing.T) {
	t.Parallel()
	s := startSecuredSite(t, "a-long-password")
	s.asRoot("topic create t")
	s.allowMirror("--topic t", "read")
	s.allowMirror("--group q", "read")
	create := append(strings.Fields("queue create q -t t --command-config"), s.mirror)

	s.refused("needs DescribeConfigs and AlterConfigs on the group", create...)
	s.allowMirror("--group q", "describe-configs")
	s.refused("AlterConfigs on the group", create...)
	s.allowMirror("--group q", "alter-configs")
	s.refused("Write on the dead-letter topic", create...)
	s.allowMirror("--topic dlq.q", "write")
	s.refused("needs DescribeConfigs on the dead-letter topic", create...)
	s.allowMirror("--topic dlq.q", "describe-configs", "create")
	s.must(create...)
}

func TestQueueBeginsWhenItIsCreated(t *testing.T) {
	x := toolsOf(t, sekalitest.Start(t, sekalitest.Nodes(3), sekalitest.Topic("t", 6)))
	fill := func() {
		for p := range 6 {
			x.feeds("a\n", exitOK, fmt.Sprint("produce t -p ", p))
		}
	}
	fill()
	depths := map[string]int64{"all": 12, "new --from-end": 6, "young -c share.auto.offset.reset=by_duration:PT1H": 12}
	for words := range depths {
		x.must(strings.Fields("queue create -t t " + words)...)
	}
	fill()
	for words, want := range depths {
		if q := read[[]queueadmin.Queue](x, "queue", "describe", strings.Fields(words)[0])[0]; q.Depth != want {
			t.Errorf("%s: %+v, want the depth %d", words, q, want)
		}
	}
}

func TestQueueShowsItsLosses(t *testing.T) {
	b := sekalitest.Start(t, sekalitest.Topic("t", 1))
	x, ctx := toolsOf(t, b), t.Context()
	x.feeds("a\nb\nc\n", exitOK, "produce t")
	x.must("group", "alter", "q", "--set", "share.delivery.count.limit=2")
	db := x.connect()
	ok(t, db.Reject(ctx, takeOne(t, db).Receipt))
	for range 2 {
		ok(t, db.Release(ctx, takeOne(t, db).Receipt))
	}
	x.shows("none, so a rejected record is dropped problem records dropped without a dead letter: 1",
		"queue", "describe", "q")
	x.shows("retention does not wait for unfinished records, since the queue lacks sekali.share.hold.enable=true",
		"queue", "describe", "q")
	x.shows("dropped 1, parked 1", "group", "describe", "q")
	webShows(t, b, "has 1 dropped record and 1 parked record", "GET /console/", "")
	webShows(t, b, "no dead-letter topic", "GET /console/group?id=q", "")
	x.shows("t 0 1 2 (parked)", "queue", "redrive", "q", "--execute")
	x.prints("consume t --queue q -n 1", "b")
	x.must("group", "alter", "q", "--set", share.DeadTopicSetting+"=dlq.none")
	ok(t, db.Reject(ctx, takeOne(t, db).Receipt))
	x.shows(`"dlq.none": the topic does not exist`, "queue", "describe", "q")
	x.comesToShow("queue_dead", "cluster", "status")
	webShows(t, b, "cannot write dead letters", "GET /console/", "")
}

func TestQueueCreatedAgainKeepsItsRecords(t *testing.T) {
	t.Parallel()
	x := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("t", 1, "retention.ms=72000000"), sekalitest.Topic("u", 1)))
	db, ctx := x.connect(), t.Context()
	invalid := func(err error, want string) {
		if t.Helper(); !errors.Is(err, sekali.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	_, err := db.Append(ctx, "t", sekali.Record{Time: time.Now().Add(-14 * time.Hour)})
	ok(t, err)
	for _, line := range []string{"create q -t t --from-end", "delete q", "create q -t t"} {
		x.must(strings.Fields("queue " + line)...)
	}
	invalid(db.EnsureQueue(ctx, "q", "u", nil), `reads topic "t"`)
	receipt := takeOne(t, db).Receipt
	x.refused("locked records (1)", "queue", "delete", "q", "--force")
	if out := x.must("queue", "describe", "q"); strings.Contains(out, "does not wait") {
		t.Errorf("a queue with the hold is described as %q", out)
	}
	x.must("group", "alter", "q", "--set", "sekali.share.hold.enable=false")
	invalid(db.ReleaseAfter(ctx, 19*time.Hour, receipt), "is 14h")
	ok(t, db.ReleaseAfter(ctx, 5*time.Hour, receipt))
	x.must("group", "alter", "q", "--set", "sekali.share.backoff.ms=36000000")
	ok(t, db.EnsureQueue(ctx, "q", "t", nil))
	x.comesToShow("the backoffs add up to 90h", "cluster", "status")
}

func TestSilentBootstrapAddressStopsNoCommand(t *testing.T) {
	t.Parallel()
	silent, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	ok(t, err)
	defer func() { ok(t, silent.Close()) }()
	b := sekalitest.Start(t, sekalitest.Topic("t", 1))
	x := &tools{t, &daemon{addr: silent.Addr().String() + "," + b.Addrs()[0]}}
	x.feeds("a\n", exitOK, "produce t --timeout 9s") // less than a client waits for one address
	x.prints("consume t -e --timeout 9s", "a")
	x.must(strings.Fields("queue create q -t t --timeout 9s")...) // connects as the Go API does
	x.shows("dlq.q", "topic", "list", "--timeout=9s")
	x.shows("q 0 0 1", "queue", "list", "--timeout=9s")
}

func TestQueueCreateSaysIfRetentionWillNotWait(t *testing.T) {
	level5 := sekalitest.Set("sekali.cluster.level.max", "5")
	b := sekalitest.Start(t, sekalitest.Nodes(3), level5, sekalitest.Topic("t", 1))
	toolsOf(t, b).feeds("", exitOK, "queue create q --topic t", "retention can delete the unfinished records of q")
}
