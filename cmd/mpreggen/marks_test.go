package main

import (
	"regexp"
	"strings"
	"testing"
)

// wantMarks checks the parameters of the methods with their marks, or else the subjects of the printed "readonly" lines.
func wantMarks(t *testing.T, exact bool, rules []rule) {
	t.Helper()
	marked := regexp.MustCompile(`_form, "([^;]*);|//mpreggen:(readonly \S+)`)
	for _, r := range rules {
		got := generateInMemory(t, exact, r.declarations)
		if got.err != nil {
			got.text = got.err.Error()
		}
		var words []string
		for _, match := range marked.FindAllStringSubmatch(got.text, -1) {
			words = append(words, match[1]+match[2])
		}
		if strings.Join(words, " ") != r.want {
			t.Errorf("with -exact=%t and\n%s\ngot %q and %v, want %q", exact, r.declarations, words, got.err, r.want)
		}
	}
}

func TestMostSpecificLineWins(t *testing.T) {
	const (
		methods           = "Do(c C, a, b *int, n int) error; Undo(C, *int) error"
		base              = "type Base interface{ Do(c C, a, b *int, n int) error }"
		embeds            = "Base; Undo(C, *int) error"
		generic           = "type S = R[int]; type R[T any] interface{ Do(c C, a, b *T) error }\n"
		readOnly, changes = "//mpreggen:readonly ", "//mpreggen:changes "
	)
	wantMarks(t, false, []rule{
		{having(methods), "readonly S"},
		{having(methods, readOnly+"S"), "a-,b-,n arg1-"},
		{having(methods, changes+"S"), "a*,b*,n arg1*"},
		{having(methods, readOnly+"S", changes+"S.Do"), "a*,b*,n arg1-"},
		{having(methods, changes+"S S.Do.b", readOnly+"S.Do"), "a-,b*,n arg1*"},
		{having(methods, changes+"S S.Undo.arg1", readOnly+"S"), "a-,b-,n arg1*"},
		{having(methods, readOnly+"S.Do"), "readonly S"},
		{having(methods, base, readOnly+"Base"), "readonly S"},
		{having(embeds, base, readOnly+"Base", changes+"S.Undo"), "a-,b-,n arg1*"},
		{having(embeds, base, readOnly+"S", changes+"Base.Do.a"), "a*,b-,n arg1-"},
		{having(embeds, base, changes+"S", readOnly+"Base.Do"), "a-,b-,n arg1*"},
		{having(embeds, base, changes+"S", readOnly+"Base"), "a*,b*,n arg1*"},
		{having(embeds, base, "type Other interface{ Base }", changes+"S", readOnly+"Other.Do"), "a*,b*,n arg1*"},
		{generic + changes + "R\n" + readOnly + "S.Do.a", "a-,b*"},
		{generic + readOnly + "S\n" + changes + "R.Do.a", "a*,b-"},
	})
	wantMarks(t, true, []rule{
		{having(methods), "a+,b+,n arg1+"},
		{having(methods, readOnly+"S.Do.a", changes+"S.Undo"), "a-,b+,n arg1*"},
	})
}

func TestParametersThatExactLeavesToTheUser(t *testing.T) {
	const ask = "readonly S.Do.v"
	opaque := func(fields string) string {
		return "type T struct{" + fields + "}\n//mpreggen:accept T" + methodPair("JSON", "T")
	}
	wantMarks(t, true, []rule{
		{taking("map[int]int"), ask},
		{taking("[]any"), ask},
		{taking("T", "type T struct{ Next *T; Of []map[int]int }"), ask},
		{taking("*T", opaque("set map[int]bool")), ask},
		{taking("*T", opaque("set sync.Map")), ask},
		{taking("T", opaque("n *int")), ask},
		{taking("*T", "type T struct{ Of map[int]int }; func (*T) ProtoReflect() {}"), ask},
		{taking("any", "//mpreggen:changes S"), "v*"},

		{taking("...int"), "v+"},
		{taking("*time.Time"), "v+"},
		{taking("*T", opaque("n int")), "v+"},
		{taking("*T", `type T struct{ N int; Cache map[int]int 'mpreg:"-"' }`), "v+"},
		{taking("*T", "type T struct{ N int; state map[int]int }; func (*T) ProtoReflect() {}"), "v+"},
		{taking("time.Time"), "v"},
		{taking("io.Reader"), "v"},
		{taking("Seq[int]"), "v"},
	})
}

func TestParametersThatMustBeReadOnly(t *testing.T) {
	const remedy = "; return the change instead, if there is one, and add this line\n\t//mpreggen:readonly S.Do.v // drop its changes"
	const mutex = "its mutex is not shared with the caller, so concurrent calls would lose updates"
	for _, r := range []rule{
		{taking("*T", "type T struct{ N int; mu sync.Mutex }"), mutex},
		{taking("T", `type T struct{ N int; Mu *sync.RWMutex 'mpreg:"-"' }`), mutex},
		{taking("Seq[*int]"), "changes to the items of a stream do not reach the caller"},
		{having("Do(c C, v []int) Seq[int]"), "changes do not reach the caller of a method that returns a stream"},
	} {
		for _, exact := range []bool{false, true} {
			want := "shop.go:2:1: S.Do.v: " + r.want + remedy
			wantMessage(t, exact, r.declarations, want)
			wantMessage(t, exact, r.declarations+"\n//mpreggen:changes S", want)
			wantMarks(t, exact, []rule{{r.declarations + "\n//mpreggen:readonly S", "v-"}})
		}
	}
}

func TestUndecidedParametersShareOneMessage(t *testing.T) {
	const (
		declarations = "\ntype S interface{ Do(c C, a *int, b any) error; Undo(C, map[int]int) error }"
		first        = "shop.go:2:6: S: its methods could change their arguments; to drop such changes, add"
		second       = "\n    or, where the caller needs them and no goroutine writes to the argument after the method returns"
		last         = "\n\t//mpreggen:changes S.Do.b\n\t//mpreggen:changes S.Undo.arg1"
	)
	wantMessage(t, false, declarations,
		first+"\n\t//mpreggen:readonly S // except where a more specific line says otherwise"+second+"\n\t//mpreggen:changes S.Do.a"+last)
	wantMessage(t, true, declarations, first+"\n\t//mpreggen:readonly S.Do.b\n\t//mpreggen:readonly S.Undo.arg1"+second+last)
}
