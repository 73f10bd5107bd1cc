package console

import (
	"context"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"sekali/internal/access/quota"
	"sekali/internal/clock"
	"sekali/internal/cluster/status"
	"sekali/internal/health/diagnosis"
	"sekali/internal/health/notice"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/web/gate"
)

const hostile = "<script>alert(1)</script>\"'><img src=x onerror=alert(1)>{{.}}`$(id)\u202e\u2066\x1b[2J\r\n\xff"

// nodes is a Source whose nodes 1 to n are functions. A nil report never arrives.
type nodes struct {
	mu      sync.Mutex
	reports []func(*Query) *Report
	older   int32 // the node that runs 0.8.0, if any
}

func (n *nodes) Nodes() (live, down []int32) {
	for i := range n.reports {
		live = append(live, int32(i+1))
	}
	return live, nil
}

func (n *nodes) Ask(ctx context.Context, node int32, q *Query) (*Report, error) {
	n.mu.Lock()
	r := n.reports[node-1](q)
	n.mu.Unlock()
	if r == nil {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	r.Node, r.Judged = node, node != n.older
	b, err := Encode(r)
	if err != nil {
		return nil, err
	}
	return Decode[Report](b)
}

func over(reports ...func(*Query) *Report) *Console {
	return New(Config{
		Source: &nodes{reports: reports}, Clock: clock.Real(), Node: 1, Bootstrap: "localhost:9092", AdminOpen: true,
		TopicID: func(string) string { return "id" },
		Mirrors: func(context.Context) ([]Mirror, error) {
			names := []string{hostile}
			return []Mirror{{Name: hostile, Phase: hostile, Obstacle: hostile, Problems: names, OutsideTopics: names,
				BusyGroups: names, Skipped: 2, TimeLeft: time.Hour, Topics: []MirrorTopic{{Name: hostile, Failed: hostile}}},
				{Name: "healthy", Source: hostile}}, nil
		},
	})
}

func request(method, target string) *http.Request {
	r := httptest.NewRequest(method, "http://localhost:9644/console/"+target, nil)
	return r.WithContext(gate.WithCaller(r.Context(), gate.Caller{Principal: "User:" + hostile}))
}

func respond(h http.Handler, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

var tags = regexp.MustCompile(`<[^>]*>`)

// shown is the text of a page.
func shown(t *testing.T, c *Console, target string) string {
	t.Helper()
	w := respond(c.Listener(), request(http.MethodGet, target))
	if w.Code != http.StatusOK {
		t.Fatalf("%s: status %d: %s", target, w.Code, w.Body)
	}
	return html.UnescapeString(tags.ReplaceAllString(w.Body.String(), ""))
}

func wantText(t *testing.T, page string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		absent, negated := strings.CutPrefix(part, "!")
		if strings.Contains(page, absent) == negated {
			t.Errorf("want %q in:\n%s", part, page)
		}
	}
}

// hostileReport has the hostile name wherever a client or an operator chooses one.
func hostileReport(*Query) *Report {
	tp, field := TP{hostile, 0}, Field{[]byte(strings.TrimSuffix(hostile, "\xff")), 999}
	name := quota.Name{Given: true, Text: hostile}
	client := telemetry.Client{Principal: hostile, ID: hostile, Host: hostile}
	entity := quota.Entity{User: name, Client: name, IP: name}
	return &Report{
		Notices: []notice.Notice{
			{Kind: notice.TimedOut, Detail: hostile, Subject: notice.Subject{Client: client, Topic: hostile, TxnID: hostile}},
			{Kind: notice.NoGeneration, Subject: notice.Subject{Client: client, Group: hostile}},
			{Kind: hostile}},
		Late:   []Late{{Group: hostile, Topic: hostile, Lost: 1}},
		Usages: []quota.Usage{{Shared: entity, Quota: 1}},
		Quotas: []quota.Entry{{Entity: entity, Values: quota.Values{1}}},
		Status: &status.Report{Node: 1,
			Members:  []status.Member{{ID: 1, Address: hostile, Rack: hostile, State: status.Live}},
			Findings: []status.Finding{{Kind: hostile, Partition: hostile, Text: hostile, Help: hostile}},
			NotReady: hostile, Version: hostile, Unhealthy: []status.Partition{{Topic: hostile}}},
		Layout: []Topic{{Name: hostile, Partitions: []Placement{{}}, IDWindow: time.Hour,
			Settings: []Setting{{hostile, hostile, true}, {hostile, hostile, false}}}},
		Logs: []TopicLogs{{hostile, []Log{{High: 1}}}},
		Held: []Held{{TP: tp, PID: 7, High: 1}},
		Txns: []Txn{{ID: hostile, PID: 7, Token: "7:0:1", Partitions: []TP{tp}}},
		Groups: []Group{{ID: hostile, Offsets: []Committed{{TP: tp, Offset: 0}},
			Members: []Member{{hostile, hostile, hostile, hostile, []TP{tp}}},
			Diagnosis: &diagnosis.Diagnosis{Cause: diagnosis.Restarts, Detail: hostile, Txn: diagnosis.Txn{ID: hostile},
				Clients: []diagnosis.Client{{ID: hostile}}}},
			{ID: hostile + "q", Type: "share"}},
		Producers: []telemetry.Summary{{Key: "k", Client: telemetry.Client{Principal: hostile, ID: hostile, Host: hostile},
			Codes: map[int16]int64{87: 1, 9999: 1}}},
		Records: &RecordPage{High: 1, Next: 1, Fault: hostile, Entries: []Entry{
			{Kind: Plain, Key: field, Value: field, Headers: []Header{{hostile, Field{[]byte(hostile), len(hostile)}}}}}},
	}
}

func TestNamesStayText(t *testing.T) {
	c, name := over(hostileReport), url.QueryEscape(hostile)
	for page := range routes() {
		for _, search := range []string{"", name} {
			target := page + "?key=k&name=" + name + "&id=" + name + "&topic=" + name + "&q=" + search
			w := respond(c.Listener(), request(http.MethodGet, target))
			body := w.Body.String()
			if w.Code != http.StatusOK || !utf8.ValidString(body) || strings.ContainsAny(body, "\u202e\u2066\x1b\r") ||
				strings.Contains(body, "<script>") || strings.Contains(body, "<img src=x") {
				t.Errorf("%s: status %d:\n%s", page, w.Code, body)
			}
			wantText(t, shown(t, c, target), `{{.}}`+"`"+`$(id)\u202e\u2066\x1b[2J\r\n\xff`)
		}
	}
	wantText(t, shown(t, c, "group?q=script&escaped="+url.QueryEscape(name)), "1–1 of 1")
}

func TestGuards(t *testing.T) {
	c := over(hostileReport)
	for name, test := range map[string]struct {
		change func(*http.Request)
		status int
	}{
		"plain":             {func(*http.Request) {}, 200},
		"its own origin":    {func(r *http.Request) { r.Header.Set("Origin", "http://localhost:9644") }, 200},
		"a foreign host":    {func(r *http.Request) { r.Host = "rebound.example:9644" }, 403},
		"a foreign origin":  {func(r *http.Request) { r.Header.Set("Origin", "http://other.example") }, 403},
		"another port":      {func(r *http.Request) { r.Header.Set("Origin", "http://localhost:1") }, 403},
		"an opaque origin":  {func(r *http.Request) { r.Header.Set("Origin", "null") }, 403},
		"a foreign element": {func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") }, 403},
		"a link from elsewhere": {func(r *http.Request) {
			r.Header.Set("Sec-Fetch-Site", "cross-site")
			r.Header.Set("Sec-Fetch-Dest", "document")
		}, 200},
		"a write":      {func(r *http.Request) { r.Method = http.MethodPost }, 405},
		"no such page": {func(r *http.Request) { r.URL.Path = "/console/pages/frame.html" }, 404},
	} {
		r := request(http.MethodGet, "topics")
		test.change(r)
		w := respond(c.Admin(), r)
		if w.Code != test.status || strings.Contains(w.Body.String(), "alert") != (w.Code == 200) {
			t.Errorf("%s: status %d, want %d:\n%s", name, w.Code, test.status, w.Body)
		}
		if h := w.Header(); !strings.HasPrefix(h.Get("Content-Security-Policy"), "default-src 'none'") ||
			h.Get("X-Content-Type-Options") != "nosniff" || h.Get("Cache-Control") != "no-store" {
			t.Errorf("%s: headers %v", name, h)
		}
	}
	if w := respond(c.Listener(), httptest.NewRequest(http.MethodGet, "/console/topics", nil)); w.Code != 403 {
		t.Errorf("without a caller: status %d", w.Code)
	}
	for name, kind := range assetTypes {
		w := respond(c.Admin(), request(http.MethodGet, name))
		if w.Code != 200 || w.Header().Get("Content-Type") != kind {
			t.Errorf("%s: status %d, %v", name, w.Code, w.Header())
		}
	}
}

func TestSlowNodeIsWaitedForOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := over(hostileReport, func(*Query) *Report { return nil }), time.Now()
		wantText(t, shown(t, c, "producers"), "Node 2 is missing from this page: no response within 2 s", "1 producer")
		if took := time.Since(began); took != nodeWait {
			t.Errorf("the page took %v", took)
		}
	})
}

