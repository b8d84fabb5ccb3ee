package screen

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"
)

// Display is a terminal on which a command draws a picture again and again. One goroutine uses it at a time.
type Display struct {
	W      io.Writer
	Size   func() (columns, rows int)
	Colour bool
	drawn  int // lines of the last picture, above the cursor
}

// DisplayOf returns nil if f is no terminal that can move its cursor.
func DisplayOf(f *os.File) *Display {
	if !term.IsTerminal(int(f.Fd())) || os.Getenv("TERM") == "dumb" || !obeysEscapes(f) {
		return nil
	}
	return &Display{W: f, Colour: os.Getenv("NO_COLOR") == "", Size: func() (int, int) {
		columns, rows, err := term.GetSize(int(f.Fd()))
		if err != nil || columns == 0 || rows == 0 {
			return Width, 24
		}
		return columns, rows
	}}
}

// Escape sequences of ECMA-48 and xterm.
const (
	cursorUp    = "\x1b[%dA"
	CursorHome  = "\x1b[H"
	EraseLine   = "\x1b[2K"
	eraseBelow  = "\x1b[J"
	EnterScreen = "\x1b[?1049h\x1b[?25l" // a screen of its own, without a cursor
	LeaveScreen = "\x1b[?25h\x1b[?1049l"
)

// Draw replaces the last picture. That must have had fewer lines than the terminal.
func (d *Display) Draw(picture []Row) {
	back := ""
	if d.drawn > 0 {
		back = fmt.Sprintf(cursorUp, d.drawn)
	}
	d.Paint(back, picture)
	d.drawn = len(picture)
}

// Paint moves the cursor and writes a picture, all at once, so that nothing flickers.
func (d *Display) Paint(move string, picture []Row) {
	columns, _ := d.Size()
	var text strings.Builder
	text.WriteString("\r" + move) // the terminal may have echoed a key
	for _, r := range picture {
		text.WriteString(EraseLine + r.Text(columns, d.Colour) + "\r\n")
	}
	d.Send(text.String() + eraseBelow)
}

// Send ignores errors: a terminal that has gone sends a signal.
func (d *Display) Send(text string) { _, _ = io.WriteString(d.W, text) }

// Style is how text looks on a terminal. Words say the same, for terminals and eyes without colours.
type Style string

// The styles are SGR parameters of ECMA-48.
const (
	Plain  Style = ""
	Bold   Style = "1"
	Faint  Style = "2"
	Red    Style = "31"
	Green  Style = "32"
	Yellow Style = "33"
	Cyan   Style = "36"
)

// Piece is text in a style. The text is printable.
type Piece struct {
	text  string
	Style Style
}

// Of returns text in this style. The text may come from anywhere.
func (s Style) Of(text string) Piece { return Piece{Printable(text), s} }

// Row is a line of a picture.
type Row []Piece

// Text returns as much of the row as fits: a line that wraps would move the next picture.
func (r Row) Text(columns int, colour bool) string {
	var line strings.Builder
	for _, p := range r {
		text := Cut(p.text, columns)
		if text != p.text && strings.TrimSpace(text) != "" {
			text = Cut(p.text, columns-1) + "…" // the first digits of a number must not pass for all of it
		}
		columns -= Cells(p.text)
		if colour && p.Style != Plain && text != "" {
			text = "\x1b[" + string(p.Style) + "m" + text + "\x1b[0m"
		}
		line.WriteString(text)
	}
	return strings.TrimRight(line.String(), " ")
}

// Unbounded is the number of columns and rows of a pipe or a file.
const Unbounded = 1 << 30

// PlainPicture returns a picture without colours, and without a newline at its end.
func PlainPicture(picture []Row) string {
	lines := make([]string, len(picture))
	for i, r := range picture {
		lines[i] = r.Text(Unbounded, false)
	}
	return strings.Join(lines, "\n")
}

// Grid aligns rows that have a piece for each letter of align: l for a column that is flush left, r for one that
// is flush right. If the rows are wider than columns, the widest of the former are shortened.
func Grid(align string, rows []Row, columns int) []Row {
	widths := make([]int, len(align))
	for _, r := range rows {
		for i, p := range r {
			widths[i] = max(widths[i], Cells(p.text))
		}
	}
	for range total(widths) - columns {
		widest := -1
		for i, width := range widths {
			if align[i] == 'l' && width > Narrow && (widest < 0 || width > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	out := make([]Row, len(rows))
	for n, r := range rows {
		for i, p := range r {
			p.text = Cell{p.text}.Text(widths[i])
			before, after := widths[i]-Cells(p.text), Gap
			if align[i] == 'l' {
				before, after = 0, before+Gap
			}
			out[n] = append(out[n], Piece{text: strings.Repeat(" ", before)}, p, Piece{text: strings.Repeat(" ", after)})
		}
	}
	return out
}

// Titles returns the first row of a grid.
func Titles(names ...string) Row {
	r := make(Row, len(names))
	for i, name := range names {
		r[i] = Faint.Of(name)
	}
	return r
}

// Brief returns a time with as many digits as one reads.
func Brief(d time.Duration) string {
	switch {
	case d < time.Millisecond:
		return Amount(d.Seconds()*1e6) + "µs"
	case d < time.Second:
		return Amount(d.Seconds()*1e3) + "ms"
	case d < time.Minute:
		return Amount(d.Seconds()) + "s"
	}
	return d.Round(time.Second).String()
}

// Amount returns a number with a decimal only if the number is small.
func Amount(x float64) string {
	if 0 < x && x < 9.95 {
		return fmt.Sprintf("%.1f", x)
	}
	return fmt.Sprintf("%.0f", x)
}
