package cluster

import (
	"slices"
	"strings"
	"testing"
)

func TestTableJudgesTargets(t *testing.T) {
	for _, c := range []struct {
		row          string
		ours, theirs []float64
		verdict      string
	}{
		{"kill", []float64{0.1, 1, 2}, nil, "yes"},
		{"kill", []float64{0.1, 0.1, 2.1}, nil, "no"},
		{"kill", []float64{0.9, 1.2}, nil, "no"},
		{"kill", nil, []float64{9}, "unknown"},
		{"throughput", []float64{80}, []float64{100}, "yes"},
		{"throughput", []float64{79}, []float64{100}, "no"},
		{"throughput", []float64{79}, nil, "unknown"},
		{"steady", []float64{0, 1, 0}, nil, "no"},
		{"coordinator", []float64{0.1, 1.5, 3}, nil, "yes"},
		{"coordinator", []float64{0.1, 0.1, 3.1}, nil, "no"},
		{"txn-1", []float64{499}, []float64{100}, "no"},
		{"txn-16", []float64{150}, []float64{100}, "yes"},
	} {
		results := map[cell]*result{}
		for side, values := range map[string][]float64{ours: c.ours, apache: c.theirs} {
			if values != nil {
				results[cell{c.row, side}] = &result{values: values}
			}
		}
		at := slices.IndexFunc(rows, func(r row) bool { return r.name == c.row })
		var out strings.Builder
		met := printTable(&out, rows[at:at+1], results)
		if met != (c.verdict != "no") || !strings.HasSuffix(out.String(), "| "+c.verdict+" |\n") {
			t.Errorf("%+v: met is %v:\n%s", c, met, &out)
		}
	}
}
