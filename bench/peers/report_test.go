package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestReport: medians with least and most, a dash where a broker was not asked, and plots of those that were.
func TestReport(t *testing.T) {
	t.Chdir("../..")
	all := servers("sekali", "nats-server", "lib")
	b := &bench{loads: []float64{1.5, 0.5}}
	for i, s := range all[:2] {
		for _, v := range []float64{1234, 5, 66} {
			for _, l := range plots {
				for _, x := range []int{1, 10, 1000} {
					b.found.Add(row{what: l.what, x: x}.String(), l.unit, s.name, v*float64(i+x))
				}
			}
		}
	}
	for _, pair := range [][2]float64{{30, 10}, {10, 20}, {80, 40}} {
		b.found.Add(javaWrite, rate, oursWritten, pair[0])
		b.found.Add(javaWrite, rate, kafkaWritten, pair[1])
	}
	dir := filepath.Join(t.TempDir(), "results")
	if err := b.write(dir, "small", "sekali", all); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(dir, "peers.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"| write records of 10 B | records/s |", "| 66.0 (5.00–1,234) |", " – |", "up to 1.5",
		"| transactions | transactions a second against Kafka, one producer | ≥ 5 | – | **not measured** |",
		"| ≥ 1.3 | 2.00 (0.50–3.00) | met |",
		"commit.svg"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	for _, l := range plots {
		svg, err := os.ReadFile(filepath.Join(dir, l.file))
		if err != nil || !strings.Contains(string(svg), "Kafka 4.4.0") || strings.Contains(string(svg), "JetStream") {
			t.Errorf("%s: %v, %d bytes", l.file, err, len(svg))
		}
	}
}
