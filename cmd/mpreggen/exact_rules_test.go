package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// wantWarnings checks the subjects that an exact interface is warned of, which want lists in order.
func wantWarnings(t *testing.T, rules []rule) {
	t.Helper()
	subject := regexp.MustCompile(`accept \S+$|found no ".*";`)
	for _, r := range rules {
		got := generateInMemory(t, true, r.declarations)
		var subjects []string
		for _, warning := range got.warnings {
			subjects = append(subjects, strings.TrimPrefix(subject.FindString(warning), "accept "))
		}
		slices.Sort(subjects)
		if got.err != nil || strings.Join(subjects, " ") != r.want {
			t.Errorf("with\n%s\ngot %v and the warnings %q, want some about %q", r.declarations, got.err, got.warnings, r.want)
		}
	}
}

func TestWhatReadOnlyCovers(t *testing.T) {
	const (
		methods = "Do(c C, a, exact *int) error; Undo(C, *int) error"
		base    = "type Base interface{ Do(c C, a, exact *int) error }"
		embeds  = "Base; Undo(C, *int) error"
	)
	marked := regexp.MustCompile(`type S(\w+)Output|(Arg\d) \S+ '[^']*mpreg:"readonly"'`)
	for _, r := range []rule{
		{having(methods), "Do Undo"},
		{having(methods, "//mpreggen:readonly S"), "Do Arg1 Arg2 Undo Arg1"},
		{having(methods, "//mpreggen:readonly S.Do"), "Do Arg1 Arg2 Undo"},
		{having(methods, "//mpreggen:readonly\tS.Do.exact S.Undo.arg1 // they are queued"), "Do Arg2 Undo Arg1"},
		{having(methods, base, "//mpreggen:readonly Base"), "Do Undo"},
		{having(embeds, base, "//mpreggen:readonly Base"), "Do Arg1 Arg2 Undo"},
		{having(embeds, base, "//mpreggen:readonly S.Do.a"), "Do Arg1 Undo"},
		{having(embeds, base, "type Other interface{ Base }", "//mpreggen:readonly Other.Do"), "Do Undo"},
		{"type S = R[int]; type R[T any] interface{ Do(c C, a, b *T) error }\n//mpreggen:readonly R.Do.b", "Do Arg2"},
		{"type S = R[int]; type R[T any] interface{ Do(c C, a, b *T) error }\n//mpreggen:readonly S.Do.a", "Do Arg1"},
	} {
		got := generateInMemory(t, true, r.declarations)
		var words []string
		for _, match := range marked.FindAllStringSubmatch(got.text, -1) {
			words = append(words, match[1]+match[2])
		}
		if got.err != nil || got.warnings != nil || strings.Join(words, " ") != r.want {
			t.Errorf("with\n%s\ngot %q, %v and the warnings %q, want %q", r.declarations, words, got.err, got.warnings, r.want)
		}
	}
}

func TestReadOnlyThatNamesNothing(t *testing.T) {
	rules := []rule{
		{taking("int", "//mpreggen:readonly"), `found no "";`},
		{taking("int", "//mpreggen:readonly S X S.Do Y"), `found no "X Y";`},
	}
	for _, subject := range []string{"Z", "s", "S.", "S.Undo", "S.Do.w", "S.Do.v.N", "T", "T.N", "lib.Service"} {
		rules = append(rules, rule{taking("T", "type T struct{ N int }", "//mpreggen:readonly "+subject), `found no "` + subject + `";`})
	}
	wantWarnings(t, rules)
}

