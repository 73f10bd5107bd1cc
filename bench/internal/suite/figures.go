package suite

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"sekali/bench/goal"
)

// Figure is one line of a table.
type Figure struct {
	What, Unit string
	Sides      map[string][]float64 // a value for each round
}

// Figures are in the order in which they were first measured.
type Figures []Figure

func (f Figures) index(what, unit string) int {
	return slices.IndexFunc(f, func(x Figure) bool { return x.What == what && x.Unit == unit })
}

// Add records the value of a side's next round, and prints it as progress.
func (f *Figures) Add(what, unit, side string, value float64) {
	if f.index(what, unit) < 0 {
		*f = append(*f, Figure{what, unit, map[string][]float64{}})
	}
	sides := (*f)[f.index(what, unit)].Sides
	sides[side] = append(sides[side], value)
	fmt.Fprintf(os.Stderr, "round %d, %s, %s: %s %s\n", len(sides[side]), what, side, goal.Short(value), unit)
}

// Of returns the values of a side's rounds, if there are any.
func (f Figures) Of(what, unit, side string) []float64 {
	if i := f.index(what, unit); i >= 0 {
		return f[i].Sides[side]
	}
	return nil
}

// Table is Markdown with a column for each side.
func (f Figures) Table(sides []string) string {
	table := fmt.Sprintf("| | | %s |\n|---|---|%s\n", strings.Join(sides, " | "), strings.Repeat("---:|", len(sides)))
	for _, x := range f {
		cells := []string{x.What, x.Unit}
		for _, side := range sides {
			cells = append(cells, goal.Cell(x.Sides[side]))
		}
		table += "| " + strings.Join(cells, " | ") + " |\n"
	}
	return table
}

// Ratios divides round by round. It returns nothing if one side has missed a round.
func Ratios(a, b []float64) (all []float64) {
	for i := 0; i < len(a) && len(a) == len(b); i++ {
		all = append(all, a[i]/b[i])
	}
	return all
}

// Plot has two logarithmic axes.
type Plot struct {
	Title, X, Y string
	Lines       []Line
}

// Line joins the medians of its points.
type Line struct {
	Name   string
	Hue    int // 0: sekali, 1: Kafka, 2: NATS, above: others
	Dashed bool
	Points map[int][]float64 // the rounds' values at each x
}

// Save writes the plot as SVG. A program in bench/peers draws it, which keeps gonum out of sekali's go.mod.
func (p Plot) Save(file string) error {
	spec, err := json.Marshal(p)
	if err != nil {
		return err
	}
	draw := exec.Command("go", "run", "-C", "bench/peers", "./plot")
	draw.Stdin, draw.Stderr = bytes.NewReader(spec), os.Stderr
	svg, err := draw.Output()
	if err != nil {
		return fmt.Errorf("draw %s: %w", file, err)
	}
	return os.WriteFile(file, svg, 0o644)
}
