package main

import (
	"bytes"
	"errors"
	"fmt"
	"image/color"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"sekali/bench/goal"

	"github.com/prometheus/procfs"
	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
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

// found are the values of all rounds by row and broker, the rows in the order in which they came.
type found struct {
	rows   []row
	values map[row]map[string][]float64
}

func (f *found) add(name string, x figure) {
	if f.values == nil {
		f.values = map[row]map[string][]float64{}
	}
	if f.values[x.row] == nil {
		f.rows = append(f.rows, x.row)
		f.values[x.row] = map[string][]float64{}
	}
	f.values[x.row][name] = append(f.values[x.row][name], x.value)
}

// write puts the table and the plots into a directory.
func (b *bench) write(dir, scale, sekali string, all []*server) error {
	if len(b.found.rows) == 0 {
		return errors.New("nothing was measured")
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	var t bytes.Buffer
	run := goal.NewRun(fmt.Sprintf("make bench-peers ROUNDS=%d SCALE=%s TURN=%v", b.rounds, scale, b.seconds), sekali,
		b.goals())
	fmt.Fprint(&t, "# sekali beside Apache Kafka and NATS JetStream\n\n")
	run.Table(&t)
	fmt.Fprintf(&t, "\nLoad average %.1f before, up to %.1f between the rounds.\n", b.loads[0], slices.Max(b.loads))
	fmt.Fprint(&t, "Medians of the rounds, with the least and the most; a figure without them was taken once. "+
		"What is compared, and how: [docs/performance.md](../../docs/performance.md#beside-apache-kafka-and-nats).\n\n| | |")
	for _, s := range all {
		fmt.Fprintf(&t, " %s |", s.name)
	}
	fmt.Fprintf(&t, "\n|---|---|%s\n", strings.Repeat("---:|", len(all)))
	for _, r := range b.found.rows {
		fmt.Fprintf(&t, "| %s | %s |", r, r.unit)
		for _, s := range all {
			fmt.Fprintf(&t, " %s |", goal.Cell(b.found.values[r][s.name]))
		}
		fmt.Fprintln(&t)
	}
	for _, err := range b.failed {
		fmt.Fprintf(&t, "\nFailed: %v\n", err)
	}
	fmt.Fprintln(&t)
	for _, p := range plots {
		if !slices.ContainsFunc(b.found.rows, func(r row) bool { return r.what == p.what }) {
			continue // it was not asked for, or its failure stands above
		}
		if err := b.plot(filepath.Join(dir, p.file), p, all); err != nil {
			return err
		}
		fmt.Fprintf(&t, "![%s](%s)\n", p.title, p.file)
	}
	return os.WriteFile(filepath.Join(dir, "README.md"), t.Bytes(), 0o644)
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

// hues are those of the kinds of brokers; what flushes has a dashed line.
var hues = map[kind]color.RGBA{
	ours: {0xd5, 0x5e, 0, 0xff}, apache: {0, 0x72, 0xb2, 0xff}, jetStream: {0, 0x9e, 0x73, 0xff},
	fake: {0x80, 0x80, 0x80, 0xff},
}

func (b *bench) plot(file string, l line, all []*server) error {
	p := plot.New()
	p.Title.Text, p.X.Label.Text, p.Y.Label.Text = l.title, l.x, l.unit
	p.X.Scale, p.Y.Scale = plot.LogScale{}, plot.LogScale{}
	p.Y.Tick.Marker = plot.LogTicks{Prec: -1}
	p.Add(plotter.NewGrid())
	var ticks plot.ConstantTicks
	for _, s := range all {
		var points plotter.XYs
		for _, r := range b.found.rows {
			if values := b.found.values[r][s.name]; r.what == l.what && r.unit == l.unit && len(values) > 0 {
				median, _, _ := goal.Spread(values)
				points = append(points, plotter.XY{X: float64(r.x), Y: max(median, 1e-3)})
				ticks = append(ticks, plot.Tick{Value: float64(r.x), Label: strconv.Itoa(r.x)})
			}
		}
		if len(points) == 0 {
			continue
		}
		lines, dots, err := plotter.NewLinePoints(points)
		if err != nil {
			return err
		}
		lines.Color, dots.Color, dots.Shape = hues[s.kind], hues[s.kind], draw.CircleGlyph{}
		lines.Width = vg.Points(1.5)
		if s.durable {
			lines.Dashes = []vg.Length{vg.Points(4), vg.Points(3)}
		}
		p.Add(lines, dots)
		p.Legend.Add(s.name, lines, dots)
	}
	if len(ticks) == 0 {
		return fmt.Errorf("%s: nothing to plot", file)
	}
	// A quarter of the width is for the legend.
	p.X.Tick.Marker, p.X.Max = ticks, p.X.Max*math.Cbrt(p.X.Max/p.X.Min)
	p.Y.Min, p.Y.Max = math.Pow(10, math.Floor(math.Log10(p.Y.Min))), math.Pow(10, math.Ceil(math.Log10(p.Y.Max)))
	p.Legend.Top, p.Legend.Left, p.Legend.XOffs = true, true, 13.5*vg.Centimeter
	return p.Save(20*vg.Centimeter, 10*vg.Centimeter, file)
}
