package main

import (
	"strings"
	"testing"

	"sekali/internal/front/queueadmin"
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
	x.feeds("", exitOK, "queue redrive q --execute", "stay open", "--copy", "delivers 1 record again")
	x.prints("consume t --queue q -e", "c")

	x.feeds("", exitOK, "queue redrive q --reason closed --copy", "audit reads it too", "mail reads it too", "--execute")
	x.feeds("", exitOK, "queue redrive q --reason closed --copy --execute", "delivers 1 record again")
	x.feeds("", exitOK, "queue redrive q --reason closed --copy --execute", "nothing to redrive")
	x.prints("consume t --queue q -e", "a")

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