func TestWarningsOfSharedArguments(t *testing.T) {
	opaque := func(fields string) string {
		return "type T struct{" + fields + "}\n//mpreggen:accept T" + methodPair("JSON", "T")
	}
	wantWarnings(t, []rule{
		{taking("map[int]int"), "S.Do.v"},
		{taking("[]any"), "S.Do.v"},
		{taking("T", "type T struct{ Next *T; Of []map[int]int }"), "S.Do.v"},
		{taking("*T", "type T struct{ mu sync.Mutex; Of map[int]int }"), "S.Do.v"},
		{taking("*T", "type T struct{ N int; Mu *sync.RWMutex 'mpreg:\"-\"' }"), "S.Do.v"},
		{taking("*T", "type T struct{ N int; Cache map[int]int 'mpreg:\"-\"' }"), ""},
		{taking("*T", opaque("set map[int]bool")), "S.Do.v"},
		{taking("*T", opaque("set sync.Map")), "S.Do.v"},
		{taking("T", opaque("set map[int]bool")), ""}, // it is not compared
		{taking("*T", "type T struct{ N int; state map[int]int }; func (*T) ProtoReflect() {}"), ""},
		{taking("*T", "type T struct{ Of map[int]int }; func (*T) ProtoReflect() {}"), "S.Do.v"},
		{taking("Seq[map[int]int]"), ""},
		{having("Do(C, map[int]int) Seq[int]"), ""},
		{having("Do(C, *time.Time, []int, any, map[int]int) (map[int]int, error)"), "S.Do.arg3 S.Do.arg4"},
		{taking("any", "//mpreggen:accept S"), ""},
		{taking("any", "//mpreggen:accept S.Do"), ""},
		{taking("any", "//mpreggen:accept S.Do.v"), ""},
		{taking("any", "//mpreggen:readonly S.Do.v"), ""},
	})
}

func TestWarningsOfUncheckedMarshalMethods(t *testing.T) {
	returning := func(result string, declarations ...string) string {
		return having("Do(C) ("+result+", error); Redo(C) Seq[[]"+result+"]", declarations...)
	}
	const account = "type Account struct{ Hash string 'json:\"-\"'; Joined time.Time }"
	methods := methodPair("JSON", "T")
	wantWarnings(t, []rule{
		{returning("T", "type T time.Time", methods), "T"},
		{returning("T", "type T time.Time\n//mpreggen:accept T", methods), ""},
		{returning("T", "type T struct{ n int; at []time.Time }", methods), "T"},
		{returning("T", "type T struct{ n *int }", methodPair("Binary", "T")), "T"},
		{returning("T", "type T struct{ n map[int]int }", methods), "T"},
		{returning("T", "type T struct{ n any }", methods), "T"},
		{returning("T", "type T [2]*int", methods), "T"},
		{returning("T", "type T struct{ n int }; func (T) MarshalCBOR() {}", methods), "T"},
		{returning("map[T]int", "type T struct{ n *int }", methodPair("Text", "T")), "T"},
		{returning("lib.Option[Account]", account), "lib.Option[Account]"},
		{returning("lib.Loose"), "lib.Loose"},
		{returning("lib.Tree"), "lib.Tree"},

		// Each call checks these.
		{returning("T", "type T struct{ n int; of [2][]string }", methods), ""},
		{returning("T", "type T [16]byte", methods), ""},
		{returning("lib.Option[string]"), ""},

		// The methods of these are trusted, or do not run.
		{returning("time.Time"), ""},
		{returning("*T", "type T struct{ n *int }; func (*T) ProtoReflect() {}"), ""},
		{returning("T", "type T struct{ time.Time }", methods), ""},
		{returning("T", "type T struct{ Key any }", methods), ""},
		{returning("T", "type T []*int", methods), ""},
	})
}

// The methods of a program's own struct may mask secrets.
func TestOnlyStructsOfLibrariesFallBack(t *testing.T) {
	wantOutputs(t, true, []rule{
		{taking("[]*lib.Loose"), `'mirrors:"example.com/lib.Loose" mpreg:"fallback"' ID string 'json:"ID"' Key any 'json:"Key"' }`},
		{taking("T", "type T struct{ Key any }", methodPair("JSON", "T")), `'mirrors:"example.com/shop.T"' Key any`},
	})
}

