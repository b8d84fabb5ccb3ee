package main

import "testing"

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
			{having("Do(C, ...lib.Keywords) error"), "use map[string]any"},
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

			{taking("struct{ n int }"), "always arrive empty"},
			{taking("[]*T", "type T struct{ base }; type base struct{ n int }"), "parameter v: shop.T would always arrive empty"},
			{taking("T", "type T struct{ N int 'json:\"-\"' }\n//mpreggen:accept T.N"), "parameter v: shop.T would always arrive empty"},
			{taking("map[T]int", "type T struct{ N int }; func (*T) UnmarshalText([]byte) error"), "the keys of"},
			{taking("[]uintptr"), "uintptr cannot be sent"},
			{taking("map[string]error"), "the interface error"},
			{taking("map[T]int", "type T struct{ N int }"), "the keys of"},
			{taking("T", "type T struct{ base }; type base struct{ Done func() }"), "field Done: "},
			{taking("T", "type T struct{ MarshalJSON, UnmarshalJSON func() }"), function},
			{having("Do() error"), "shop.go:2:1: S.Do: a remote call needs a context; add a context.Context as the first parameter; " +
				"or keep the method local by declaring it on SClient yourself"},
			{"type S = lib.Service", "keep the method local by generating for an interface of your own that omits it"},
		})
	}
}

func TestValuesThatNeedNoDirective(t *testing.T) {
	var rules []rule
	for _, param := range []string{"int", "struct{}", "io.Reader", "Seq[int]", "time.Time", "[2]T", "lib.Option[string]"} {
		rules = append(rules, rule{
			taking(param, `type T struct{ N int; Mu sync.Mutex; Done func() 'mpreg:"-"' }`), "(c C, v " + param + ") error]",
		})
	}
	wantOutputs(t, false, rules)
}

func TestShapesOfResults(t *testing.T) {
	const changes = "//mpreggen:changes S"
	wantOutputs(t, false, []rule{
		{having("Do(C) (n int, err error)"), "(ctx C) (int, error)]"},
		{having("Do(C) (int, string, error)"), `(struct { Result int "json:\"result\"" Result2 string "json:\"result2\"" }, error)]`},
		{having("Do(C) (net, Net, _x int, err error)"), `Net int "json:\"net\"" Net_ int "json:\"Net\"" X_x int "json:\"_x\""`},
		{taking("*int", changes), "(c C, v *int) (*int, error)]"},
		{taking("*int", "//mpreggen:readonly S"), "(c C, v *int) error]"},
		{having("Do(c C, a *int, n int, b []int) error", changes), `(struct { A *int "json:\"a\"" B []int "json:\"b\"" }, error)]`},
		{having("Do(c C, a *int) (string, error)", changes), "(c C, a *int) (string, error)]"},
		{having("Do(C) Seq[int]; Redo(C) (Seq[int], error)"), "func init() { exact.DeclareItem[int]() }"},
	})
}

// Callers in other languages pass arguments by these names, and the wrong one would fill the wrong parameter.
func TestKeywords(t *testing.T) {
	wantOutputs(t, true, []rule{
		{having("Do(C, int) error"), "options(r.DoOptions)"},
		{having("Do(_ C, _, b, arg1 int) error"), `Params("arg1_", "b", "arg1")`},
		{having("Do(_ C, id, N, n int, last *T) error", "type T struct{ ID int 'json:\"id\"'; N int }"), `Params("id_", "N_", "n", "last")`},
		{having("Do(_ C, userId int, last *T) error", "type T struct{ ID int 'protobuf:\"x,json=userId\"' }; func (*T) ProtoReflect() {}"),
			`Params("userId_", "last")`},
		{having("Do(mpreg C, exact, SDo, any, nil, c, err, result int) (int, error)"), `Params("exact", "SDo", "any", "nil", "c", "err", "result")`},
		{having("// Do acts.\nDo(C) error\nUndo(C) error // Undo reverts."), `Doc("Undo reverts.")`},
	})
}

func TestClientPassesOnAllVariables(t *testing.T) {
	wantOutputs(t, true, []rule{{
		having("Do(ctx C, a int, b ...string) (int, string, error)"),
		"{ err = _SDo.Call(ctx, c, []any{&a, &b}, &result, &result2) return result, result2, err }",
	}})
}

func TestNamesDoNotCollide(t *testing.T) {
	wantOutputs(t, false, []rule{
		{having("Do(C, time.Time, zones.Zone) error"), `time2 "example.com/other/time"`},
		{having("Do(C) error", "var mpreg, slices, exact int"), `mpreg2 "github.com/mpreg/mpreg"`},
		{having("Client(C) error"), "const SClientDef "},
		{having("Do(c C, _SDo int) error"), "_SDo.Call("},
	})
}

// Without that import, a message would be sent as a plain struct, or not at all.
func TestMessagesImportTheirCodec(t *testing.T) {
	const message, imported = "type M struct{ N, n int }; func (*M) ProtoReflect() {}", `_ "github.com/mpreg/mpreg/mpregproto"`
	wantOutputs(t, true, []rule{
		{taking("*M", message), imported},
		{having("Do(C) Seq[map[int]*M]", message), imported},
		{returning("T", message, `type T struct{ N int; Hidden []*M 'json:"-"' }`), imported},
		{returning("int", message), `"github.com/mpreg/mpreg/exact" )`},
	})
}
