package main

import (
	"fmt"
	"html"
	"regexp"
	"strings"
	"testing"

	"sekali/internal/testkit"
	"sekali/internal/testkit/slow"
	"sekali/sekalitest"
)

// onOneNodeAndThree runs a test on a topic t with one partition and these settings.
func onOneNodeAndThree(t *testing.T, settings []string, test func(*testing.T, *sekalitest.Broker, *tools)) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			b := sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("t", 1, settings...))
			test(t, b, toolsOf(t, b))
		})
	}
}

// linkOn returns the route of the first link with a text on a page of the console.
func linkOn(t *testing.T, b *sekalitest.Broker, page, text string) string {
	t.Helper()
	body := webPage(t, b.URL()+"/console/"+page)
	link := regexp.MustCompile(`href="([^"]*)">` + text + `<`).FindStringSubmatch(body)
	if link == nil {
		t.Fatalf("no link %q in %s", text, body)
	}
	return "GET " + html.UnescapeString(link[1])
}

func TestASearchByIDFindsACopyOutsideTheWindow(t *testing.T) {
	slow.Test(t)
	window := []string{"sekali.dedup.window.ms=1000"}
	onOneNodeAndThree(t, window, func(t *testing.T, b *sekalitest.Broker, x *tools) {
		x.feeds("other:1\n", exitOK, "produce t -K : --id-from-key")
		testkit.Eventually(t, "a second copy", func() bool {
			x.feeds("p17:1700\n", exitOK, "produce t -K : --id-from-key")
			return len(b.Records("t")) == 3
		})

		x.prints(`consume t --id p17 -f %v\n`, "1700 1700")
		x.feeds("", exitOK, "consume t --id p17", "2 found")
		webShows(t, b, `"hits":2,.*"complete":true`, "GET /v1/topics/t/search?id=p17", "")
		webShows(t, b, "2 records found", "GET /console/search?topic=t&do=search&id=p17", "")
	})
}

func TestALinkShowsItsRecordOrSaysThatItWasDeleted(t *testing.T) {
	onOneNodeAndThree(t, nil, func(t *testing.T, b *sekalitest.Broker, x *tools) {
		x.feeds("ann\nbob\ncat\n", exitOK, "produce t")
		link := linkOn(t, b, "search?topic=t&do=search&text=bob", "0 @ 1")
		marked := func() []string {
			page := webPage(t, b.URL()+strings.TrimPrefix(link, "GET "))
			return regexp.MustCompile(`(?s)aria-current="true">.*?</tr>`).FindAllString(page, -1)
		}
		if rows := marked(); len(rows) != 1 || !strings.Contains(rows[0], "bob") {
			t.Errorf("the marked rows are %q", rows)
		}

		x.must(strings.Fields("topic trim t --partition 0 --before 2 --execute")...)
		webShows(t, b, "^200.*The record at offset 1 was deleted. The partition begins at offset 2", link, "")
		if rows := marked(); len(rows) != 0 {
			t.Errorf("after the trim, the marked rows are %q", rows)
		}

		x.must(strings.Fields("topic delete t --yes")...)
		x.must(strings.Fields("topic create t --partitions 1")...)
		x.feeds("dan\neve\n", exitOK, "produce t")
		webShows(t, b, "^410.*The record at offset 1 was deleted Its topic was deleted", link, "")
	})
}

func TestALongValueCanBeOpenedWhole(t *testing.T) {
	onOneNodeAndThree(t, nil, func(t *testing.T, b *sekalitest.Broker, x *tools) {
		x.feeds(strings.Repeat("x", 50_000)+"needle\n", exitOK, "produce t")
		for _, page := range []string{"search?topic=t&do=search&text=needle", "records?topic=t"} {
			webShows(t, b, "x the first 4,096 of 50,006 bytes", "GET /console/"+page, "")
			webShows(t, b, "xneedle Start", linkOn(t, b, page, "Open the whole record"), "")
		}
	})
}

func TestBothEndsOfATracebackCanBeRead(t *testing.T) {
	b := sekalitest.Start(t, sekalitest.Topic("t", 1))
	x := toolsOf(t, b)
	x.feeds("a\n", exitOK, "produce t")
	x.must(strings.Fields("queue create q -t t")...)

	traceback := "Traceback:\n" + strings.Repeat("  File pay.py, in übertragen\n", 40) + "KeyError: \x1b[2Jiban"
	db := x.connect()
	ok(t, db.RejectBecause(t.Context(), traceback, takeOne(t, db).Receipt))

	x.comesToShow("t 0 0 1 Traceback: …", "queue", "redrive", "q")
	x.feeds("", exitOK, "queue redrive q", "The whole reason of t-0 at offset 0:\n    Traceback:\n      File pay.py",
		" [...] ", "übertragen\n    "+`"KeyError: \x1b[2Jiban"`)
	webShows(t, b, `Traceback: File pay.py.* \[...\] .*übertragen KeyError: \\x1b\[2Jiban no key`,
		"GET /console/queue?id=q", "")
}