func TestWhoHoldsAPartition(t *testing.T) {
	tp := TP{"t", 3}
	for name, c := range map[string]struct {
		txn         Txn
		ends, loads bool
		want        []string
	}{
		"open": {txn: Txn{ID: "pay 1", PID: 7, Age: 20 * time.Second, Timeout: time.Minute, Partitions: []TP{tp}},
			want: []string{"Time left40 s", "--execute -- 'pay 1'",
				"held back5", "waitbehind\n"}},
		"prepared": {txn: Txn{ID: "-p", PID: 7, Epoch: 1, Token: "7:0:1", Partitions: []TP{tp}},
			want: []string{"Prepared", "sekali txn terminate -b localhost:9092 --token 7:0:1 --commit -- -p"}},
		"unnameable": {txn: Txn{ID: "a\x00b", PID: 7, Partitions: []TP{tp}},
			want: []string{"zero byte", "!txn terminate"}},
		"decided": {txn: Txn{ID: "x", PID: 7, Epoch: 1, Decided: true, Partitions: []TP{tp}},
			want: []string{"Ending", "!Copy"}},
		"unknown to all": {
			want: []string{"Hanging", "sekali txn abort -b localhost:9092 --topic=t --partition 3 --start-offset 10"}},
		"of an older epoch":   {txn: Txn{ID: "x", PID: 7, Epoch: 1, Partitions: []TP{tp}}, want: []string{"Hanging"}},
		"not registered":      {txn: Txn{ID: "x", PID: 7}, want: []string{"Hanging"}},
		"ended meanwhile":     {ends: true, want: []string{"No reader is held back"}},
		"a coordinator loads": {loads: true, want: []string{"has not reported", "!Hanging", "!txn abort"}},
	} {
		t.Run(name, func(t *testing.T) {
			held := []Held{{TP: tp, PID: 7, First: 10, High: 15}}
			wantText(t, shown(t, over(func(q *Query) *Report {
				if q.Txns && c.ends {
					held = nil
				}
				return &Report{Held: held, Txns: []Txn{c.txn}, Loading: c.loads, Groups: []Group{
					{ID: "behind", Offsets: []Committed{{TP: tp, Offset: 10}}},
					{ID: "uncommitted", Offsets: []Committed{{TP: tp, Offset: 12}}}}}
			}), "transactions"), c.want...)
		})
	}
}

