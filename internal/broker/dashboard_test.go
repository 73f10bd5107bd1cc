package broker

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/access/oauth"
	"sekali/internal/access/quota"
	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/group"
	"sekali/internal/metrics/prom"
	"sekali/internal/metrics/series"
	"sekali/internal/mirror/monitor"
	mirrorstatus "sekali/internal/mirror/status"
	"sekali/internal/testkit/storetest"
	"sekali/internal/tier/tierstatus"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	metricName = regexp.MustCompile(`\b(?:sekali|process|go)_[a-z_]+\b`)
	selector   = regexp.MustCompile(`\b(sekali_[a-z_]+)\{([^}]*)\}`)
	matcher    = regexp.MustCompile(`([a-z]+)="([^"$]*)"`)
	grouping   = regexp.MustCompile(`\bby \(([a-z, ]*)\)`)
	sampleLine = regexp.MustCompile(`(?m)^([a-z_]+)(?:\{(.*)\})? \S+$`)
	labelPair  = regexp.MustCompile(`([a-z_]+)="((?:[^"\\]|\\.)*)"`)
	ruleExpr   = regexp.MustCompile(`(?m)^\s+expr: (.*)$`)

	stalledCollector = regexp.MustCompile(`(?m)^sekali_collector_stalled\{.*\} 1$`)
)

// exposed is what one scrape shows: the labels of every sample, by the name of its metric.
type exposed map[string][]map[string]string

// busyScrapes returns the text of several scrapes, which together have every metric: of a node that has stored batches,
// an open transaction and a group, of a cluster's node, of a stalled group and of a mirror.
func busyScrapes(t *testing.T) string {
	t.Helper()
	n := startNode(t, withSettings(t, "sekali.admin", "127.0.0.1:0", "sekali.metrics.clients.max", "1"))
	c := n.dial()
	made := c.makeTopic("t", 1)
	if err := storetest.Alter(n.store, made.TopicID, dedupFor(10)); err != nil {
		t.Fatal(err)
	}
	c.produce("t", 0, -1, -1, 1000, 3)
	if err := n.engine.Ensure(t.Context()); err != nil {
		t.Fatal(err)
	}
	n.openTxn("t", 0, 7, 1)
	n.openAges.Look()
	n.metrics.WatchFindings(findingKinds(someFindings))
	n.metrics.WatchCertificates(startSecure(t, func(*Config) {}).certificates())
	n.metrics.WatchOAuth(oauth.Mechanism, oauthKeys(startOAuth(t, startProvider(t), nil).securities))
	n.metrics.WatchTier(func() *tierstatus.Node { return new(tierstatus.Node) }, n.clk)
	n.metrics.WatchHTTP(func() int64 { return 0 }).Served("/healthz", http.StatusOK, time.Second)
	n.metrics.Denied(auth.Write)
	committed := make(chan *kerr.Error, 1)
	n.engine.Groups().Commit(group.CommitIn{Member: group.Member{Group: "g", Generation: -1}, Version: 8, PID: -1,
		RetainMs: -1, TPs: []group.TP{{Topic: "t", ID: made.TopicID}}, Offsets: []group.Offset{{Offset: 1, LeaderEpoch: -1}},
	}, func(codes []*kerr.Error, _ uint64) { committed <- codes[0] })
	if code := <-committed; code != nil {
		t.Fatal(code)
	}
	if _, err := n.Front().As(front.Owner).Take(t.Context(), "q", "t", front.TakeOptions{}); err != nil {
		t.Fatal(err)
	}
	ask[*kmsg.ApiVersionsResponse](c, minimal(18, 3))

	if code := pushRates(t, n.node.dial(), 1, "retry", "error"); code != 0 {
		t.Fatalf("push: code %d", code)
	}
	n.setQuota("user", quota.Produce, 1e9)
	c.produce("t", 0, -1, -1, 1000, 3)

	single := wholeScrape(n.node)
	if strings.Contains(single, "sekali_cluster_") {
		t.Fatalf("metrics of a single node: %s", single)
	}
	return single + wholeScrape(startTrio(t, watched).node(1)) + stallScrape(t) + mirrorScrape(n.clk)
}

// wholeScrape asks a node's admin port until no collector misses its deadline, as one may on a busy machine.
func wholeScrape(n *node) (text string) {
	eventually(n.t, "a scrape with all collectors", func() bool {
		text = adminPage(n, "/metrics")
		return !stalledCollector.MatchString(text)
	})
	return text
}

// stallScrape has the metric that appears only after a group has stood still for a while.
func stallScrape(t *testing.T) (text string) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // as in inBubble
		r := startBehind(t)
		r.add(0)
		r.commit("g", 0)
		r.topic("pay", 1, nil)
		r.commitPay("beyond", 0, 5, -1)

		time.Sleep(2 * time.Minute)
		for line := range strings.Lines(scrapeText(r.metrics.Registry())) {
			if strings.Contains(line, "sekali_group_stalled_") {
				text += line
			}
		}
	})
	return text
}

