package broker

import (
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var updateMetricsPage = flag.Bool("update", false, "rewrite the lists of docs/reference/monitoring.md")

const metricsPage = "../../docs/reference/monitoring.md"

var (
	familyHead  = regexp.MustCompile(`(?m)^# HELP (sekali_\w+) (.*)\n# TYPE \w+ (\w+)$`)
	nameLiteral = regexp.MustCompile(`"(sekali_\w+)"`)
	alertRule   = regexp.MustCompile(`- alert: (\w+)\n\s+expr: (.*)`)

	// metricList is a comment that names prefixes, and the list of the metrics that have them.
	metricList = regexp.MustCompile(`(?m)^(<!-- metrics: (.*) -->\n\n)(?:- .*\n)+`)
)

// family is what the page says of one metric.
type family struct {
	kind, help     string
	labels, alerts []string
}

// families has the metrics by name.
type families map[string]*family

// familiesOf finds sekali's own metrics in the text of some scrapes.
func familiesOf(scrapes string) families {
	all, samples := families{}, parseScrapes(scrapes)
	for _, m := range familyHead.FindAllStringSubmatch(scrapes, -1) {
		name, f := m[1], &family{help: m[2], kind: m[3]}
		all[name] = f

		if f.kind == "histogram" {
			name += "_count"
		}
		labels := map[string]string{}
		for _, sample := range samples[name] {
			maps.Copy(labels, sample)
		}
		f.labels = slices.Sorted(maps.Keys(labels))
	}
	return all
}

// addAlerts notes with each metric the rules that read it.
func (all families) addAlerts(rules string) {
	for _, rule := range alertRule.FindAllStringSubmatch(rules, -1) {
		for _, name := range metricName.FindAllString(rule[2], -1) {
			for _, histogramSuffix := range []string{"", "_bucket", "_count", "_sum"} {
				f := all[strings.TrimSuffix(name, histogramSuffix)]
				if f != nil && !slices.Contains(f.alerts, rule[1]) {
					f.alerts = append(f.alerts, rule[1])
				}
			}
		}
	}
}

// fill rewrites the lists of a page. A metric stands under the longest prefix that it has.
func (all families) fill(page string) (filled string, unlisted []string) {
	var prefixes []string
	for _, list := range metricList.FindAllStringSubmatch(page, -1) {
		prefixes = append(prefixes, strings.Fields(list[2])...)
	}
	slices.SortFunc(prefixes, func(a, b string) int { return len(b) - len(a) })

	items := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		i := slices.IndexFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, "sekali_"+p) })
		if i < 0 {
			unlisted = append(unlisted, name)
			continue
		}
		items[prefixes[i]] += all[name].item(name)
	}

	return metricList.ReplaceAllStringFunc(page, func(old string) string {
		list := metricList.FindStringSubmatch(old)
		text := list[1]
		for prefix := range strings.FieldsSeq(list[2]) {
			text += items[prefix]
		}
		return text
	}), unlisted
}

// item is a metric's line of a list.
func (f *family) item(name string) string {
	kind, alerts := f.kind, ""
	if len(f.labels) > 0 {
		kind += "; " + enumerate("label", f.labels)
	}
	if len(f.alerts) > 0 {
		alerts = " " + enumerate("Alert", f.alerts) + "."
	}
	return fmt.Sprintf("- **`%s`** (%s). %s%s\n", name, kind, f.help, alerts)
}

// enumerate gives "label: `a`" or "labels: `a`, `b`".
func enumerate(noun string, names []string) string {
	if len(names) > 1 {
		noun += "s"
	}
	return noun + ": `" + strings.Join(names, "`, `") + "`"
}

// namesInSource returns the names of metrics that the code under internal/ spells out.
func namesInSource(t *testing.T) map[string]bool {
	t.Helper()
	names := map[string]bool{}
	err := filepath.WalkDir("..", func(path string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
			for _, m := range nameLiteral.FindAllStringSubmatch(read(t, path), -1) {
				names[m[1]] = true
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// checkMetricsPage holds the reference to the scrapes. A scrape lacks the metrics that have no series at the moment, so
// the source says which there must be.
func checkMetricsPage(t *testing.T, scrapes string) {
	all, inSource := familiesOf(scrapes), namesInSource(t)
	for name := range inSource {
		if all[name] == nil {
			t.Errorf("no scrape has %s; give it a series in busyScrapes", name)
		}
	}
	for name := range all {
		if !inSource[name] {
			t.Errorf("no string literal under internal/ spells out %s, so its absence from a scrape would go unseen", name)
		}
	}

	all.addAlerts(read(t, "../../docs/alerts.yml"))
	page := read(t, metricsPage)
	want, unlisted := all.fill(page)
	for _, name := range unlisted {
		t.Errorf("no list of docs/reference/monitoring.md takes %s; add its prefix to the comment above one", name)
	}

	switch {
	case t.Failed() || page == want:
	case *updateMetricsPage:
		if err := os.WriteFile(metricsPage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Error("docs/reference/monitoring.md is out of date; run: go test ./internal/broker -run DashboardAndAlerts -update")
	}
}
