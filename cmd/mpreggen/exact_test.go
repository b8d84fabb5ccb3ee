package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// pairs returns the marshal and unmarshal methods of the given types.
func pairs(names ...string) (text string) {
	for _, name := range names {
		text += fmt.Sprintf("func (%[1]s) MarshalJSON() ([]byte, error) { return nil, nil }\n"+
			"func (*%[1]s) UnmarshalJSON([]byte) error { return nil }\n", name)
	}
	return text
}

func TestWhatCannotBeExact(t *testing.T) {
	testkit.Slow(t)
	methods := [][2]string{
		{"Unexported(C, []Outer) error", "field Inner: shop.Inner.cache ("},
		{"Callback(C) (Hooks, error)", `types.go:4:20): the function type func() cannot be sent`},
		{"Failure(C, struct{ Err error }) error", `with the tag mpreg:"-"`},
		{"Hidden(C, Account) error", "an unexported field cannot be sent; export it, or omit"},
		{"Masked(C, Mailer) error", "shop.Mailer.dirty"},
		{"HiddenBelow(C, Wrapped) error", "shop.Wrapped.dirty"},
		{"Promoted(C, Stamp) error", "shop.Stamp.note"},
		{"Embedded(C, struct{ *base }) error", "an unexported field cannot be sent"},
		{"Keys(C, map[*string]int) error", "use strings or integers"},
		{"Streams(C) (func(func(int, error) bool), int, error)", "a stream must be the only result"},
		{"NoContext() error", "declaring it on BadClient yourself"},
		{"Close() error", "must have the receiver BadClient"},
	}
	text := `package shop; import "context"; type C = context.Context; type Bad interface {`
	for _, m := range methods {
		text += "\n" + m[0]
	}
	enterModule(t, map[string]string{"bad.go": text + "\n}", "types.go": `package shop; import "time"
type Outer struct{ Inner *Inner }
type Inner struct{ cache int }
type Hooks struct{ Done func() }
type Account struct{ Hash string ` + "`json:\"-\"`" + `; cache int }
type Stamp struct{ time.Time; note string }
type base struct{ ID int }
type Mailer struct{ Secret string; Created time.Time; dirty bool }
type secrets struct{ Hash string ` + "`json:\"-\"`" + ` }
type Wrapped struct{ secrets; dirty bool }
func (*BadClient) Close() error { return nil }
` + pairs("Account", "Mailer", "Wrapped")})
	messages := execute(t, exitFailure, "-exact Bad")
	for i, m := range methods {
		_, rest, _ := strings.Cut(messages, fmt.Sprintf("bad.go:%d:1: Bad.", i+2))
		message, _, _ := strings.Cut(rest, "\n")
		wantParts(t, message, m[1])
	}
}

func TestExactOutputCompiles(t *testing.T) {
	testkit.Slow(t)
	enterModule(t, map[string]string{
		"a/internal/in/in.go": "package in\ntype Code int\ntype Part struct{ Code Code }",
		"a/a.go":              "package a\nimport \"example.com/shop/a/internal/in\"\ntype User struct{ Part in.Part }",
		"shop.go": `package shop
			import ("context"; "iter"; "example.com/shop/a"; "google.golang.org/protobuf/types/known/timestamppb")
			var exact int
			type OrdersGetOutput struct{ CopyTo int }
			type User struct{ base; Base string ` + "\"jsonschema:\\\"a `quoted` text\\\"\"" + `; At *timestamppb.Timestamp }
			type base struct{ ID int }
			type Ref *Node
			type Node struct{ Next Ref }
			type Opaque struct{ hidden *int }
			type Orders interface {
				Get(c context.Context, err, result, any, nil int, exact2 User, _ a.User) (OrdersGetOutput, struct{}, error)
				Ping(context.Context) error
				Walk(context.Context, Ref, Opaque) error
				Watch(context.Context, ...User) (iter.Seq2[*User, error], error)
				Close() error
			}
			func (OrdersClient) Close() error { return nil }
			` + pairs("Opaque"),
	})
	execute(t, 0, "-exact Orders")
	wantParts(t, readFile(t, "orders_mpreg.go"), "type OrdersUserMirror ", "type OrdersAUserMirror ", "type OrdersGetOutputMirror ", ") CopyTo_(")
	wantToCompile(t)
}