func TestPagingAndSearch(t *testing.T) {
	c := over(func(*Query) *Report {
		r := &Report{}
		for i := range 120 {
			r.Layout = append(r.Layout, Topic{Name: "Topic-" + strconv.Itoa(1000+i)})
		}
		return r
	})
	wantText(t, shown(t, c, "topics"), "1–50 of 120", "Topic-1049", "!Topic-1050")
	wantText(t, shown(t, c, "topics?page=99"), "101–120 of 120", "Topic-1119", "!Topic-1099")
	wantText(t, shown(t, c, "topics?page=-1&q=topic-111"), "1–10 of 10, found among 120")
	wantText(t, shown(t, c, "topics?q=.*"), "Nothing contains “.*”")
}

func TestContent(t *testing.T) {
	for want, f := range map[string]Field{
		"a\n\tb\\r": {[]byte("a\n\tb\r"), 5},
		"€":         {[]byte("€€")[:5], 9},
		`\x00\xff`:  {[]byte{0, 0xff}, 2},
	} {
		if got := content(f); got != want {
			t.Errorf("%q is shown as %q, want %q", f.Bytes, got, want)
		}
	}
}

func TestChartHasGapsWhereNothingIsKnown(t *testing.T) {
	c := draw(6,
		trace{"dropped", []float32{0, 0, 0, 3, 1.5, 0}, nil}, trace{"rejected", make([]float32, 6), nil},
		trace{"retries", []float32{3, 3, 0, 0, 3, 3}, []bool{true, true, false, false, true, true}})
	want := []series{
		{"dropped", "M2 200L3 0L4 100L5 200", "M0 200L1 200L2 200L3 0L4 100L5 200V200H0Z"},
		{"retries", "M0 0L1 0M4 0L5 0", ""},
	}
	if c.Top != "3" || c.Middle != "1.5" || !slices.Equal(c.Series, want) {
		t.Errorf("chart %+v", c)
	}
}

func TestNodesPageListsFindings(t *testing.T) {
	c := over(func(q *Query) *Report {
		r := hostileReport(q)
		for range findingsMax {
			r.Status.Findings = append(r.Status.Findings, status.Finding{Partition: "t-0", Text: "offset 7", Resolved: true})
		}
		return r
	})
	body := respond(c.Listener(), request(http.MethodGet, "nodes")).Body.String()
	if strings.Count(body, "t-0: offset 7") != findingsMax-1 || !strings.Contains(body, "The first 100 of 101 findings") {
		t.Error(body)
	}
}
