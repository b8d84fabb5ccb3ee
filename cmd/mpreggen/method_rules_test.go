package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestInterfacesThatAreRefused(t *testing.T) {
	const function = "the function type"
	for _, exact := range []bool{false, true} {
		wantRefusals(t, exact, []rule{
			{"var S interface{ Do(C) error }", "not an interface"},
			{"type S struct{}", "not an interface"},
			{"type S interface{ ~int; Do(C) error }", "not an interface"},
			{"type S[T any] interface{ Do(C) error }", "type parameters"},
			{having(""), "no methods"},
			{having("Missing; Do(C) error"), "does not compile"},
			{having("Do(Missing) error"), "does not compile"},
			{having("Do(C) error", "func (SClient) Do(C) error"), "none would be remote"},
			{having("Do(C) error", "func (*SClient) Do(C) error"), "not a pointer"},
			{having("Do(C) error", "var RegisterS int"), "RegisterS is already declared"},
			{having("Do(C) error", "var SDo, SDoDef int"), "SDo is already declared"},
			{having("do(C) error"), "use an exported method"},
			{having("Do() error"), "needs a context"},
			{having("Do(int) error"), "needs a context"},
			{having("Do(C)"), "add an error"},
			{having("Do(C) Seq[error]"), "is an error"},
			{having("Do(C, Seq[int], io.Reader) error"), "only one input stream"},
			{having("Do(C) (Seq[int], int, error)"), "a stream must be the only result"},
			{having("Do(C) (io.Writer, error)"), "to stream bytes"},
			{having("Do(C) (io.Reader, error)"), "to stream bytes"},
			{having("Do(C) (chan int, error)"), "result: the channel"},
			{taking("Seq[chan int]"), "parameter v: the channel"},
			{taking("map[string]complex64"), "complex64 cannot be sent"},
			{taking("map[*int]int"), "the keys of"},
			{taking("map[float64]int"), "the keys of"},
			{taking("[]Missing"), "does not compile"},
			{taking("interface{ UnmarshalJSON([]byte) error }"), "use a concrete type"},
			// Each differs from a stream in one respect.
			{taking("func(int)"), function},
			{taking("func(func(int, error) bool, int)"), function},
			{taking("func(func(int, error) bool) int"), function},
			{taking("func(func(int) bool)"), function},
			{taking("func(func(int, error))"), function},
			{taking("func(func(int, error) int)"), function},
			{taking("func(func(int, int) bool)"), function},
		})
	}
	wantRefusals(t, false, []rule{
		{having("Do(C) (int, int, error)"), "use -exact"},
		{taking("struct{ n int }"), "always arrive empty"},
		{taking("T", "type T struct{ base }; type base struct{ Done func() }"), "field Done: "},
		{taking("T", "type T struct{ base 'json:\"b\"' }; type base struct{ Done func() }"), "field base: field Done: "},
	})
	wantRefusals(t, true, []rule{{taking("*int", "var SDoOutput, SDoOutputMirror int"), "SDoOutput is already declared"}})
}

func TestValuesThatNeedNoExact(t *testing.T) {
	var rules []rule
	for _, param := range []string{
		"any", "struct{}", "io.Reader", "Seq[int]", "time.Time", "map[time.Time]int", "map[uint8]int", "Tree", "Loop", "Harmless",
	} {
		rules = append(rules, rule{taking(param, `
			type Tree struct{ Children []Tree }
			type Loop struct{ *Loop; N int }
			type Harmless struct{ Mu sync.Mutex; Done func() 'json:"-"'; stop chan int }`), "(c C, v " + param + ") error]"})
	}
	wantOutputs(t, false, append(rules, rule{taking("...int"), "(c, v...)"}))
}

// Callers in other languages pass arguments by these names, and the wrong one would fill the wrong parameter.
func TestKeywords(t *testing.T) {
	for _, exact := range []bool{false, true} {
		wantOutputs(t, exact, []rule{
			{having("Do(C, int) error"), "options(r.DoOptions)"},
			{having("Do(_ C, _, b, arg1 int) error"), `Params("arg1_", "b", "arg1")`},
			{having("Do(_ C, id, N, n int, last *T) error", "type T struct{ ID int 'json:\"id\"'; N int }"), `Params("id_", "N_", "n", "last")`},
			{having("Do(_ C, userId int, last *T) error", "type T struct{ ID int 'protobuf:\"x,json=userId\"' }; func (*T) ProtoReflect() {}"),
				`Params("userId_", "last")`},
			{having("Do(mpreg C, exact, SDo, any, nil, c, err, result int) (int, error)"), `Params("exact", "SDo", "any", "nil", "c", "err", "result")`},
			{having("// Do acts.\nDo(C) error\nUndo(C) error // Undo reverts."), `Doc("Undo reverts.")`},
		})
	}
}

