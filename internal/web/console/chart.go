package console

import (
	"math"
	"slices"
	"strconv"
	"time"

	"sekali/internal/metrics/telemetry"
)

// chartHeight is the height of a chart's view box. Its width is one unit a step.
const chartHeight = 200

// chart is series on one scale that starts at 0.
type chart struct {
	Width          int
	Series         []series
	Top, Middle    string // of the scale
	Range, Halfway string // of the time axis
}

// series is the paths of one line. Its class selects colour and dashes.
type series struct{ Class, Line, Area string }

// trace is the data of a series. known is nil if every value is.
type trace struct {
	class  string
	values []float32
	known  []bool
}

// chartSteps is the shortest of a few ranges that covers a time.
func chartSteps(covers time.Duration) int {
	for _, d := range []time.Duration{2 * time.Minute, 4 * time.Minute, 10 * time.Minute} {
		if covers <= d {
			return int(d / telemetry.Step)
		}
	}
	return telemetry.Steps
}

func storedChart(h *telemetry.History, steps int) *chart {
	return draw(steps, trace{"stored", h.Stored[telemetry.Steps-steps:], nil})
}

// troubleChart has what the clients report over what the broker counted.
func troubleChart(h *telemetry.History, steps int) *chart {
	from := telemetry.Steps - steps
	return draw(steps,
		trace{"dropped", h.Dropped[from:], nil}, trace{"rejected", h.Rejected[from:], nil},
		trace{"retries", h.Retries[from:], h.Reported[from:]}, trace{"errors", h.Errors[from:], h.Reported[from:]})
}

// draw leaves out the series that are 0 throughout: they would cover each other on the axis.
func draw(steps int, traces ...trace) *chart {
	traces = slices.DeleteFunc(traces, func(t trace) bool { return slices.Max(t.values) == 0 })
	most := 0.0
	for _, t := range traces {
		most = max(most, float64(slices.Max(t.values)))
	}

	top, length := roundUp(most), time.Duration(steps)*telemetry.Step
	c := &chart{Width: steps - 1, Top: tick(top), Middle: tick(top / 2), Range: span(length), Halfway: span(length / 2)}
	for _, t := range traces {
		s := series{Class: t.class, Line: t.path(top, t.drawn)}
		if t.known == nil {
			s.Area = t.path(top, func(int) bool { return true }) + "V" + strconv.Itoa(chartHeight) + "H0Z"
		}
		c.Series = append(c.Series, s)
	}
	return c
}

// drawn reports whether the line has a point at x: its value is known, and not within a run of zeros.
func (t trace) drawn(x int) bool {
	return (t.known == nil || t.known[x]) && slices.Max(t.values[max(x-1, 0):min(x+2, len(t.values))]) > 0
}

// path is the line through some values, with gaps at the others.
func (t trace) path(top float64, through func(x int) bool) string {
	var b []byte
	drawing := false
	for x, v := range t.values {
		if !through(x) {
			drawing = false
			continue
		}

		command := byte('M')
		if drawing {
			command = 'L'
		}
		y := chartHeight - math.Ceil(float64(v)/top*chartHeight)
		b = append(strconv.AppendInt(append(b, command), int64(x), 10), ' ')
		b = strconv.AppendInt(b, int64(y), 10)
		drawing = true
	}
	return string(b)
}

// roundUp is the top of a scale: the next round number whose half is round too, 1 at least.
func roundUp(n float64) float64 {
	unit := math.Pow(10, math.Floor(math.Log10(max(n, 1))))
	for _, m := range []float64{1, 2, 3, 4, 6, 8} {
		if n <= m*unit {
			return m * unit
		}
	}
	return 10 * unit
}

func tick(n float64) string {
	for _, u := range []struct {
		size   float64
		suffix string
	}{{1e6, "M"}, {1e3, "k"}} {
		if n >= u.size {
			return strconv.FormatFloat(n/u.size, 'g', 3, 64) + u.suffix
		}
	}
	return strconv.FormatFloat(n, 'g', 3, 64)
}
