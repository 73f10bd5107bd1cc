// Command plot reads a suite.Plot as JSON and writes it as SVG.
package main

import (
	"encoding/json"
	"errors"
	"image/color"
	"log"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

var hues = []color.RGBA{{0xd5, 0x5e, 0, 0xff}, {0, 0x72, 0xb2, 0xff}, {0, 0x9e, 0x73, 0xff}, {0x80, 0x80, 0x80, 0xff}}

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	var spec suite.Plot
	if err := json.NewDecoder(os.Stdin).Decode(&spec); err != nil {
		return err
	}
	plot.DefaultFont.Variant = "Sans"
	p, legend := plot.New(), plot.NewLegend()
	p.Title.Text, p.X.Label.Text, p.Y.Label.Text = spec.Title, spec.X, spec.Y
	p.X.Scale, p.Y.Scale = plot.LogScale{}, plot.LogScale{}
	p.Y.Tick.Marker = plot.LogTicks{Prec: -1}
	p.Add(plotter.NewGrid())
	var ticks plot.ConstantTicks
	for _, l := range spec.Lines {
		var points plotter.XYs
		for _, x := range slices.Sorted(maps.Keys(l.Points)) {
			if len(l.Points[x]) == 0 {
				continue
			}
			median, _, _ := goal.Spread(l.Points[x])
			points = append(points, plotter.XY{X: float64(x), Y: max(median, 1e-3)})
			if tick := (plot.Tick{Value: float64(x), Label: strconv.Itoa(x)}); !slices.Contains(ticks, tick) {
				ticks = append(ticks, tick)
			}
		}
		if len(points) == 0 {
			continue
		}
		lines, dots, err := plotter.NewLinePoints(points)
		if err != nil {
			return err
		}
		hue := hues[min(l.Hue, len(hues)-1)]
		lines.Color, lines.Width, dots.Color, dots.Shape = hue, vg.Points(1.5), hue, draw.CircleGlyph{}
		if l.Dashed {
			lines.Dashes = []vg.Length{vg.Points(4), vg.Points(3)}
		}
		p.Add(lines, dots)
		legend.Add(l.Name, lines, dots)
	}
	if len(ticks) == 0 {
		return errors.New("nothing to plot")
	}
	p.X.Tick.Marker, p.X.Max = ticks, p.X.Max*1.1
	p.Y.Min, p.Y.Max = math.Pow(10, math.Floor(math.Log10(p.Y.Min))), math.Pow(10, math.Floor(math.Log10(p.Y.Max))+1)
	const cm = vg.Centimeter
	p.Title.Padding, p.X.Label.Padding = cm/3, cm/5
	legend.Top, legend.Left, legend.Padding = true, true, cm/5
	canvas := vgsvg.New(23*cm, 11*cm)
	whole := draw.New(canvas)
	whole.SetColor(color.White)
	whole.Fill(whole.Path())
	p.Draw(draw.Crop(whole, cm/3, -6*cm, cm/3, -cm/3))
	legend.Draw(draw.Crop(whole, 17.3*cm, 0, 0, -1.3*cm))
	var svg strings.Builder
	if _, err := canvas.WriteTo(&svg); err != nil {
		return err
	}
	// Most viewers lack gonum's font. These have its widths.
	_, err := os.Stdout.WriteString(strings.ReplaceAll(svg.String(), "Liberation Sans", "Arial,Helvetica,sans-serif"))
	return err
}
