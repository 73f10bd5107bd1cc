package main

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
	"sekali/sekalitest"
)

func TestLettersStayOpenUntilTheyAreClosed(t *testing.T) {
	t.Parallel()
	b := sekalitest.Start(t, sekalitest.Topic("t", 1))
	x, words := toolsOf(t, b), strings.Fields
	x.feeds("a\nb\nc\n", exitOK, "produce t")
	x.must(words("queue create q --topic t")...)
	x.must(words("queue create mail --topic t")...)
	x.must(words("group reset-offsets audit -t t --to-earliest --execute")...)

	db := x.connect()
	for _, reason := range []string{"closed", "frozen", "unknown"} {
		ok(t, db.RejectBecause(t.Context(), reason, takeOne(t, db).Receipt))
	}
	x.comesToShow("t 0 2 1 unknown", "queue", "redrive", "q")
	x.must(words("topic trim t --before 2 --execute")...)

	x.shows("t 0 0 1 (original gone) closed t 0 1 1 (original gone) frozen t 0 2 1 unknown", "queue", "dismiss", "q")
	x.feeds("", exitOK, "topic trim dlq.q --before end", "3 open letters", "sekali queue dismiss q")
	x.feeds("", exitOK, "queue redrive q", "originals are gone: 2", "to deliver 1 record again")
	x.feeds("", exitOK, "queue redrive q --execute", "originals are gone: 2", "--copy", "delivers 1 record again")
	x.feeds("", exitFailed, "queue redrive q -p 0 --offset 0 --execute", "1 letter stays open", "--copy")
	x.prints("consume t --queue q -e", "c")

	x.feeds("", exitOK, "queue redrive q --reason closed --copy", "audit reads it too", "mail reads it too", "--execute")
	x.feeds("", exitOK, "queue redrive q --reason closed --copy --execute", "delivers 1 record again")
	x.feeds("", exitOK, "queue redrive q --reason closed --copy --execute", "nothing to redrive")
	x.prints("consume t --queue q -e", "a")

	x.must(words("topic trim dlq.q --before end --execute")...)
	_, said := x.feed("", words("queue redrive q --copy")...)
	if !strings.Contains(said, "no whole copies that you may read: 1") || strings.Contains(said, "--execute") {
		t.Errorf("the plan for a letter without a copy said %q", said)
	}
	x.feeds("", exitFailed, "queue redrive q --copy --execute", "Nothing was changed.", "1 letter stays open")

	x.feeds("", exitOK, "queue dismiss q", "give up 1 record")
	x.refused("--force", "queue", "delete", "q")
	x.feeds("", exitOK, "queue dismiss q --execute", "has dismissed 1 record")
	x.feeds("", exitOK, "queue dismiss q --execute", "nothing to dismiss")
	if q := read[[]queueadmin.Queue](x, "queue", "describe", "q")[0]; q.Letters != 0 || q.Dropped != 0 {
		t.Errorf("described %+v", q)
	}

	x.refused("empty", words("queue dismiss q --reason= --execute")...)
	x.feeds("a\n", exitFailed, "produce t -H sekali-not-before=1900000000", "not seconds")
}

