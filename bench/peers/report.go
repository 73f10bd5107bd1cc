package main

import (
	"bytes"
	"errors"
	"fmt"
	"math/bits"
	"os"
	"path/filepath"
	"slices"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"

	"github.com/prometheus/procfs"
)

// row is what a figure tells. Rows that differ in x alone are a line of a plot.
type row struct {
	what string // with %d for x, if that is not 0
	x    int
	unit string
}

// String is the row without its unit.
func (r row) String() string {
	if r.x == 0 {
		return r.what
	}
	return fmt.Sprintf(r.what, r.x)
}

// figure is one value measured.
type figure struct {
	row   row
	value float64
}

func (b *bench) of(r row, name string) []float64 { return b.found.Of(r.String(), r.unit, name) }

// write puts the table and the plots into a directory.
func (b *bench) write(dir, scale, sekali string, all []*server) error {
	if len(b.found) == 0 {
		return errors.New("nothing was measured")
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	var t bytes.Buffer
	run := goal.NewRun(fmt.Sprintf("make bench-peers ROUNDS=%d SCALE=%s TURN=%v", b.Rounds, scale, b.Turn), sekali,
		b.goals())
	fmt.Fprint(&t, "# sekali beside Apache Kafka and NATS JetStream\n\n")
	run.Table(&t)
	fmt.Fprintf(&t, "\nLoad average %.1f before, up to %.1f between the rounds.\n", b.loads[0], slices.Max(b.loads))
	fmt.Fprint(&t, "Medians of the rounds, with the least and the most; a figure without them was taken once. "+
		"What is compared, and how: [bench/README.md](../README.md#beside-apache-kafka-and-nats).\n\n")
	var names []string
	for _, s := range all {
		names = append(names, s.name)
	}
	t.WriteString(b.found.Table(names))
	for _, err := range b.failed {
		fmt.Fprintf(&t, "\nFailed: %v\n", err)
	}
	fmt.Fprintln(&t)
	for _, p := range plots {
		drawn := b.plot(p, all)
		if len(drawn.Lines) == 0 {
			continue // it was not asked for, or its failure stands above
		}
		if err := drawn.Save(filepath.Join(dir, p.file)); err != nil {
			return err
		}
		fmt.Fprintf(&t, "![%s](%s)\n", p.title, p.file)
	}
	return os.WriteFile(filepath.Join(dir, "peers.md"), t.Bytes(), 0o644)
}

func loadAverage() float64 {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return 0
	}
	l, err := fs.LoadAvg()
	if err != nil {
		return 0
	}
	return l.Load1
}

// line says which rows make a plot; both axes are logarithmic.
type line struct {
	file, title, what, unit, x string
}

var plots = []line{
	{"write.svg", "Records a second over their size", "write records of %d B", "records/s", "bytes of a record"},
	{"cpu.svg", "Processor time of the server over the size of records", "write records of %d B", "server CPU s/GB",
		"bytes of a record"},
	{"transactions.svg", "Records a second over records in a transaction", "transactions of %d records", "records/s",
		"records in a transaction"},
	{"commit.svg", "Begin to commit answered over records in a transaction", "transactions of %d records", "p50 ms",
		"records in a transaction"},
}

// plot has a line for each broker that was measured, dashed if it flushes.
func (b *bench) plot(l line, all []*server) suite.Plot {
	p := suite.Plot{Title: l.title, X: l.x, Y: l.unit}
	for _, s := range all {
		points := map[int][]float64{}
		for _, f := range b.found {
			var x int
			if _, err := fmt.Sscanf(f.What, l.what, &x); err == nil && f.Unit == l.unit && f.Sides[s.name] != nil {
				points[x] = f.Sides[s.name]
			}
		}
		if hue := bits.TrailingZeros(uint(s.kind)); len(points) > 0 {
			p.Lines = append(p.Lines, suite.Line{Name: s.name, Hue: hue, Dashed: s.durable, Points: points})
		}
	}
	return p
}
