package console

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/base/shell"
	"sekali/internal/health/diagnosis"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/share"
)

func FuzzABacktickInANameSplitsNoMessage(f *testing.F) {
	for _, name := range []string{"a`b`c", "`", `"`, "'`\\", hostile} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		want := []string{"the group's " + strconv.Quote(name) + " needs ", "sekali x " + shell.Word(name), " or ", "y", ""}
		if got := ticks(strings.Join(want, "`")); !slices.Equal(got, want) {
			t.Errorf("split into %q, want %q", got, want)
		}
		if joined := strings.Join(ticks(name), "`"); joined != name {
			t.Errorf("%q becomes %q", name, joined)
		}
	})
}

func TestTheOverviewKeepsTheBackticksOfAName(t *testing.T) {
	c := over(func(q *Query) *Report {
		r := hostileReport(q)
		r.Late[0].Group = "a`b`c"
		return r
	})
	wantText(t, shown(t, c, ""), "\"a`b`c\"")
}

func TestADiagnosisLinksToWhatBlocks(t *testing.T) {
	stall := diagnosis.Stall{Partition: diagnosis.Partition{Topic: "t"}, Offset: 8, Blocked: true}
	c := over(func(*Query) *Report {
		return &Report{Logs: []TopicLogs{{"t", []Log{{Stable: 7, High: 9}}}}, Groups: []Group{{
			ID: "g", Offsets: []Committed{{TP: TP{"t", 0}, Offset: 7}},
			Diagnosis: &diagnosis.Diagnosis{Cause: diagnosis.OpenTransaction, Stall: stall, Txn: diagnosis.Txn{ID: "a&b"}},
		}}}
	})
	wantText(t, respond(c.Listener(), request(http.MethodGet, "group?id=g")).Body.String(),
		`offset=7&amp;topic_id=id">See the blocking record`, `transactions?q=a%26b">See the transaction`)
}

func TestNothingIsGreenThatAnOlderNodeHasNotJudged(t *testing.T) {
	c := over(func(q *Query) *Report {
		return &Report{Status: hostileReport(q).Status, Groups: []Group{
			{ID: "g", State: "Stable", Size: 1, Offsets: []Committed{{TP: TP{"t", 0}, Measured: true}}},
			{ID: "new", State: "Stable", Size: 1},
			{ID: "q", Type: share.Type, Size: 1, Offsets: []Committed{{TP: TP{"t", 0}, Queue: &Backlog{}}}},
		}}
	})

	for older, want := range map[int32]struct{ tone, overview string }{
		0: {"good", "!runs an earlier release"},
		1: {"info", "runs an earlier release"},
	} {
		c.cfg.Source.(*nodes).older = older
		for _, page := range []string{"groups", "group?id=g", "group?id=new", "queues"} {
			wantText(t, respond(c.Listener(), request(http.MethodGet, page)).Body.String(), `"badge `+want.tone+`"`)
		}
		wantText(t, shown(t, c, ""), want.overview)
	}
}

func TestFiguresOfProducersSayWhichTimeTheyCover(t *testing.T) {
	node := func(beforeStart time.Duration) func(*Query) *Report {
		return func(q *Query) *Report {
			r := hostileReport(q)
			r.Producers = nil
			r.Histories = map[telemetry.Key]*telemetry.History{telemetry.Everybody: {BeforeStart: beforeStart}}
			return r
		}
	}
	old, restarted := node(0), node(10*time.Minute)

	for want, c := range map[string]*Console{
		"in the last 15 minutes":  over(old, old),
		"since the node started":  over(restarted),
		"since the nodes started": over(restarted, restarted),
		"in the last 15 minutes, but on node 2 only since it started": over(old, restarted),
	} {
		wantText(t, shown(t, c, ""), "No records "+want+"Point", "Duplicates dropped0"+want+"\n")
		wantText(t, shown(t, c, "producers"), "No producer "+want+"\n")
	}
}

func TestABinaryKeyIsShownAsASearchReadsIt(t *testing.T) {
	const key, want = "\x00\xff\\n\n", `\x00\xff\\n\n`
	c := overQueue(&queueBook{text: key}, func(*Group) {})
	wantText(t, shown(t, c, "queue?id=q&q="+url.QueryEscape(want)), want+"\n3\n", "1–1 of 1")

	terms, err := literalTerms(url.Values{"escapes": {"on"}, "key": {content(Field{[]byte(key), len(key)})}})
	if err != nil || terms.Get("key") != key {
		t.Errorf("a search for what is shown looks for %q: %v", terms.Get("key"), err)
	}
}

func TestAReasonIsShownWholeWithItsLines(t *testing.T) {
	reason := strings.Repeat("  at pay\n", 55) + "KeyError"
	c := overQueue(&queueBook{text: reason}, func(*Group) {})
	page := respond(c.Listener(), request(http.MethodGet, "queue?id=q")).Body.String()
	if !strings.Contains(page, reason) {
		t.Errorf("the reason is not in %s", page)
	}
}

func TestOnlyTheRecordThatWasAskedForIsWhole(t *testing.T) {
	long := make([]byte, 2*valueBytesMax)
	record := &batch.Record{Key: long, Value: long, Headers: slices.Repeat([]batch.Header{{Key: "h", Value: long}}, 40)}
	r := pageReader{RecordPage: &RecordPage{}, content: true, wholeAt: new(int64(7))}
	r.add(Entry{Offset: 7}, record)
	r.add(Entry{Offset: 8}, record)
	if r.Entries[0].Clipped() || !r.Entries[1].Clipped() {
		t.Errorf("clipped: %v and %v, want only the second", r.Entries[0].Clipped(), r.Entries[1].Clipped())
	}

	huge := make([]byte, 2*wholeBytesMax)
	r.add(Entry{Offset: 7}, &batch.Record{Key: huge, Value: huge, Headers: []batch.Header{{Value: huge}}})
	if e := r.Entries[2]; len(e.Key.Bytes)+len(e.Value.Bytes) != wholeBytesMax || len(e.Headers) != 0 || !e.Clipped() {
		t.Errorf("kept %d and %d bytes, and %d headers", len(e.Key.Bytes), len(e.Value.Bytes), len(e.Headers))
	}
}