func TestLetterWithoutATopicIDNeedsConsent(t *testing.T) {
	t.Parallel()
	b := sekalitest.Start(t, sekalitest.Topic("t", 1))
	x, words := toolsOf(t, b), strings.Fields
	x.feeds("a\nb\n", exitOK, "produce t")
	x.must(words("queue create q --topic t")...)

	db := x.connect()
	for _, reason := range []string{"closed", "frozen"} {
		ok(t, db.RejectBecause(t.Context(), reason, takeOne(t, db).Receipt))
	}
	x.comesToShow("t 0 1 1 frozen", "queue", "redrive", "q")
	x.must(words("topic trim t --before end --execute")...)

	// The letters become what a node below feature level 6 writes.
	letters := b.Records("dlq.q")
	x.must(words("topic trim dlq.q --before end --execute")...)
	for _, l := range letters {
		l.Headers = slices.DeleteFunc(l.Headers, func(h sekali.Header) bool {
			return h.Name == "__dlq.errors.topic.id" || h.Name == "__dlq.errors.incarnation"
		})
		_, err := db.Append(t.Context(), "dlq.q", l.Record)
		ok(t, err)
	}

	x.feeds("", exitFailed, "queue dismiss q --reason closed --execute", "1 unproven letter", `"t"`, "--assume-same-topic")
	x.feeds("", exitOK, "queue dismiss q --reason closed --assume-same-topic", "give up 1 record")
	x.feeds("", exitOK, "queue dismiss q", "as unproven: 2", "give up 2 records")

	x.refused("needs --copy", words("queue redrive q --assume-same-topic")...)
	x.feeds("", exitFailed, "queue redrive q --copy --execute", "of dlq.q-0", "--assume-same-topic", "2 letters stay open")
	x.feeds("", exitOK, "queue redrive q --reason closed --copy --assume-same-topic --execute", "delivers 1 record again")

	const letter = `{"letters": [{"topic": "t", "partition": 0, "offset": 1, "count": 1}]%s}`
	for _, c := range []struct {
		route, fields string
		want          int
	}{
		{"dismiss", ``, http.StatusUnprocessableEntity},
		{"redrive", `, "copy": true`, http.StatusUnprocessableEntity},
		{"redrive", `, "assume_same_topic": true`, http.StatusBadRequest},
		{"redrive", `, "copy": true, "assume_same_topic": true`, http.StatusOK},
		{"dismiss", `, "assume_same_topic": true`, http.StatusOK},
	} {
		body := strings.NewReader(fmt.Sprintf(letter, c.fields))
		resp, err := http.Post(b.URL()+"/v1/queues/q/"+c.route, "application/json", body)
		ok(t, err)
		ok(t, resp.Body.Close())
		if resp.StatusCode != c.want {
			t.Errorf("%+v got the status %d", c, resp.StatusCode)
		}
	}
	x.prints("consume t --queue q -e", "a b")
}

func TestRedriveLeavesOutBadDueTimes(t *testing.T) {
	t.Parallel()
	x, ctx := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("t", 1))), t.Context()
	x.must(strings.Fields("queue create q -t t --dead-letter-topic= --deliveries 2 --backoff 0s")...)

	producer := x.client()
	for _, due := range []string{"1900000000", "tomorrow"} {
		header := kgo.RecordHeader{Key: share.NotBeforeHeader, Value: []byte(due)}
		record := &kgo.Record{Topic: "t", Value: []byte(due), Headers: []kgo.RecordHeader{header}}
		ok(t, producer.ProduceSync(ctx, record).FirstErr())
	}
	x.feeds("failed\n", exitOK, "produce t")

	db := x.connect()
	for range 2 {
		ok(t, db.Release(ctx, takeOne(t, db).Receipt))
	}

	x.feeds("", exitOK, "queue redrive q --count 1 --execute", "delivers 1 record again")
	x.feeds("", exitOK, "queue redrive q --execute", "bad due time: 2", "again with the right time", "Nothing was changed")
	x.prints("consume t --queue q -e", "failed")

	x.feeds("", exitOK, "queue redrive q -p 0 --offset 1 --execute", "may be too early: 1")
	x.prints("consume t --queue q -e", "tomorrow")

	x.feeds("", exitOK, "queue redrive q --ignore-due-time --execute", "may be too early: 1")
	x.prints("consume t --queue q -e", "1900000000")
}

func TestDescribeNamesATopicThatIsHeldButNotBegun(t *testing.T) {
	t.Parallel()
	b := sekalitest.Start(t, sekalitest.Topic("t", 1), sekalitest.Topic("second", 1))
	x, words := toolsOf(t, b), strings.Fields
	x.must(words("queue create q --topic t")...)
	x.must(words("queue delete q")...)
	x.must(words("group reset-offsets q -t second --to-earliest --queue --execute")...)

	x.shows(`it has not begun topic "t", but holds its retention back because sekali.share.topic names it`,
		"queue", "describe", "q")
}

