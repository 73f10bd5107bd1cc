package ids

import (
	"slices"
	"testing"
)

func FuzzStages(f *testing.F) {
	for _, list := range []string{"20,200r", "0.5", "", "r", "2,1", "NaN", "1e30", "700r"} {
		f.Add(list)
	}
	f.Fuzz(func(t *testing.T, list string) {
		stages, _ := parseStages(list)
		var before int64
		for _, s := range stages {
			if s.ids <= before {
				t.Fatalf("%q gives %v, which does not rise", list, stages)
			}
			before = s.ids
		}
	})
}

func TestStages(t *testing.T) {
	stages, err := parseStages("1.5,200r")
	if want := []stage{{1_500_000, false}, {200_000_000, true}}; err != nil || !slices.Equal(stages, want) {
		t.Errorf("%v, %v; want %v", stages, err, want)
	}
}
