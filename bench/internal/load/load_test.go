package load

import (
	"context"
	"errors"
	"os"
	"path/filepath"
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
			f.Add(r.name, perSecond, ours, rate)
			f.Add(r.name, perSecond, apache, 100)
			return f, nil
		})
	}
	if found, err := part("heavy-16|tls|three-heavy", "", 130); err != nil || !found.met() {
		t.Fatalf("first part: met is %v: %v", found.met(), err)
	}
	if found, err := part("heavy-16|three-heavy", "heavy-16", 110); !errors.Is(err, broken) || found.met() {
		t.Fatalf("second part: met is %v: %v", found.met(), err)
	}
	text, err := os.ReadFile(page)
	for _, want := range []string{
		"16 partitions | rate against Kafka | ≥ 0.9 | 1.30 | met |", "lz4 | rate against Kafka |  | 1.30 |",
		"| ≥ 1.2 | 1.10 | **missed** |", "| ≥ 0.8 | – | **not measured** |", "lz4 | 1 of 30s |", "partitions | 3 of 30s |",
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("no %q in the page (%v):\n%s", want, err, text)
		}
	}
}

func TestTrialRunsAreNotPublished(t *testing.T) {
	t.Parallel()
	for o, want := range map[*suite.Options]bool{
		{Turn: fullTurn, Warm: fullWarm, Sides: allSides}:    true,
		{Turn: time.Second, Warm: fullWarm, Sides: allSides}: false,
		{Turn: fullTurn, Warm: time.Second, Sides: allSides}: false,
		{Turn: fullTurn, Warm: fullWarm, Sides: both}:        false,
	} {
		if fullLength(o) != want {
			t.Errorf("-turn %v -warm %v -sides %v: want %v", o.Turn, o.Warm, o.Sides, want)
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