func TestDeclaredConstants(t *testing.T) {
	enum := func(constants string) string { return taking("T", "type T uint8; const ("+constants+")") }
	name := regexp.MustCompile(`"\w+": ([\w.]+),`)
	for _, r := range []rule{
		{enum("A T = iota; B; Other = 7"), "A B"},
		{enum("a T = iota; b; numLetters"), "a b"},
		{enum("A T = iota; B; sentinel"), "A B"},
		{enum("A T = iota; B; LetterCount; MaxLetter = B; DefaultLetter = A"), "A B"},
		{enum("A T = 1 << iota; B; AllLetters = A | B"), "A B"},
		{enum("OpMin T = iota; OpMax; OpSum; Maximal; Old = OpSum"), "Maximal Old OpMax OpMin OpSum"},
		{taking("t", "type t int; const A, B t = 1, 2"), "A B"},
		{enum("ChunkSize T = 64"), ""},
		{taking("T", "type T string; const A T = `a`"), ""},
		{taking("T[int]", "type T[E any] int; const A, B T[int] = 1, 2"), ""},
		{taking("Seq[map[T]U]", "type (T int; U int); const (A, B T = 1, 2; X, Y U = 1, 2)"), "A B X Y"},
		{having("Do(C) Seq[[]*lib.Color]"), "lib.Green lib.Red"},
		{taking("time.Month"), ""},
		{taking("U", "type U struct{ t T }; type T int; const A, B T = 1, 2", methodPair("JSON", "U")), ""},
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

func TestEachRefusalCanBeFollowed(t *testing.T) {
	const (
		local   = "; or keep the method local by declaring it on SClient yourself"
		library = `use a struct of your own, or omit your own field above it with the tag mpreg:"-"` + local
	)
	rules := []rule{
		{having("Do() error"), local},
		{having("Do(C, io.Reader, io.Reader) error"), local},
		{taking("func()"), local},
		{taking("T", "type T struct{ n int }"), local},
		{having("Do(C) error", "var SDo, SDoDef int"), local},
		{"type S = lib.Service", "keep the method local by generating for an interface of your own that omits it"},
	}
	for _, exact := range []bool{false, true} {
		wantRefusals(t, exact, rules)
	}
	for _, param := range []string{
		"lib.Partial", "lib.Hooked", "lib.Hiding", "lib.HidingEmbedded", "lib.InnerKey", "lib.Boxes", "lib.Nested", "lib.Keyed",
		"*sync.Once", "T", "struct{ Of []lib.Partial }",
	} {
		message := "no error"
		if got := generateInMemory(t, true, taking(param, "type T lib.Partial")); got.err != nil {
			message = got.err.Error()
		}
		if !strings.HasSuffix(message, library) || strings.Contains(message, "export it") || strings.Count(message, "method local") != 1 {
			t.Errorf("%s: got %q, want only the remedies %q", param, message, library)
		}
	}
}

// generateInMemory checks that each output compiles.
func TestFormsOfGuards(t *testing.T) {
	wantOutputs(t, true, []rule{
		{taking("T", "type T struct{ N int 'db:\"n\"'; mu sync.Mutex }"), "_ = (*struct { N int mu sync.Mutex })(runGoGenerate)"},
		{taking("T[int]", "type T[E any] []E"), "func _(runGoGenerate *T[int]) { _ = (*[]int)(runGoGenerate)"},
		{taking("lib.Locked"), "_ = (*int)(&runGoGenerate.N)"},
		{taking("lib.Locked"), "unsafe.Sizeof(*runGoGenerate)"},
		{taking("lib.Sealed"), `_ = (*int)(&runGoGenerate.N) // run "go generate" }`},
		{taking("T", "type T lib.Locked"), "_ = (*int)(&runGoGenerate.N)"},
		{taking("T", "type T struct{ N int; Of []SClient 'mpreg:\"-\"' }"), `_ = (*int)(&runGoGenerate.N) // run "go generate" }`},
		{taking("T", "type T struct{ N int; Of interface{ lib.Service } 'mpreg:\"-\"' }"), "_ = (*int)(&runGoGenerate.N)"},
	})
	// A new version of Go may add fields, and methods hide the fields of the others.
	for _, param := range []string{"time.Span", "T", "time.Time", "lib.Open"} {
		if got := generateInMemory(t, true, taking(param, "type T time.Span")); got.err != nil || strings.Contains(got.text, "runGoGenerate") {
			t.Errorf("%s: got %v, want no guard in:\n%s", param, got.err, got.text)
		}
	}
}
