package suite

import (
	"encoding/xml"
	"slices"
	"testing"
)

func TestBarsOfAllGroupsShareAScaleFromZero(t *testing.T) {
	chart := Chart{Title: "a < b", Groups: []BarGroup{
		{Bars: []Bar{{Label: "x & y", Values: []float64{1000, 2000, 4000}}}},
		{Bars: []Bar{{Values: []float64{1000}}}},
	}}

	var drawn struct {
		Texts []string `xml:"text"`
		Rects []struct {
			Width string `xml:"width,attr"`
		} `xml:"rect"`
	}
	if err := xml.Unmarshal(chart.SVG(), &drawn); err != nil {
		t.Fatal(err)
	}

	if bars := drawn.Rects[1:]; len(bars) != 2 || bars[0].Width != "168.0" || bars[1].Width != "84.0" {
		t.Errorf("the bars are %v, want a half and a quarter of 336", bars)
	}
	for _, want := range []string{"a < b", "x & y", "2,000"} {
		if !slices.Contains(drawn.Texts, want) {
			t.Errorf("%q is not among %q", want, drawn.Texts)
		}
	}
}