func mirrorScrape(clk clock.Clock) string {
	mirror := monitor.New("dr", clk, slog.New(slog.DiscardHandler))
	mirror.Report(mirrorstatus.Status{Phase: mirrorstatus.Following, CutTime: time.Unix(1, 0),
		Topics: []mirrorstatus.Topic{{Name: "t"}}})

	reg := prom.New()
	reg.Watch(mirror)
	return scrapeText(reg)
}

func scrapeText(reg series.Registry) string {
	mux, response := http.NewServeMux(), httptest.NewRecorder()
	reg.Route(mux)
	mux.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return response.Body.String()
}

func parseScrapes(text string) exposed {
	all := exposed{}
	for _, m := range sampleLine.FindAllStringSubmatch(text, -1) {
		labels := map[string]string{}
		for _, l := range labelPair.FindAllStringSubmatch(m[2], -1) {
			labels[l[1]] = l[2]
		}
		all[m[1]] = append(all[m[1]], labels)
	}
	return all
}

// check reports what an expression asks for that no sample has: a metric, a label of a selector with its value, a label
// to group by. instance and job are added by Prometheus.
func (e exposed) check(expr string) (missing []string) {
	names := metricName.FindAllString(expr, -1)
	for _, name := range names {
		if len(e[name]) == 0 {
			missing = append(missing, name)
		}
	}
	for _, s := range selector.FindAllStringSubmatch(expr, -1) {
		for _, m := range matcher.FindAllStringSubmatch(s[2], -1) {
			if m[1] != "instance" && !slices.ContainsFunc(e[s[1]], func(l map[string]string) bool { return l[m[1]] == m[2] }) {
				missing = append(missing, s[1]+" with "+m[0])
			}
		}
	}
	for _, g := range grouping.FindAllStringSubmatch(expr, -1) {
		for label := range strings.SplitSeq(g[1], ", ") {
			has := func(name string) bool {
				return slices.ContainsFunc(e[name], func(l map[string]string) bool { _, ok := l[label]; return ok })
			}
			ofTarget := slices.Contains([]string{"instance", "job", "namespace", "cluster"}, label) // Prometheus adds those
			if !ofTarget && !slices.ContainsFunc(names, has) {
				missing = append(missing, "label "+label)
			}
		}
	}
	return missing
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Every metric and label that the alert rules, the dashboard and the manual name is there in a running node, and
// the reference lists every metric that there is.
func TestDashboardAndAlertsNameWhatThereIs(t *testing.T) {
	onRealClock(t, "the admin port is always a socket")
	scrapes := busyScrapes(t)
	t.Run("reference", func(t *testing.T) { checkMetricsPage(t, scrapes) })

	e := parseScrapes(scrapes)
	rules := ruleExpr.FindAllStringSubmatch(read(t, "../../docs/alerts.yml"), -1)
	if len(rules) < 15 {
		t.Errorf("%d rules found", len(rules))
	}
	for _, r := range rules {
		for _, m := range e.check(r[1]) {
			t.Errorf("alert %s: no %s", r[1], m)
		}
	}
	var dashboard struct {
		Panels []struct {
			Title, Type string
			Targets     []struct{ Expr, LegendFormat string }
		}
	}
	if err := json.Unmarshal([]byte(read(t, "../../docs/grafana/sekali.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	exprs := 0
	for _, p := range dashboard.Panels {
		if p.Type != "row" && len(p.Targets) == 0 {
			t.Errorf("panel %s shows nothing", p.Title)
		}
		for _, target := range p.Targets {
			exprs++
			for _, m := range e.check(target.Expr) {
				t.Errorf("panel %s: %s: no %s", p.Title, target.Expr, m)
			}
		}
	}
	if exprs < 50 {
		t.Errorf("%d expressions found", exprs)
	}
	manual := read(t, "../../docs/monitoring.md") + read(t, metricsPage)
	for _, name := range metricName.FindAllString(manual, -1) {
		if len(e[name]) == 0 && len(e[name+"_count"]) == 0 {
			t.Errorf("monitoring.md: no %s", name)
		}
	}
	for _, s := range selector.FindAllString(manual, -1) {
		if strings.Contains(s, "=") {
			for _, m := range e.check(s) {
				t.Errorf("monitoring.md: %s: no %s", s, m)
			}
		}
	}
}

// What the check is for: names and labels that are not there are found.
func TestDashboardCheckFinds(t *testing.T) {
	e := exposed{"sekali_a_total": {{"op": "x"}}}
	for expr, want := range map[string][]string{
		`sum by (instance, op) (rate(sekali_a_total{op="x"}[5m]))`: nil,
		`sum by (why) (rate(sekali_a_total{instance="i"}[5m]))`:    {"label why"},
		`sekali_a_total{op="y"} > 0`:                               {`sekali_a_total with op="y"`},
		`sekali_b_total > 0`:                                       {"sekali_b_total"},
	} {
		if got := e.check(expr); !slices.Equal(got, want) {
			t.Errorf("%s: missing %q, want %q", expr, got, want)
		}
	}
}
