package screen

import (
	"bytes"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/width"
)

// Widths in cells of a terminal.
const (
	Width  = 80 // cells that a line is shortened to, if its lists allow that
	Narrow = 8  // cells that a list keeps in any case
)

// Table is aligned text for people, and for grep and awk: it has a line for
// each entry and a word for each cell, unless a node's name has several words.
// Only lists are shortened, never a cell that identifies something.
type Table struct {
	Columns []Column
	Rows    [][]Cell
}

// Column is a column of a table.
type Column struct {
	Title string
	List  bool // its cells may be shortened
	First bool // but the first entry of each cell stays whole, so that people can copy it
	Most  int  // the most cells that it needs; 0 for any number
}

// Cell is a list. In a column that is not a list it has one entry.
type Cell []string

// Add adds a row. Names that other nodes give themselves must not move the
// cursor.
func (t *Table) Add(row ...Cell) {
	for i, c := range row {
		clean := make(Cell, len(c))
		for j, entry := range c {
			clean[j] = Printable(entry)
		}
		row[i] = clean
	}
	t.Rows = append(t.Rows, row)
}

// Write writes the titles and the rows. If wide, it shortens nothing.
func (t *Table) Write(w io.Writer, wide bool) error {
	widths := t.widths()
	if !wide {
		widths = t.fit(widths)
	}
	lines := make([][]string, 1+len(t.Rows))
	for i, c := range t.Columns {
		lines[0] = append(lines[0], c.Title)
		for j, row := range t.Rows {
			lines[1+j] = append(lines[1+j], row[i].Text(widths[i]))
		}
	}
	_, err := w.Write(Aligned(lines))
	return err
}

// widths returns the widths of the columns if nothing is shortened.
func (t *Table) widths() []int {
	widths := make([]int, len(t.Columns))
	for i, c := range t.Columns {
		widths[i] = Cells(c.Title)
		for _, row := range t.Rows {
			widths[i] = max(widths[i], row[i].width())
		}
	}
	return widths
}

// fit makes lines as short as the screen, if the lists allow that, and returns
// the widths of the columns.
func (t *Table) fit(whole []int) []int {
	for i, c := range t.Columns {
		if c.Most > 0 {
			whole[i] = min(whole[i], c.Most)
		}
	}
	widths := slices.Clone(whole)
	t.shrink(widths)
	widths = t.taken(widths)
	lacks := func(i int) int { return whole[i] - widths[i] }
	neediest := 0
	for i := range widths {
		if lacks(i) > lacks(neediest) {
			neediest = i
		}
	}
	if spare := Width - total(widths); spare > 0 { // lists may take less than their columns have
		widths[neediest] += spare
		widths = t.taken(widths)
	}
	return widths
}

// shrink takes cells from the widest list, again and again, until a line fits
// or no list can be shortened any more.
func (t *Table) shrink(widths []int) {
	least := make([]int, len(widths))
	for i, width := range widths {
		least[i] = min(width, t.least(i))
	}
	for over := total(widths) - Width; over > 0; over-- {
		widest := -1
		for i, width := range widths {
			if t.Columns[i].List && width > least[i] && (widest < 0 || width > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			return
		}
		widths[widest]--
	}
}

// total returns the length of a line.
func total(widths []int) int {
	sum := Gap * (len(widths) - 1)
	for _, width := range widths {
		sum += width
	}
	return sum
}

// taken returns the widths that the columns take if they may have these widths.
func (t *Table) taken(widths []int) []int {
	taken := make([]int, len(widths))
	for i, c := range t.Columns {
		taken[i] = Cells(c.Title)
		for _, row := range t.Rows {
			taken[i] = max(taken[i], Cells(row[i].Text(widths[i])))
		}
	}
	return taken
}

// least returns the least width of a list column.
func (t *Table) least(i int) int {
	c := t.Columns[i]
	least := max(Narrow, Cells(c.Title))
	if c.First {
		for _, row := range t.Rows {
			if list := row[i]; len(list) > 0 {
				least = max(least, Cells(list[0])+Cells(more(1, len(list))))
			}
		}
	}
	return least
}

// width returns the width of the whole list.
func (c Cell) width() int {
	if len(c) == 0 {
		return 1
	}
	width := len(c) - 1
	for _, entry := range c {
		width += Cells(entry)
	}
	return width
}

// Text returns as many entries as fit, and the number of the others.
func (c Cell) Text(width int) string {
	switch {
	case len(c) == 0:
		return "-" // with an empty cell awk would take the next ones for it
	case c.width() <= width:
		return strings.Join(c, ",")
	case len(c) == 1:
		return Cut(c[0], width-1) + "…"
	}
	kept, taken := 0, 0
	for ; kept < len(c)-1; kept++ {
		next := taken + Cells(c[kept])
		if next+len(more(kept+1, len(c))) > width {
			break
		}
		taken = next + 1 // and its comma
	}
	return strings.Join(c[:kept], ",") + more(kept, len(c))
}

// more returns the number of entries of a list that are left out.
func more(kept, of int) string {
	switch kept {
	case 0:
		return "+" + strconv.Itoa(of)
	case of:
		return ""
	}
	return ",+" + strconv.Itoa(of-kept)
}

// Gap is the number of spaces between two columns.
const Gap = 2

// Aligned returns lines of text with aligned columns. A line may have fewer
// columns than others. The last column of a line does not count for the
// alignment.
func Aligned(lines [][]string) []byte {
	var widths []int
	for _, line := range lines {
		for i, text := range line[:max(0, len(line)-1)] {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], Cells(text))
		}
	}
	var out bytes.Buffer
	for _, line := range lines {
		for i, text := range line {
			out.WriteString(text)
			if i < len(line)-1 {
				out.WriteString(strings.Repeat(" ", widths[i]+Gap-Cells(text)))
			}
		}
		out.WriteByte('\n')
	}
	return out.Bytes()
}

// Cells returns how many cells of a terminal a printable text takes: two for a
// character of East Asian scripts and for most emoji, none for an accent that
// is a character of its own.
func Cells(s string) int {
	n := 0
	for _, r := range s {
		n += runeCells(r)
	}
	return n
}

func runeCells(r rune) int {
	if r < utf8.RuneSelf {
		return 1
	}
	if unicode.In(r, unicode.Mn, unicode.Me) {
		return 0
	}
	switch width.LookupRune(r).Kind() {
	case width.EastAsianWide, width.EastAsianFullwidth:
		return 2
	default:
		return 1
	}
}

// Cut returns the beginning of s that takes no more than n cells.
func Cut(s string, n int) string {
	for i, r := range s {
		if n -= runeCells(r); n < 0 {
			return s[:i]
		}
	}
	return s
}

// Printable escapes every character of s that would move the text beside it, or
// that a terminal would obey.
func Printable(s string) string {
	if utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return s
	}
	quoted := strconv.Quote(s)
	return quoted[1 : len(quoted)-1]
}
