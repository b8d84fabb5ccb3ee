package main

import (
	"strings"
	"testing"
)

// mirrorIs returns the rule that a parameter has the given mirror.
func mirrorIs(param, mirror string, declarations ...string) rule {
	return rule{taking(param, declarations...), "Def[func(c C, v " + mirror + ")"}
}

// A type that stays its own mirror is sent by its methods, which may mask or omit data.
func TestChoiceOfMirror(t *testing.T) {
	const opaque = "type T struct{ n int }"
	method := func(signature string) string { return "func (T) " + signature + " { panic(0) }" }
	wantOutputs(t, true, []rule{
		mirrorIs("T", "T", "type T int"),
		mirrorIs("T", "int", "type T int", method("MarshalText() ([]byte, error)")),
		mirrorIs("T", "int", "type T int", method("UnmarshalJSON([]byte) error")),
		mirrorIs("T", "int", "type T int", method("IsZero() bool")),
		mirrorIs("json.Number", "string"),
		mirrorIs("lib.Level", "lib.Level"),
		mirrorIs("T", "T", "type T [2]byte", methodPair("Text", "T")),
		mirrorIs("T", "[2]byte", "type T [2]byte", method("MarshalText() ([]byte, error)")),
		mirrorIs("T", "[2]byte", "type T [2]byte", method("UnmarshalText([]byte) error")),
		mirrorIs("T", "[]int", "type T []int", methodPair("JSON", "T")),
		mirrorIs("T", "[]STMirror", "type T []T"),
		mirrorIs("map[string]struct{ A, B T }", `map[string]struct { A []int "json:\"A\"" B []int "json:\"B\"" }`, "type T []int"),
		mirrorIs("T", "STMirror", "type T struct{ N int }", methodPair("JSON", "T")),
		mirrorIs("T", "STMirror", "type T struct{ mu sync.Mutex }", methodPair("JSON", "T")),
		mirrorIs("T", "T", opaque, methodPair("JSON", "T")),
		mirrorIs("T", "T", opaque, methodPair("Text", "T"), methodPair("Binary", "T")),
		mirrorIs("T", "[]byte", opaque, methodPair("Binary", "T")),
		mirrorIs("T", "T", "type T struct{ n int; Mu sync.Mutex; Done func() }", methodPair("JSON", "T")),
		mirrorIs("T", "T", "type T struct{ n int 'json:\"-\"' }", methodPair("JSON", "T")),
		mirrorIs("*T", "*T", "type T struct{ N int }", method("ProtoReflect()")),
		mirrorIs("U", "SUMirror", "type U struct{ *T; Note string }; type T struct{ N int }", method("ProtoReflect()")),
		mirrorIs("T", "T", "type T struct{ stamp }; type stamp struct{ n int }", methodPair("JSON", "stamp")),
		mirrorIs("lib.Open", "lib.Open"),
		mirrorIs("lib.Tree", "lib.Tree"),
		mirrorIs("lib.HidingUnsent", "lib.HidingUnsent"),
		mirrorIs("*[]int", `*struct { Value []int "json:\"value\"" }`),
		mirrorIs("*int", "*int"),
		mirrorIs("map[T]int", "map[T]int", opaque, methodPair("Text", "T")),
		mirrorIs("Seq[T]", "func(yield func(STMirror, error) bool)", "type T struct{ N int }"),
		mirrorIs("io.Reader", "io.Reader"),
		{taking("lib.ViaAlias"), "Of lib.Seconds"},
		{taking("lib.Private"), "type SPartMirror struct"},
		{taking("lib.Inner"), `Code int 'json:"Code"' Part SPartMirror 'json:"Part"'`},
		{taking("T", "type T struct{ User User; Other lib.User }; type User struct{ N int }"), "Other SLibUserMirror"},
		{taking("T[V2]", "type T[E any] struct{ E E }; type V2 int"), "type STV2Mirror struct"},
		{taking("T", "type T struct{ N int }"), `struct { _ struct{} 'mirrors:"example.com/shop.T"' N int 'json:"N"' }`},
		{taking("T", "type T struct{}"), "type STMirror struct{}"},
		{taking("T", "type T struct{ CopyFrom, CopyTo int }"), "CopyFrom_(v *T)"},
	})

	// The attempt to send it by its fields declares a mirror, which has no definition.
	if got := generateInMemory(t, true, taking("lib.Tree")); strings.Contains(got.text, "Mirror") {
		t.Errorf("a type that is sent by its methods has a mirror:\n%s", got.text)
	}
}

