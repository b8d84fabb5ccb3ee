package dashboards_test

import (
	"bytes"
	"cmp"
	"fmt"
	"html"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// The picture has the panels side by side, each with its lines and their names.
const (
	columns              = 3
	cellWidth, cellHigh  = 400, 290
	plotLeft, plotTop    = 56, 34
	plotWidth, plotHigh  = 328, 140
	legendTop, legendRow = 196, 13
	mostNames            = 6
)

var colors = []string{"#3274d9", "#e0752d", "#56a64b", "#a352cc", "#e02f44", "#2ca1a1", "#b8860b", "#6e6e6e"}

// line is a series as it is drawn.
type line struct {
	name   string
	points [][2]float64 // seconds since the start, and the value
}

// plot returns a picture of the panels, in SVG, with what their queries gave since start.
func plot(t *testing.T, p *scraper, panels []panel, start time.Time) []byte {
	t.Helper()
	end := time.Now()
	rows := (len(panels) + columns - 1) / columns
	var b bytes.Buffer
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="11" fill="#333">`+"\n",
		columns*cellWidth, rows*cellHigh)
	fmt.Fprintf(&b, `<rect width="100%%" height="100%%" fill="#fff"/>`+"\n")
	for i, panel := range panels {
		var lines []line
		for _, target := range panel.Targets {
			for _, s := range p.queryRange(t, filled.Replace(target.Expr), start, end) {
				lines = append(lines, newLine(s, target.LegendFormat, start))
			}
		}
		slices.SortFunc(lines, func(a, b line) int { return cmp.Or(cmp.Compare(b.highest(), a.highest()), cmp.Compare(a.name, b.name)) })
		fmt.Fprintf(&b, `<g transform="translate(%d %d)">`+"\n", i%columns*cellWidth, i/columns*cellHigh)
		draw(&b, panel, lines, end.Sub(start).Seconds())
		b.WriteString("</g>\n")
	}
	b.WriteString("</svg>\n")
	return b.Bytes()
}

func newLine(s series, legend string, start time.Time) line {
	l := line{name: regexp.MustCompile(`{{(\w+)}}`).ReplaceAllStringFunc(legend, func(label string) string {
		return s.Metric[strings.Trim(label, "{}")]
	})}
	for _, v := range s.Values {
		at, _ := v[0].(float64)
		text, _ := v[1].(string)
		if y, err := strconv.ParseFloat(text, 64); err == nil && !math.IsNaN(y) && !math.IsInf(y, 0) {
			l.points = append(l.points, [2]float64{at - float64(start.UnixNano())/1e9, y})
		}
	}
	return l
}

func (l line) highest() (y float64) {
	for _, point := range l.points {
		y = max(y, point[1])
	}
	return y
}

// axis says where values are on the vertical axis of a panel.
type axis struct {
	low, high float64
	log       bool
	marks     []float64
}

// newAxis returns an axis on which all points have room, with round numbers at its ends.
func newAxis(lines []line, log bool) axis {
	low, high := math.Inf(1), 0.0
	for _, l := range lines {
		high = max(high, l.highest())
		for _, point := range l.points {
			if point[1] > 0 {
				low = min(low, point[1])
			}
		}
	}
	if high == 0 {
		return axis{high: 1, marks: []float64{0, 1}}
	}
	if !log {
		step := math.Pow10(int(math.Floor(math.Log10(high))))
		for _, factor := range []float64{1, 2, 4, 10} {
			if high <= factor*step {
				high = factor * step
				break
			}
		}
		return axis{high: high, marks: []float64{0, high / 2, high}}
	}
	a := axis{low: math.Pow10(int(math.Floor(math.Log10(low)))), high: math.Pow10(int(math.Ceil(math.Log10(high)))), log: true}
	for mark := a.low; mark < a.high*1.01; mark *= 10 {
		a.marks = append(a.marks, mark)
	}
	return a
}

// height returns where a value is: 0 is the lower end of the axis and 1 the upper one.
func (a axis) height(v float64) float64 {
	if !a.log {
		return v / a.high
	}
	return math.Log(max(v, a.low)/a.low) / math.Log(a.high/a.low)
}

// draw draws a panel of which the time axis has this many seconds.
func draw(b *bytes.Buffer, p panel, lines []line, seconds float64) {
	settings := p.FieldConfig.Defaults
	scale := newAxis(lines, settings.Custom.ScaleDistribution.Type == "log")
	y := func(v float64) float64 { return plotTop + plotHigh*(1-scale.height(v)) }
	fmt.Fprintf(b, `<text x="8" y="18" font-size="13" font-weight="bold">%s</text>`+"\n", html.EscapeString(p.Title))
	for _, mark := range scale.marks {
		fmt.Fprintf(b, `<path d="M%d %.1fh%d" stroke="#ddd"/><text x="%d" y="%.1f" text-anchor="end">%s</text>`+"\n",
			plotLeft, y(mark), plotWidth, plotLeft-4, y(mark)+4, amount(mark, settings.Unit))
	}
	fmt.Fprintf(b, `<text x="%d" y="%d" text-anchor="end" fill="#888">%.0f s</text>`+"\n", plotLeft+plotWidth, plotTop+plotHigh+13, seconds)
	for i, l := range lines {
		color := cmp.Or(p.color(l.name), colors[i%len(colors)])
		var path strings.Builder
		for n, point := range l.points {
			fmt.Fprintf(&path, "%c%.1f %.1f", "ML"[min(n, 1)], plotLeft+plotWidth*point[0]/seconds, y(point[1]))
		}
		fmt.Fprintf(b, `<path d="%s" fill="none" stroke="%s" stroke-width="1.5"/>`+"\n", path.String(), color)
		if i < mostNames {
			fmt.Fprintf(b, `<text x="%d" y="%d" fill="%s">%s</text>`+"\n", plotLeft, legendTop+i*legendRow, color, html.EscapeString(l.name))
		}
	}
	if more := len(lines) - mostNames; more > 0 {
		fmt.Fprintf(b, `<text x="%d" y="%d" fill="#888">and %d more</text>`+"\n", plotLeft, legendTop+mostNames*legendRow, more)
	}
}

// amount writes a value with its unit, as Grafana calls that.
func amount(v float64, unit string) string {
	suffix := map[string]string{"reqps": "/s", "ops": "/s", "bytes": "B", "Bps": "B/s", "s": "s"}[unit]
	if unit == "percentunit" {
		return fmt.Sprintf("%.3g%%", 100*v)
	}
	if unit == "dtdurations" {
		return fmt.Sprintf("%.2g h", v/time.Hour.Seconds())
	}
	if suffix == "" && v < 1000 {
		return fmt.Sprintf("%.3g", v) // a number of things
	}
	steps := map[string]float64{"G": 1e9, "M": 1e6, "k": 1e3, "": 1, "m": 1e-3, "µ": 1e-6}
	for _, prefix := range slices.SortedFunc(maps.Keys(steps), func(a, b string) int { return cmp.Compare(steps[b], steps[a]) }) {
		if v >= steps[prefix] {
			return fmt.Sprintf("%.3g %s%s", v/steps[prefix], prefix, suffix)
		}
	}
	return "0"
}
