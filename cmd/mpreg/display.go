package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"
)

// display is a terminal on which a command draws a picture again and again. One goroutine uses it at a time.
type display struct {
	w      io.Writer
	size   func() (columns, rows int)
	colour bool
	drawn  int // lines of the last picture, above the cursor
}

// displayOf returns nil if f is no terminal that can move its cursor.
func displayOf(f *os.File) *display {
	if !term.IsTerminal(int(f.Fd())) || os.Getenv("TERM") == "dumb" || !obeysEscapes(f) {
		return nil
	}
	return &display{w: f, colour: os.Getenv("NO_COLOR") == "", size: func() (int, int) {
		columns, rows, err := term.GetSize(int(f.Fd()))
		if err != nil || columns == 0 || rows == 0 {
			return screen, 24
		}
		return columns, rows
	}}
}

// Escape sequences of ECMA-48 and xterm.
const (
	cursorUp    = "\x1b[%dA"
	cursorHome  = "\x1b[H"
	eraseLine   = "\x1b[2K"
	eraseBelow  = "\x1b[J"
	enterScreen = "\x1b[?1049h\x1b[?25l" // a screen of its own, without a cursor
	leaveScreen = "\x1b[?25h\x1b[?1049l"
)

// draw replaces the last picture. That must have had fewer lines than the terminal.
func (d *display) draw(picture []row) {
	back := ""
	if d.drawn > 0 {
		back = fmt.Sprintf(cursorUp, d.drawn)
	}
	d.paint(back, picture)
	d.drawn = len(picture)
}

// paint moves the cursor and writes a picture, all at once, so that nothing flickers.
func (d *display) paint(move string, picture []row) {
	columns, _ := d.size()
	var text strings.Builder
	text.WriteString("\r" + move) // the terminal may have echoed a key
	for _, r := range picture {
		text.WriteString(eraseLine + r.text(columns, d.colour) + "\r\n")
	}
	d.send(text.String() + eraseBelow)
}

// send ignores errors: a terminal that has gone sends a signal.
func (d *display) send(text string) { _, _ = io.WriteString(d.w, text) }

// style is how text looks on a terminal. Words say the same, for terminals and eyes without colours.
type style string

const (
	plain  style = ""
	bold   style = "1"
	faint  style = "2"
	red    style = "31"
	green  style = "32"
	yellow style = "33"
	cyan   style = "36"
)

// piece is text in a style. The text is printable.
type piece struct {
	text  string
	style style
}

// of returns text in this style. The text may come from anywhere.
func (s style) of(text string) piece { return piece{printable(text), s} }

// row is a line of a picture.
type row []piece

// text returns as much of the row as fits: a line that wraps would move the next picture.
func (r row) text(columns int, colour bool) string {
	var line strings.Builder
	for _, p := range r {
		text := cut(p.text, columns)
		if text != p.text && strings.TrimSpace(text) != "" {
			text = cut(p.text, columns-1) + "…" // the first digits of a number must not pass for all of it
		}
		columns -= cells(p.text)
		if colour && p.style != plain && text != "" {
			text = "\x1b[" + string(p.style) + "m" + text + "\x1b[0m"
		}
		line.WriteString(text)
	}
	return strings.TrimRight(line.String(), " ")
}

// unbounded is the number of columns and rows of a pipe or a file.
const unbounded = 1 << 30

// plainPicture returns a picture without colours, and without a newline at its end.
func plainPicture(picture []row) string {
	lines := make([]string, len(picture))
	for i, r := range picture {
		lines[i] = r.text(unbounded, false)
	}
	return strings.Join(lines, "\n")
}

// grid aligns rows that have a piece for each letter of align: l for a column that is flush left, r for one that
// is flush right. If the rows are wider than columns, the widest of the former are shortened.
func grid(align string, rows []row, columns int) []row {
	widths := make([]int, len(align))
	for _, r := range rows {
		for i, p := range r {
			widths[i] = max(widths[i], cells(p.text))
		}
	}
	for range total(widths) - columns {
		widest := -1
		for i, width := range widths {
			if align[i] == 'l' && width > narrow && (widest < 0 || width > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	out := make([]row, len(rows))
	for n, r := range rows {
		for i, p := range r {
			p.text = cell{p.text}.text(widths[i])
			before, after := widths[i]-cells(p.text), gap
			if align[i] == 'l' {
				before, after = 0, before+gap
			}
			out[n] = append(out[n], piece{text: strings.Repeat(" ", before)}, p, piece{text: strings.Repeat(" ", after)})
		}
	}
	return out
}

// titles returns the first row of a grid.
func titles(names ...string) row {
	r := make(row, len(names))
	for i, name := range names {
		r[i] = faint.of(name)
	}
	return r
}

// brief returns a time with as many digits as one reads.
func brief(d time.Duration) string {
	switch {
	case d < time.Millisecond:
		return amount(d.Seconds()*1e6) + "µs"
	case d < time.Second:
		return amount(d.Seconds()*1e3) + "ms"
	case d < time.Minute:
		return amount(d.Seconds()) + "s"
	}
	return d.Round(time.Second).String()
}

// amount returns a number with a decimal only if the number is small.
func amount(x float64) string {
	if 0 < x && x < 9.95 {
		return fmt.Sprintf("%.1f", x)
	}
	return fmt.Sprintf("%.0f", x)
}
