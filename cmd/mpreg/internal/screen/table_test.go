package screen

import (
	"bytes"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

func TestCellText(t *testing.T) {
	for _, test := range []struct {
		name  string
		cell  Cell
		width int
		want  string
	}{
		{"empty", nil, 8, "-"},
		{"all", Cell{"a", "bc"}, 4, "a,bc"},
		{"some", Cell{"abc", "def", "ghi"}, 9, "abc,+2"},
		{"room for a comma and a number only", Cell{"abc", "def", "ghi"}, 5, "+3"},
		{"the last is as short as the number", Cell{"abc", "def", "g"}, 9, "abc,def,g"},
		{"one, cut", Cell{"abcdef"}, 5, "abcd…"},
		{"characters, not bytes", Cell{"äöü", "äöü"}, 7, "äöü,äöü"},
		{"more than nine", Cell{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k"}, 6, "a,b,+9"},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := test.cell.Text(test.width); got != test.want {
				t.Errorf("%q in %d: got %q, want %q", test.cell, test.width, got, test.want)
			}
		})
	}
}

// TestTableFits: lines are not longer than the screen, unless no list can be
// shortened any more. Wide tables have everything.
func TestTableFits(t *testing.T) {
	word := rapid.StringMatching(`[a-zö]{1,30}`)
	rapid.Check(t, func(t *rapid.T) {
		table := &Table{Columns: []Column{{Title: "A"}, {Title: "B", List: true, First: true}, {Title: "CCCCCCCCC", List: true}, {Title: "D", List: true}}}
		var all []string
		longest, first := 1, Narrow
		for range rapid.IntRange(0, 5).Draw(t, "rows") {
			name := word.Draw(t, "name")
			lists := rapid.SliceOfN(rapid.SliceOfN(word, 0, 12), 3, 3).Draw(t, "lists")
			table.Add(Cell{name}, lists[0], lists[1], lists[2])
			longest = max(longest, utf8.RuneCountInString(name))
			all = append(all, name)
			for i, list := range lists {
				all = append(all, list...)
				if i == 0 && len(list) > 0 {
					first = max(first, utf8.RuneCountInString(list[0])+len(",+11"))
				}
			}
		}
		var short, wide bytes.Buffer
		if err := table.Write(&short, false); err != nil {
			t.Fatal(err)
		}
		if err := table.Write(&wide, true); err != nil {
			t.Fatal(err)
		}
		limit := max(Width, longest+first+len("CCCCCCCCC")+Narrow+3*Gap)
		for line := range strings.Lines(short.String()) {
			if width := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); width > limit {
				t.Errorf("%d characters, want at most %d: %s", width, limit, line)
			}
		}
		for line := range strings.Lines(short.String()) {
			if n := len(strings.Fields(line)); n != 4 {
				t.Errorf("%d words, want one a column: %s", n, line)
			}
		}
		for _, word := range all {
			if !strings.Contains(wide.String(), word) {
				t.Errorf("%s is missing:\n%s", word, wide.String())
			}
		}
	})
}

// TestTableShowsNoControls: a node can give itself any name, and must not
// control the reader's terminal.
func TestTableShowsNoControls(t *testing.T) {
	table := &Table{Columns: []Column{{Title: "NAME"}, {Title: "LOCS", List: true}}}
	table.Add(Cell{"a\x1b[2J\nb"}, Cell{"\xff", "ö\t\u202e"})
	var out bytes.Buffer
	if err := table.Write(&out, false); err != nil {
		t.Fatal(err)
	}
	want := `NAME         LOCS
a\x1b[2J\nb  \xff,ö\t\u202e
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// These widths were compared with what terminals show.
func TestCells(t *testing.T) {
	for text, want := range map[string]int{
		"": 0, "plain": 5, "ünïcode": 7, "e\u0301": 1, "日本語": 6, "ｆｕｌｌ": 8, "ﾊﾝｶｸ": 4,
		"한국어": 6, "🚀": 2, "…": 1, "→": 1, "ไทย": 3, "กำ": 2, "नि": 2,
	} {
		if got := Cells(text); got != want {
			t.Errorf("%q takes %d cells, want %d", text, got, want)
		}
	}
}

func TestCut(t *testing.T) {
	for _, test := range []struct {
		text string
		n    int
		want string
	}{
		{"plain", 5, "plain"}, {"plain", 4, "plai"}, {"plain", 0, ""},
		{"日本語", 5, "日本"}, {"日本語", 4, "日本"}, {"日本語", 1, ""},
		{"e\u0301e\u0301", 1, "e\u0301"}, // an accent stays with its letter
	} {
		if got := Cut(test.text, test.n); got != test.want {
			t.Errorf("%q in %d cells: got %q, want %q", test.text, test.n, got, test.want)
		}
	}
}

func TestAligned(t *testing.T) {
	got := string(Aligned([][]string{
		{"日本", "x", "last of three"},
		{"one"},
		{},
		{"a longer first", "last of two"},
		{"e\u0301", "🚀", "of three"},
	}))
	want := "日本            x   last of three\n" +
		"one\n\n" +
		"a longer first  last of two\n" +
		"e\u0301               🚀  of three\n"
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
