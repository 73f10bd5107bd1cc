//go:build linux

package main

import "testing"

func TestSeenBatchesMustStay(t *testing.T) {
	saw := []sighting{{0, 2, 7}, {2, 5, 8}}
	for name, c := range map[string]struct {
		start          int64
		there          []sighting
		compared, gone int
	}{
		"whole":                   {0, saw, 5, 0},
		"retention took one":      {2, saw[1:], 3, 0},
		"the end is lost":         {0, saw[:1], 5, 3},
		"others have its offsets": {0, []sighting{saw[0], {2, 5, 9}}, 5, 3},
	} {
		var f findings
		compared := f.stillThere(here, saw, c.start, c.there)
		if compared != c.compared || f.gone != c.gone || (len(f.faults) > 0) != (c.gone > 0) {
			t.Errorf("%s: %d compared, %+v", name, compared, f)
		}
	}
}
