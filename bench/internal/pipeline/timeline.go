package pipeline

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"sekali/bench/goal"
)

// timeline has figures for each second of the clock. Several goroutines may use it.
type timeline struct {
	mu      sync.Mutex
	seconds map[int64]map[string]float64 // by Unix time, then by column
}

// span is the seconds from first to last, in Unix time.
type span struct{ first, last int64 }

func sum(a, b float64) float64 { return a + b }

// put records a value. If the second has one already, merge makes one of both.
func (t *timeline) put(second int64, column string, value float64, merge func(a, b float64) float64) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.seconds == nil {
		t.seconds = map[int64]map[string]float64{}
	}
	if t.seconds[second] == nil {
		t.seconds[second] = map[string]float64{}
	}

	if earlier, known := t.seconds[second][column]; known {
		value = merge(earlier, value)
	}
	t.seconds[second][column] = value
}

// values leaves out the seconds in which the column was not measured.
func (t *timeline) values(column string, of span) (all []float64) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for second := of.first; second <= of.last; second++ {
		if value, known := t.seconds[second][column]; known {
			all = append(all, value)
		}
	}
	return all
}

// peak returns a column's highest value and its second. Without any value, it returns NaN.
func (t *timeline) peak(column string, of span) (value float64, second int64) {
	value, second = math.NaN(), of.first
	for s := of.first; s <= of.last; s++ {
		if v := t.values(column, span{s, s}); v != nil && (math.IsNaN(value) || v[0] > value) {
			value, second = v[0], s
		}
	}
	return value, second
}

func clockOf(second int64) string { return time.Unix(second, 0).UTC().Format(time.TimeOnly) }

// table writes Markdown with a line for each column: its median over usual, and its value in each second of shown.
func (t *timeline) table(w io.Writer, columns []string, usual, shown span) {
	header := "| UTC | median second |"
	for second := shown.first; second <= shown.last; second++ {
		header += " " + clockOf(second) + " |"
	}
	fmt.Fprintf(w, "%s\n|---|%s\n", header, strings.Repeat("---:|", int(shown.last-shown.first)+2))

	for _, column := range columns {
		line := "| " + column + " | " + medianCell(t.values(column, usual))
		for second := shown.first; second <= shown.last; second++ {
			line += " | " + medianCell(t.values(column, span{second, second}))
		}
		fmt.Fprintln(w, line+" |")
	}
}

func medianCell(values []float64) string {
	if len(values) == 0 {
		return "–"
	}
	median, _, _ := goal.Spread(values)
	return rounded(median)
}

func rounded(v float64) string { return strconv.FormatFloat(math.Round(v*10)/10, 'f', -1, 64) }

// save writes all seconds and columns as CSV.
func (t *timeline) save(file string) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	all := map[string]float64{}
	for _, figures := range t.seconds {
		maps.Copy(all, figures)
	}
	columns := slices.Sorted(maps.Keys(all))

	lines := [][]string{append([]string{"UTC"}, columns...)}
	for _, second := range slices.Sorted(maps.Keys(t.seconds)) {
		line := []string{clockOf(second)}
		for _, column := range columns {
			cell := ""
			if value, known := t.seconds[second][column]; known {
				cell = rounded(value)
			}
			line = append(line, cell)
		}
		lines = append(lines, line)
	}

	var text bytes.Buffer
	if err := csv.NewWriter(&text).WriteAll(lines); err != nil {
		return err
	}
	return os.WriteFile(file, text.Bytes(), 0o644)
}