func TestARestoreKeepsTheHoldAndTheCopiesOfLetters(t *testing.T) {
	words := strings.Fields
	serve := restoredFrom(t, func(x *tools) {
		x.must(words("topic create t")...)
		x.must(words("queue create q --topic t")...)
		x.feeds("a\n", exitOK, "produce t")

		db := x.connect()
		ok(t, db.RejectBecause(t.Context(), "closed", takeOne(t, db).Receipt))
		x.comesToShow("t 0 0 1 closed", "queue", "redrive", "q")
		x.must(words("topic trim t --before end --execute")...)
		x.must(words("group alter q --unset " + share.DeadTopicSetting)...)
	})

	x := &tools{t, startDaemon(t, serve...)}
	defer x.d.stop(t)
	x.shows(share.HoldSetting+" true", "queue", "describe", "q")
	x.feeds("", exitOK, "queue redrive q --copy --execute", "delivers 1 record again")
	x.prints("consume t --queue q -e", "a")
}

// rejectFirst gives up the first record of queue q as root, waits for its letter, and returns the connection.
func (s *securedSite) rejectFirst(t *testing.T, password string) *sekali.DB {
	db, err := sekali.Connect(t.Context(), []string{s.d.addr},
		sekali.ConnectOptions{TLS: &tls.Config{InsecureSkipVerify: true}, User: "root", Password: password})
	ok(t, err)
	t.Cleanup(func() { ok(t, db.Close()) })

	ok(t, db.RejectBecause(t.Context(), "closed", takeOne(t, db).Receipt))
	s.comesToShow("t 0 0 1 closed", "queue", "redrive", "q", "--command-config", s.root)
	return db
}

func TestARedriveNeedsNoRightOnAFormerTopicWithoutItsCopy(t *testing.T) {
	t.Parallel()
	const password = "a-long-password"
	s := startSecuredSite(t, password)
	s.asRoot("topic create t")
	s.asRoot("queue create q --topic t")
	s.asRoot("topic create dlq.b --set errors.deadletterqueue.group.enable=true")
	s.asRoot("group alter q --set " + share.DeadTopicSetting + "=dlq.b")
	s.feeds("a\n", exitOK, "produce t --command-config "+s.root)

	s.rejectFirst(t, password)
	s.asRoot("topic trim t --before end --execute")

	s.allowMirror("--topic t", "all")
	s.allowMirror("--topic dlq.b", "read")
	s.allowMirror("--group q", "all")
	s.allowMirror("--transactional-id *", "write")
	s.feeds("", exitOK, "queue redrive q --reason closed --copy --execute --command-config "+s.mirror,
		"delivers 1 record again")
}

// Without the queue's settings the caller knows no dead-letter topic, and a filter would miss every letter.
func TestAFilterByReasonNeedsTheDeadLetterTopic(t *testing.T) {
	t.Parallel()
	const password = "a-long-password"
	s := startSecuredSite(t, password)
	s.asRoot("topic create t")
	s.asRoot("queue create q --topic t")
	s.feeds("a\nb\n", exitOK, "produce t --command-config "+s.root)

	db := s.rejectFirst(t, password)

	s.asRoot("group alter q --set share.delivery.count.limit=2 --set " + share.BackoffSetting + "=0 --unset " +
		share.DeadTopicSetting)
	for range 2 {
		ok(t, db.Release(t.Context(), takeOne(t, db).Receipt))
	}
	s.comesToShow("t 0 1 2 (parked)", "queue", "redrive", "q", "--command-config", s.root)

	s.allowMirror("--topic t", "read")
	s.allowMirror("--group q", "read")
	s.feeds("", exitFailed, "queue redrive q --reason closed --command-config "+s.mirror, "none that the caller may see")
}
