package suite

import (
	"fmt"
	"html"
	"strings"

	"sekali/bench/goal"
)

// Chart has horizontal bars on one scale that begins at zero.
type Chart struct {
	Title, Caption string
	Groups         []BarGroup
}

// BarGroup is bars under a heading.
type BarGroup struct {
	Heading string
	Bars    []Bar
}

// Bar is as long as the median of its values, with a line from the least to the most.
type Bar struct {
	Label  string
	Ours   bool
	Values []float64 // at least one
}

// The chart is as wide as a phone. It brings its own background, since an image cannot see the colours of its page.
const (
	chartWidth, chartMargin = 360, 12
	barHeight, lineHeight   = 12, 20

	chartFrame = `<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d"
viewBox="0 0 %[1]d %[2]d" role="img">
<title>%[3]s</title>
<style>
svg { --paper: #ffffff; --ink: #1f2328; --ours: #3b8eea; --theirs: #afb8c1; font: 14px system-ui, sans-serif }
@media (prefers-color-scheme: dark) { svg { --paper: #0d1117; --ink: #e6edf3; --ours: #1f6feb; --theirs: #57606a } }
text { fill: var(--ink) } path { stroke: var(--ink) }
.paper { fill: var(--paper) } .ours { fill: var(--ours) } .theirs { fill: var(--theirs) }
.title { font-size: 16px; font-weight: 700 } .heading { font-weight: 600 } .caption { font-size: 12px }
.value { text-anchor: end }
</style>
<rect class="paper" width="100%%" height="100%%" rx="6"/>
%[4]s</svg>
`
)

// SVG draws the chart.
func (c Chart) SVG() []byte {
	d := drawing{y: chartMargin / 2}
	for _, g := range c.Groups {
		for _, b := range g.Bars {
			_, _, most := goal.Spread(b.Values)
			d.longest = max(d.longest, most)
		}
	}

	d.line("title", c.Title)
	for _, g := range c.Groups {
		d.y += chartMargin
		d.line("heading", g.Heading)
		for _, b := range g.Bars {
			d.bar(b)
		}
	}
	d.y += chartMargin / 2
	d.line("caption", c.Caption)

	return fmt.Appendf(nil, chartFrame, chartWidth, d.y+chartMargin, html.EscapeString(c.Title), &d.elements)
}

// drawing is filled from top to bottom.
type drawing struct {
	elements strings.Builder
	y        int
	longest  float64 // the value of a bar of full width
}

func (d *drawing) line(class, text string) {
	d.y += lineHeight
	d.text(class, chartMargin, text)
}

func (d *drawing) text(class string, x int, text string) {
	fmt.Fprintf(&d.elements, `<text class="%s" x="%d" y="%d">%s</text>`+"\n", class, x, d.y, html.EscapeString(text))
}

func (d *drawing) bar(b Bar) {
	median, least, most := goal.Spread(b.Values)
	d.line("label", b.Label)
	d.text("value", chartWidth-chartMargin, goal.Short(median))

	class := "theirs"
	if b.Ours {
		class = "ours"
	}

	top, scale := d.y+barHeight/2, (chartWidth-2*chartMargin)/d.longest
	fmt.Fprintf(&d.elements, `<rect class="%s" x="%d" y="%d" width="%.1f" height="%d"/>`+"\n",
		class, chartMargin, top, median*scale, barHeight)
	fmt.Fprintf(&d.elements, `<path d="M%.1f %dH%.1f"/>`+"\n",
		chartMargin+least*scale, top+barHeight/2, chartMargin+most*scale)
	d.y = top + barHeight
}
