package main

import (
	"regexp"
	"strings"
	"testing"
)

// Only a constant that iota numbers changes by accident. Any other, such as a fee, may differ between versions.
func TestDeclaredConstants(t *testing.T) {
	enum := func(constants string, declarations ...string) string {
		return taking("T", append(declarations, "type T uint16; const ("+constants+")")...)
	}
	const two = "A T = iota; B"
	name := regexp.MustCompile(`"\w+": ([\w.]+),`)
	for _, r := range []rule{
		{enum(two + "; Other = 7"), "A B"},
		{enum("_ T = iota; A; _; B"), "A B"},
		{enum("a T = iota; b; numLetters"), "a b"},
		{enum(two + "; sentinel"), "A B"},
		{enum(two + "; LetterCount; MaxLetter = B; DefaultLetter = A"), "A B"},
		{enum("A T = 1 << iota; B; AllLetters = A | B"), "A B"},
		{enum("A = T(iota + 1); B"), "A B"},
		{enum("ScopeRead T = iota; ScopeWrite; ScopeAll"), "ScopeAll ScopeRead ScopeWrite"},
		{enum("OpMin T = iota; OpMax; OpSum; Old = OpSum"), "OpMax OpMin OpSum"},
		{enum(two + "; Fee T = 30; SameFee"), "A B"},
		{enum("Fee T = 30; Minimum T = 100"), ""},
		{enum("Fee T = 30; Minimum T = 100", "const (X = iota; Y)"), ""},
		{enum("ChunkSize T = iota + 64"), ""},
		{enum(two, methodPair("Text", "T")), "A B"}, // it travels by name, but omitempty leaves out its zero
		{enum(two, methodPair("Text", "T"), "//mpreggen:send T"), "A B"},
		{enum(two, "func (T) MarshalText() ([]byte, error) { panic(0) }"), "A B"},
		{enum(two, "func (T) String() string { panic(0) }"), "A B"},
		{taking("t", "type t int; const (a t = iota; b)"), "a b"},
		{taking("t", "type t int; const (A t = iota; B)"), "A B"},
		{taking("T", "type T string; const A, B T = `a`, `b`"), ""},
		{taking("T[int]", "type T[E any] int; const (A T[int] = iota; B)"), ""},
		{having("Do(C) Seq[map[T]U]", "type (T int; U int); const ("+two+"); const (X U = iota; Y)"), "A B X Y"},
		{having("Do(C) Seq[[]*lib.Color]"), "lib.Green lib.Red"},
		{taking("time.Month"), ""},
		{taking("U", "type U struct{ t T }; type T int; const ("+two+")", methodPair("JSON", "U")), ""},
	} {
		got := generateInMemory(t, true, r.declarations)
		var names []string
		for _, match := range name.FindAllStringSubmatch(got.text, -1) {
			names = append(names, match[1])
		}
		if got.err != nil || strings.Join(names, " ") != r.want {
			t.Errorf("with\n%s\ngot %v and the constants %q, want %q", r.declarations, got.err, names, r.want)
		}
	}
}
