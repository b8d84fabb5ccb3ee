package dotenv_test

import (
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/config/dotenv"
)

// environment has one variable.
func environment(name string) (string, bool) { return "of the environment", name == "SET" }

func TestParse(t *testing.T) {
	type values = map[string]string
	for text, want := range map[string]values{
		"":                        {},
		"# nothing\n\n; A=1":      {},
		"A=1\nB = 2\n C=3 \nD=":   {"A": "1", "B": "2", "C": "3", "D": ""},
		"A=1\r\nB=2\r\n":          {"A": "1", "B": "2"},
		"A=1\rB=2\r":              {"A": "1", "B": "2"},
		"A: 1\nB:2":               {"A": "1", "B": "2"},
		"A=1\nA=2":                {"A": "2"},
		"my-var.x=1\nGröße=2":     {"my-var.x": "1", "Größe": "2"},
		"A=1\n\ufeffB=2":          {"A": "1", "B": "2"}, // concatenated files
		"A\nexport B\nC=1":        {"C": "1"},
		"A=1\nsome words":         {"A": "1"},
		"export A=1\nset B=2":     {"A": "1", "B": "2"},
		`declare -x A="1 2"`:      {"A": "1 2"},
		`export A="1"; export B=`: {"A": "1", "B": ""},
		"exported=1":              {"exported": "1"},
		"setenv A=1\nB=2":         {"B": "2"},

		"A=a # b # c\nB= # c\nC=#c\nD=d#e\nE=\t#e": {"A": "a", "B": "", "C": "#c", "D": "d#e", "E": ""},
		"A='a # b' # c\nB=\"b\"#c":                 {"A": "a # b", "B": "b"},

		"A=a b\u00a0\nB=b'c\nC=[\"x\", \"y\"]\nD=d;": {"A": "a b", "B": "b'c", "C": `["x", "y"]`, "D": "d;"},
		"A=C:\\new\\\nB: 1\nC=c\\\n\nD=d\\\n# e":     {"A": `C:\new\`, "B": "1", "C": `c\`, "D": `d\`},
		"A=ws://a,\\\n  ws://b,\\\n ws://c # d":      {"A": "ws://a,ws://b,ws://c"},

		`A="a\tb\nc\\n\"\x"` + "\nB=\"C:\\data\"":       {"A": "a\tb\nc\\n\"\\x", "B": `C:\data`},
		`A='a\tb$SET'` + "\nB='C:\\data\\' # d\nC=''":   {"A": `a\tb$SET`, "B": `C:\data\`, "C": ""},
		`A='it\'s'` + "\n" + `B='it'\''s'`:              {"A": "it's", "B": "it's"},
		"A=\"a\nb\"\nB='c\n# d'\nC=\"e\\\nf\"":          {"A": "a\nb", "B": "c\n# d", "C": "ef"},
		`A="ws://$SET":6747` + "\n" + `B="x"y'z'\"`:     {"A": "ws://of the environment:6747", "B": `xyz"`},
		`A="node"'s` + "\n" + `B=""`:                    {"A": "node's", "B": ""},
		"A=\"\xfc\"\nB=Z\xfcrich\n# \xfc\nGr\xf6\xdfe=": {"A": "\xfc", "B": "Z\xfcrich", "Gr\xf6\xdfe": ""},
	} {
		file, err := dotenv.Parse([]byte(text), environment)
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		if diff := cmp.Diff(want, file.Values); diff != "" {
			t.Errorf("%q (-want +got):\n%s", text, diff)
		}
	}
}

func TestReferences(t *testing.T) {
	const set = "of the environment"
	for text, want := range map[string]string{
		`$SET`:                set,
		`${SET}`:              set,
		`"$SET"`:              set,
		`'$SET'`:              `$SET`,
		`\$SET`:               `$SET`,
		`"\$SET"`:             `$SET`,
		`$ABOVE/$SET`:         `above/` + set,
		`${NO:-a}`:            `a`,
		`${NO-a}`:             `a`,
		`${SET:-a}`:           set,
		`${EMPTY:-a}`:         `a`,
		`${EMPTY-a}`:          ``,
		`${NO:-${NO:-$SET}}x`: set + `x`,
		`${SET:+a}${NO:+b}`:   `a`,
		`${EMPTY+a}`:          `a`,
		`${SET:?is needed}`:   set,
		`"${NO:-a b}"`:        `a b`,
		`$NO`:                 ``,
		`${NO}`:               ``,
		`pa$word`:             `pa$word`,
		`pa${word}`:           `pa${word}`,
		`a$$b`:                `a$$b`,
		`$5 $ $`:              `$5 $ $`,
		`$(pwd)`:              `$(pwd)`,
		`${SET%x}`:            `${SET%x}`,
		`${SET`:               `${SET`,
		`${}`:                 `${}`,
		strings.Repeat("${NO:-", 20) + "a" + strings.Repeat("}", 20): "${NO:-${NO:-${NO:-${NO:-a}}}}",
	} {
		file, err := dotenv.Parse([]byte("ABOVE=above\nEMPTY=\nA="+text), environment)
		if err != nil || file.Values["A"] != want {
			t.Errorf("%s: got %q, %v; want %q", text, file.Values["A"], err, want)
		}
	}
}

func TestNotes(t *testing.T) {
	file, err := dotenv.Parse([]byte("A=1\nB=$NO\n\nC=\"\n${NO:?set NO}\"\nA=2\nD\nA=2\nE=${SET%x}\nF=\xfc\nG=$SET\nsetenv H=1\n"), environment)
	if err != nil {
		t.Fatal(err)
	}
	want := []dotenv.Note{
		{Name: "B", Line: 2, Kind: dotenv.Unset, Text: "refers to an unset variable; for a literal $, put the value in single quotes"},
		{Name: "C", Line: 4, Kind: dotenv.Required, Text: "requires variable NO, which is not set: set NO"},
		{Name: "A", Line: 6, Text: "overrides an earlier assignment"},
		{Name: "D", Line: 7, Text: "has no = sign, so it sets nothing"},
		{Name: "E", Line: 9, Text: "uses unsupported substitution syntax, which is left unexpanded"},
		{Name: "F", Line: 10, Kind: dotenv.Undecodable, Text: "is not valid UTF-8; save the file as UTF-8"},
		{Name: "H", Line: 12, Text: "has more than one word before the = sign, so it sets nothing"},
	}
	if diff := cmp.Diff(want, file.Notes); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestEncodings(t *testing.T) {
	const text = "A=Zürich 𝄞\n"
	little, big := []byte{}, []byte{}
	for _, unit := range utf16.Encode([]rune(text)) {
		little, big = append(little, byte(unit), byte(unit>>8)), append(big, byte(unit>>8), byte(unit))
	}
	for name, data := range map[string][]byte{
		"UTF-8":                    []byte(text),
		"UTF-8 with a mark":        []byte("\xef\xbb\xbf" + text),
		"UTF-16LE with a mark":     append([]byte("\xff\xfe"), little...),
		"UTF-16BE with a mark":     append([]byte("\xfe\xff"), big...),
		"UTF-16LE without a mark":  little,
		"UTF-16BE without a mark":  big,
		"UTF-16LE, half a unit on": append([]byte("\xff\xfe"), append(little, '\n')...),
	} {
		file, err := dotenv.Parse(data, environment)
		if err != nil || file.Values["A"] != "Zürich 𝄞" {
			t.Errorf("%s: %+v, %v", name, file, err)
		}
	}
}

// An invalid line is reported and does not affect the other lines.
func TestInvalidLines(t *testing.T) {
	const none, quote = "is not a NAME=value assignment", "has an unterminated quote"
	type lines = []dotenv.InvalidLine
	for text, want := range map[string]lines{
		"{\"port\": 1}\n":     {{1, none, `{"port": 1}`}},
		"A=1\n\ufeff{}\n":     {{2, none, "{}"}},
		"hunter2 is it\n":     {{1, none, "hunter2 is it"}},
		"- A=1\n":             {{1, none, "- A=1"}},
		"A=\"x\" y\n":         {{1, none, `A="x" y`}},
		"P=\"a\" \"b\"\n":     {{1, none, `P="a" "b"`}},
		"// comment\n---\n":   {{1, none, "// comment"}, {2, none, "---"}},
		"[section]\nA+=1\n":   {{1, none, "[section]"}, {2, none, "A+=1"}},
		"\nsource x.sh\n":     {{2, none, "source x.sh"}},
		"W=\"C:\\dir\\\"\n":   {{1, quote, `W="C:\dir\"`}},
		"B='hunter2\nC=1\n":   {{1, quote, "B='hunter2"}},
		"C=\"1\n2\" 3\nD=4\n": {{1, none, `C="1`}, {2, none, `2" 3`}},
		"K=-----BEGIN X-----\na/b+c\nd==\n-----END X-----\n": {{2, none, "a/b+c"}, {4, none, "-----END X-----"}},
	} {
		file, err := dotenv.Parse([]byte(text+"URL=\"ws://a\" # b\nLAST='c d'\n"), environment)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, file.Invalid); diff != "" {
			t.Errorf("%q (-want +got):\n%s", text, diff)
		}
		if file.Values["URL"] != "ws://a" || file.Values["LAST"] != "c d" {
			t.Errorf("%q hides the lines below: %q", text, file.Values)
		}
	}
	file, err := dotenv.Parse([]byte("B=0123456789abcdef\n"+strings.Repeat("B=$B$B\n", 17)), environment)
	want := lines{{18, "expands to more than 1048576 bytes", "B=$B$B"}}
	if diff := cmp.Diff(want, file.Invalid); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

// Any input is parsed or rejected, and a double-quoted value survives a round trip.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{"A=${B:-${C}} # d\n", "export A='b'\\''c'", "A: \"b\\\nc\"; D", "\xff\xfeA\x00", `a\"$x`} {
		f.Add(seed)
	}
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, `$`, `\$`)
	f.Fuzz(func(t *testing.T, text string) {
		file, err := dotenv.Parse([]byte(text), environment)
		if (file == nil) == (err == nil) {
			t.Fatalf("%q: %v, %v", text, file, err)
		}
		want := string([]rune(strings.ReplaceAll(text, "\r", "")))
		file, err = dotenv.Parse([]byte("# \nA=\""+escape.Replace(want)+"\" # b\nC=d"), environment)
		if len(want) > 1<<20 {
			return
		}
		if err != nil || file.Values["A"] != want || file.Values["C"] != "d" {
			t.Errorf("%q came back as %+v, %v", want, file, err)
		}
	})
}