func TestFieldsOfMirror(t *testing.T) {
	var rules []rule
	for fields, want := range map[string]string{
		`A sync.Mutex; B *sync.RWMutex; c struct{}; _ int; D func() 'mpreg:"-"'; N int`: `N int 'json:"N"'`,

		`N int 'json:"-"'`:                         `N int 'json:"N"'`,
		`N int 'json:"é 2-$"'`:                     `N int 'json:"é 2-$"'`,
		`N int 'json:"a\\b"'`:                      `N int 'json:"N"'`,
		`A int; B int 'json:"A"'`:                  `A int 'json:"A_"' B int 'json:"A"'`,
		`A, B int 'json:"k"'`:                      `A int 'json:"k"' B int 'json:"k_"'`,
		`N int 'json:",string"'`:                   `N int 'json:"N,string"'`,
		`N []int 'json:",omitempty"'`:              `N []int 'json:"N,omitzero"'`,
		`N *int`:                                   `N *int 'json:"N"'`,
		`N *int 'json:",omitempty"'`:               `N *int 'json:"N,omitempty"'`,
		`N *time.Time 'json:",omitzero"'`:          `N *time.Time 'json:"N,omitempty"'`,
		`N time.Time 'json:",omitempty"'`:          `N time.Time 'json:"N"'`,
		`N time.Time 'json:",omitzero"'`:           `N time.Time 'json:"N,omitzero"'`,
		`N *int 'validate:"min=1" other:"x"'`:      `N *int 'json:"N" validate:"min=1"'`,
		`N time.Time 'jsonschema:"the start"'`:     `N time.Time 'json:"N" jsonschema:"the start"'`,
		`N *[]int 'validate:"min=1"'`:              `N *struct { Value []int "json:\"value\"" } 'json:"N"'`,
		`N []int 'validate:"min=1"'`:               `N []int 'json:"N" validate:"min=1"'`,
		`base; Base int`:                           `Base_ SBaseMirror 'json:"Base_"' Base int 'json:"Base"'`,
		`_base`:                                    `X_base SBaseMirror 'json:"X_base"'`,
		`N int "jsonschema:\"a \u0060b\u0060 c\""`: `N int "json:\"N\" jsonschema:\"a 'b' c\""`,
	} {
		rules = append(rules, rule{
			taking("T", "type T struct{"+fields+"}; type base struct{ N int }; type _base base"),
			`'mirrors:"example.com/shop.T"' ` + want + " }",
		})
	}
	wantOutputs(t, true, rules)
}

// The changes to an argument without a field in the output would be lost.
func TestOutputHasWhatMayChange(t *testing.T) {
	const changed = ` 'json:"arg1,omitzero"' Changed [][]string 'json:"changed,omitzero"' }`
	var rules []rule
	for _, param := range []string{"*int", "[]int", "map[int]int", "any", "[1]*int", "T", "struct{}"} {
		rules = append(rules, rule{taking(param, "type T struct{ N int }"), changed})
	}
	for _, param := range []string{"int", "time.Time", "io.Reader", "Seq[*int]"} {
		rules = append(rules, rule{taking(param), ") error] = "})
	}
	wantOutputs(t, true, append(rules,
		rule{having("Do(C) (int, string, error)"), `struct { Result int 'json:"result"' Result2 string 'json:"result2"' }`},
		rule{having("Do(C, *int) Seq[int]"), "Def[func(ctx C, arg1 *int) func(yield func(int, error) bool)]"},
		rule{having("Do(C, ...int) error"), "Def[func(ctx C, arg1 []int) "},
	))
}

func TestPartsThatCannotBeExact(t *testing.T) {
	const unexported = "an unexported field cannot be sent; export it, or omit"
	wantRefusals(t, true, []rule{
		{taking("T", "type T complex64"), "complex64 cannot be sent"},
		{taking("[]uintptr"), "uintptr cannot be sent"},
		{taking("*[]chan int"), "the channel"},
		{taking("map[string]error"), "the interface error"},
		{taking("map[bool]int"), "the keys of"},
		{taking("map[T]int", "type T struct{ N int }"), "the keys of"},
		{taking("map[struct{ time.Time }]int"), "the keys of"},
		{taking("Seq[chan int]"), "parameter v: the channel"},
		{having("Do(C) (chan int, error)"), "result: the channel"},
		{taking("T", "type T struct{ n int }"), "export it, give its struct methods"},
		{taking("T", "type T struct{ N, n int }", methodPair("JSON", "T")), unexported},
		{taking("struct{ n int }"), unexported},
		{taking("T", "type T struct{ base; n int }; type base struct{ N int }", methodPair("JSON", "T")), unexported},
		{taking("T", "type T struct{ N int; named base }; type base struct{ N int }"), unexported},
		{taking("T", "type T struct{ N int; list }; type list []list"), unexported},
		{taking("T", "type T struct{ N int; stamp }; type stamp struct{ n int }", methodPair("JSON", "stamp")), unexported},
		{taking("T", "type T struct{ N int; blob }; type blob struct{ n int }", methodPair("Binary", "blob")), unexported},
		{taking("T", "type T struct{ stamp; n int }; type stamp struct{ n int }", methodPair("JSON", "stamp")), "an unexported field"},
		{taking("T", "type T struct{ MarshalJSON, UnmarshalJSON func() }"), "the function type"},
		{taking("T", "type T struct{ U U }; type U struct{ N, n int }"), "parameter v: field U: shop.U.n ("},
	})
}
