package main

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func wantMessage(t *testing.T, exact bool, declarations, want string) {
	t.Helper()
	if diff := cmp.Diff(want, fmt.Sprint(generateInMemory(t, exact, declarations).err)); diff != "" {
		t.Errorf("with -exact=%t and\n%s\n(-want +got):\n%s", exact, declarations, diff)
	}
}

const oneWay = "func (T) MarshalText() ([]byte, error) { panic(0) }"

func TestMessagesAboutLosses(t *testing.T) {
	const (
		one, either = "; change that, or add this line", "; change that, or add one of these lines"
		masked      = "4:6: T: it has a marshal method but no unmarshal method, so it may be masked"
	)
	send := func(subject string) string {
		return "\n\t//mpreggen:send " + subject + " // send all of it; only nodes can then call the methods that carry it"
	}
	leave := func(subject string) string { return "\n\t//mpreggen:accept " + subject + " // leave it behind" }
	const acceptType = "\n\t//mpreggen:accept T // send only what JSON has"
	for _, r := range []rule{
		{`type T struct{ N int; H int 'json:"-"' }`, `4:23: T.H: it is tagged json:"-", and would arrive as its zero value` + either + send("T.H") + leave("T.H")},
		{"type T struct{ N, n int }", "4:19: T.n: it is unexported, and would arrive as its zero value" + one + leave("T.n")},
		{"type T struct{ N int; O sync.Once }", "4:23: T.O: its type has only unexported fields, so it would arrive empty" + one + leave("T.O")},
		{"type T struct{ N int; *T }", "4:24: T.T: it is embedded, and JSON has nothing of it" + either + send("T.T") + leave("T.T")},
		{"type U struct{ N int }; type T struct{ U; N int }",
			`4:16: T.U.N: another field has the key "N" too, so JSON lacks this one` + either + send("T.U.N") + leave("T.U.N")},
		{"type T string;" + oneWay, masked + either + send("T") + acceptType},
		{"type T int;" + oneWay, masked + one + send("T")},
		{"type T []int;" + oneWay + "\n//mpreggen:accept T", masked + one + send("T")},
		{"type T struct{ N int }" + methodPair("JSON", "T"), "4:6: T: its marshal methods may omit or mask its fields" + either + send("T") + acceptType},
		{"type T struct{ n *int }" + methodPair("JSON", "T"), "4:6: T: " + unverified + one + acceptType},

		// No line helps with these.
		{"type T struct{ n int }; func (*T) UnmarshalCBOR([]byte) error { panic(0) };" + oneWay, "4:6: shop.T: it has a marshal method but no unmarshal " +
			"method, and no exported fields, so it cannot arrive; add that method, or use another type"},
		{"type T struct{ Err error }; func (*T) UnmarshalJSON([]byte) error { panic(0) }",
			"4:6: shop.T: field Err: the interface error cannot be decoded; use a concrete type"},
		{"type T struct{ At struct{ time.Time; N int } }",
			"4:16: At: an embedded field gives struct{time.Time; N int} its marshal methods, which omit any other field; declare a type for that struct"},
	} {
		wantMessage(t, false, returning("T", r.declarations), "shop.go:"+r.want)
	}
	wantMessage(t, false, returning("lib.User"), `lib.go:3:24: lib.User.Hash: it is tagged json:"-", and would arrive as its zero value; `+
		"add one of these lines to package shop"+send("lib.User.Hash")+leave("lib.User.Hash"))
}

// Each case must succeed once the lines of a single run are added, whichever of them the user chooses.
func TestOneRunListsAllLines(t *testing.T) {
	const hidden = `type H struct{ N int; Hash string 'json:"-"' }`
	methods := methodPair("JSON", "T")
	for _, r := range []rule{
		{having("Do(C, *H, []H) (lib.User, error); Undo(C, Seq[*T]) Seq[H]", hidden, "type T struct{ N, n int }"), "H.Hash accept:T.n lib.User.Hash"},
		{returning("T", hidden, `type T struct{ N int; Of map[int]*H 'json:"-"' }`), "H.Hash T.Of"},
		{returning("T", hidden, "type T struct{ Of H; n int }", methods), "H.Hash T accept:T.n"},
		{returning("T", hidden, "type T []H", oneWay), "H.Hash send:T"},
		{returning("T", hidden, "type T struct{ N int; of H }"), "accept:T.of"},
		{returning("T", "type T struct{ N int; base; named base }; type base struct{ M, m int }"), "accept:T.named accept:base.m"},
		{returning("T", "type T struct{ N int; count }; type count int"), "accept:T.count"},
		{returning("T", `type T struct{ Count; N int 'json:"Count"' }; type Count int`), "T.Count"},
		{returning("T", `type T struct{ N int; Done func() 'json:"-"' }`), "accept:T.Done"},
		{returning("T", "type T struct{ N, n int }", methodPair("Binary", "T")), "accept:T.n"},
		{returning("T", "type T struct{ N int; Done func() }", methods), "accept:T"},
		{returning("T", `type T struct{ N int; H int 'json:"-,"'; mu sync.Mutex; _ int; none [0]int }`), ""},
		{returning("*T", "type T struct{ N, n int }; func (*T) ProtoReflect() {}"), ""},

		// Calls cannot check the marshal methods of these.
		{returning("T", "type T time.Time", methods), "accept:T"},
		{returning("T", "type T struct{ n int; at []time.Time }", methods), "accept:T"},
		{returning("T", "type T struct{ n *int }", methodPair("Binary", "T")), "accept:T"},
		{returning("T", "type T struct{ n any }", methods), "accept:T"},
		{returning("T", "type T struct{ n int }; func (T) MarshalCBOR() {}", methods), "accept:T"},
		{returning("T", "type T [2]*int", methods), "T"},
		{returning("map[T]int", "type T struct{ n *int }", methodPair("Text", "T")), "accept:T"},
		{returning("lib.Option[*int]"), "accept:lib.Option"},
		{returning("lib.Loose"), "accept:lib.Loose"},

		// They can check these.
		{returning("T", "type T struct{ n int; of [2][]string }", methods), ""},
		{returning("T", "type T [16]byte", methods), ""},
		{returning("lib.Open"), ""},
		{returning("map[time.Time]lib.Option[string]"), ""},
	} {
		if err := generateInMemory(t, false, r.declarations).err; subjectsIn(err) != r.want {
			t.Errorf("with\n%s\ngot lines for %q, want %q:\n%v", r.declarations, subjectsIn(err), r.want, err)
		}
		for _, exact := range []bool{false, true} {
			for _, accepts := range []bool{false, true} {
				lines := follow(generateInMemory(t, exact, r.declarations).err, accepts)
				wantOutputs(t, exact, []rule{{r.declarations + "\n" + lines, "NewForm("}})
			}
		}
	}
}

func TestAcceptMustNotDropOtherFields(t *testing.T) {
	const salted = `struct{ N int; Salt int 'json:"-"' }`
	wantRefusals(t, true, []rule{
		{having("Do(C, Box[int], Box[sync.Once]) error", "type Box[T any] struct{ N int; V T }", "//mpreggen:accept Box.V"), "S: accepting shop.Box.V would also"},
		{having("Do(C, "+salted+", struct{ Salt int }) error", "//mpreggen:accept .Salt"), "S: accepting .Salt would also"},
		{having("Do(C, "+salted+") (hash, salt int, err error)", "//mpreggen:accept .Salt"), "S: accepting .Salt would also"},
	})
}