func TestExactClientPassesOnAllVariables(t *testing.T) {
	wantOutputs(t, true, []rule{{
		having("Do(ctx C, a int, b ...string) (int, string, error)"),
		"{ err = exact.Call(ctx, SDo, c, []any{&a, &b}, &result, &result2) return result, result2, err }",
	}})
}

func TestNamesDoNotCollide(t *testing.T) {
	for _, exact := range []bool{false, true} {
		wantOutputs(t, exact, []rule{
			{having("Do(C, time.Time, zones.Zone) error"), `time2 "example.com/other/time"`},
			{having("Do(C) error", "var mpreg, slices int"), `mpreg2 "github.com/mpreg/mpreg"`},
			{having("Client(C) error"), "const SClientDef "},
		})
	}
}

func TestSubjectsOfWarnings(t *testing.T) {
	const person = "type Person struct{ ID int }"
	subject := regexp.MustCompile(`accept (\S+)$`)
	for _, r := range []rule{
		{taking("*Person", person), "S.Do"},
		{taking("*[]int"), "S.Do"},
		{taking("map[string]*Person", person), "S.Do"},
		{having("Do(C, *Person) (*int, error)", person), "S.Do"},
		{having("Do(C, *Person) (*Person, error)", person), ""},
		{having("Do(C, *Person) (**int, error)", person), "S.Do"},
		{having("Do(C, *P) error", "type P *P"), "P S.Do"},
		{taking("*Person", person, "//mpreggen:accept Other S.Do"), ""},
		{taking("*T", "type T struct{ N, n int }; func (*T) ProtoReflect() {}"), ""},
		{having("Do(C) Seq[[]T]", "type T struct{ N, n int; Next *T }"), "T.n"},
		{having("Do(C, T, T) error; Undo(C, T) error", "type T struct{ N, n int }"), "T.n"},
		{taking("T", "type T struct{ N int; base; named base }; type base struct{ M, m int }"), "T.named base.m"},
		{taking("T", "type T struct{ N int; count }; type count int"), "T.count"},
		{taking("T", "type T struct{ N int; base 'json:\"-\"'; n int 'json:\"-\"' }; type base struct{ M int }"), "T.base T.n"},
		{taking("T", "type T struct{ N int; once *sync.Once; stop chan int; mu sync.Mutex; _ int }"), ""},
		{taking("T", "type T struct{ N, n int; Person; ID int }", person, methodPair("JSON", "T")), ""},
		{taking("T", "type T struct{ N int; n int 'json:\"-\"' }", methodPair("JSON", "T")), ""},
		{taking("T", "type T struct{ n int }", methodPair("Binary", "T")), ""},
		{taking("T", "type T struct{ N, n int }", methodPair("Binary", "T")), "T.n"},
		{taking("T", "type T struct{ N int; U U }; type U struct{ n int }"), "U.n"},
		{taking("T", "type T []struct{ N, n int }", methodPair("JSON", "T")), ""},
		{taking("T", "type T int; func (T) MarshalText() ([]byte, error) { return nil, nil }"), "T"},
		{taking("T", "type T struct{ Person; ID int }", person), "T.ID"},
		{taking("T", "type T struct{ Person 'json:\"p\"'; ID int }", person), ""},
		{taking("lib.InnerKey"), ""},
		{taking("lib.Partial"), "lib.Partial.n"},
		{taking("*int"), ""},
		{taking("A", "type A = T; type T struct{ N, n int }"), "T.n"},
		{taking("T", "type T struct{ N int; Done func() 'json:\"-\"' }"), ""},
		{taking("T", "type T struct{ Count; N int 'json:\"Count\"' }; type Count int"), "T.N"},
	} {
		got := generateInMemory(t, false, r.declarations)
		var subjects []string
		for _, warning := range got.warnings {
			subjects = append(subjects, subject.FindStringSubmatch(warning)[1])
		}
		slices.Sort(subjects)
		if got.err != nil || strings.Join(subjects, " ") != r.want {
			t.Errorf("with\n%s\ngot %v and the warnings %q, want some about %q", r.declarations, got.err, got.warnings, r.want)
		}
	}
}
