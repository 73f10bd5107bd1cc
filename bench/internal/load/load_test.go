package load

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/bench/internal/suite"
)

func TestPageIsMeasuredInParts(t *testing.T) {
	t.Parallel()
	page, broken := filepath.Join(t.TempDir(), "load.md"), errors.New("broken")
	part := func(pattern, failing string, rate float64) (results, error) {
		chosen, err := choose(pattern, allSides)
		if err != nil {
			t.Fatal(err)
		}
		return measureAll(t.Context(), chosen, page, func(_ context.Context, r row) (f suite.Figures, err error) {
			if r.name == failing {
				return nil, broken
			}
			for round := 0; round == 0 || round < fullRounds && r.name != "tls"; round++ {
				f.Add(r.name, perSecond, ours, rate)
				f.Add(r.name, perSecond, apache, 100)
			}
			return f, nil
		})
	}
	if found, err := part("heavy-16|tls|three-heavy", "", 130); err != nil || !found.met() {
		t.Fatalf("first part: met is %v: %v", found.met(), err)
	}
	if found, err := part("heavy-16|three-heavy", "heavy-16", 80); !errors.Is(err, broken) || found.met() {
		t.Fatalf("second part: met is %v: %v", found.met(), err)
	}
	text, err := os.ReadFile(page)
	for _, want := range []string{
		"16 partitions | writes against Kafka | ≥ 1.05 | 1.30 (1.30–1.30) | met |",
		"lz4 | writes against Kafka |  | 1.30, too few rounds |",
		"| ≥ 0.9 | 0.80 (0.80–0.80) | **missed** |", "| ≤ 0.9 | – | **not measured** |", "partitions | 3 of 30s | 10m0s |",
		"Not measured: pipe-plain,", "| | | sekali | kafka |\n",
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("no %q in the page (%v):\n%s", want, err, text)
		}
	}
}

func TestTrialRunsAreNotPublished(t *testing.T) {
	t.Parallel()
	for o, want := range map[*suite.Options]bool{
		{Rounds: 3, Turn: fullTurn, Warm: fullWarm, Sides: allSides}:    true,
		{Rounds: 3, Turn: time.Second, Warm: fullWarm, Sides: allSides}: false,
		{Rounds: 3, Turn: fullTurn, Warm: time.Second, Sides: allSides}: false,
		{Rounds: 3, Turn: fullTurn, Warm: fullWarm, Sides: usual}:       false,
		{Rounds: 2, Turn: fullTurn, Warm: fullWarm, Sides: allSides}:    false,
	} {
		if fullLength(o) != want {
			t.Errorf("-turn %v -warm %v -sides %v: want %v", o.Turn, o.Warm, o.Sides, want)
		}
	}
}

// Writes that no consumer got win nothing, and a slower build than the release fails a row without a target of its own.
func TestVerdicts(t *testing.T) {
	t.Parallel()
	var f suite.Figures
	for side, rates := range map[string][2]float64{ours: {100, 100}, apache: {200, 80}, release: {90, 90}} {
		f.Add("consumer", perSecond, side, rates[0])
		f.Add("consumer", consumed, side, rates[1])
	}
	f.Add("txn", perSecond, ours, 90)
	f.Add("txn", perSecond, release, 100)

	if !(results{"consumer": {Figures: f}}).met() {
		t.Error("the row with a consumer was judged by its writes")
	}
	if (results{"txn": {Figures: f}}).met() {
		t.Error("a loss against the release passed")
	}
}

func TestWrittenIsComparedWithKafkaInDeliveredRecords(t *testing.T) {
	t.Parallel()
	var got result
	for side, rates := range map[string][2]float64{ours: {100, 100}, written: {120, 120}, apache: {200, 80}} {
		got.Figures.Add("consumer", perSecond, side, rates[0])
		got.Figures.Add("consumer", consumed, side, rates[1])
	}

	page := results{"consumer": got}.tables(rows)
	for text, want := range map[string]bool{
		"| delivered records against Kafka | ≥ 0.95 | 1.25":                 true,
		"| `durability=written`: delivered records against Kafka |  | 1.50": true,
		"writes against": false,
	} {
		if strings.Contains(page, text) != want {
			t.Errorf("%q in the page: want %v\n%s", text, want, page)
		}
	}
}

func TestReleaseIsPrintedButNotKept(t *testing.T) {
	t.Parallel()
	var got result
	got.Figures.Add("heavy-128", perSecond, ours, 90)
	got.Figures.Add("heavy-128", perSecond, release, 100)

	if kept := (results{"heavy-128": got.withoutRelease()}).tables(rows); strings.Contains(kept, release) {
		t.Errorf("the page has the release:\n%s", kept)
	}
	if printed := (results{"heavy-128": got}).tables(rows); !strings.Contains(printed, "writes against the release") {
		t.Errorf("the output lacks the release:\n%s", printed)
	}
}

func TestEveryTargetIsJudged(t *testing.T) {
	t.Parallel()
	for name, bounds := range targets {
		chosen, err := choose(name, allSides)
		if err != nil {
			t.Fatal(name, err)
		}
		for c := range bounds {
			if !slices.Contains(chosen[0].comparisons(nil), c) {
				t.Errorf("%s never compares %s", name, c.what)
			}
		}
	}
}

func TestReadmeRowsHaveBothSidesOfKafka(t *testing.T) {
	t.Parallel()
	for _, side := range []string{apache, apacheFlushed} {
		chosen, err := choose(readme, []string{side})
		if err != nil || len(chosen) != len(readmeRows) {
			t.Errorf("%s is in %d of %d rows: %v", side, len(chosen), len(readmeRows), err)
		}
	}
}

func TestLines(t *testing.T) {
	t.Parallel()
	text, err := io.ReadAll(lines(50, 100_000)) // more than differ from each other
	if err != nil || len(text) != 50*100_001 {
		t.Fatal(len(text), err)
	}
	for line := range bytes.Lines(text) {
		if len(line) != 100_001 {
			t.Fatalf("a line of %d bytes", len(line))
		}
	}
}

const toolOutput = "900 records sent, 11.5 records/sec (0.01 MB/sec), 4.0 ms avg latency, 9.0 ms max latency.\n" +
	"900 records sent, 22.5 records/sec (0.02 MB/sec), 4.00 ms avg latency, 8 ms 99th, 9 ms 99.9th.\n" +
	"2026-01-02 10:00:00:000, 2026-01-02 10:00:30:000, 0.8789, 0.0293, 900, 30.0000, 5000, 25000, 0.0352, 36.0000\n"

func TestToolSummaries(t *testing.T) {
	t.Parallel()
	if rate, err := rateIn([]byte(toolOutput), producerSummary, 900); rate != 22.5 {
		t.Errorf("producer: %v, %v", rate, err)
	}
	if rate, err := rateIn([]byte(toolOutput), consumerSummary, 900); rate != 36 {
		t.Errorf("consumer: %v, %v", rate, err)
	}
}

func FuzzSummaryNeedsAllRecords(f *testing.F) {
	f.Add(toolOutput)
	f.Fuzz(func(t *testing.T, out string) {
		_, producerErr := rateIn([]byte(out), producerSummary, 901)
		_, consumerErr := rateIn([]byte(out), consumerSummary, 901)
		if (producerErr == nil || consumerErr == nil) && !strings.Contains(out, "901") {
			t.Errorf("accepted %q", out)
		}
	})
}
