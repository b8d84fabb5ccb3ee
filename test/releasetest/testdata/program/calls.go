package main

import (
	"context"
	"fmt"
	"math"
	"math/big"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

// order is a value as applications have them.
type order struct {
	ID      int64             `json:"id"`
	Items   []item            `json:"items"`
	Notes   map[string]string `json:"notes,omitempty"`
	Placed  time.Time         `json:"placed"`
	Payment *float64          `json:"payment"`
}

type item struct {
	Name  string  `json:"name"`
	Price float64 `json:"price"`
}

// values holds that values of every kind come back, and reach a function, as they are.
func (k *checks) values(c *mpreg.Client) {
	paid := 12.5
	want := order{
		7, []item{{"Kaffee ☕", 3.2}, {"\x00\"\\", 1e-9}}, map[string]string{"": "<&>", "a": ""},
		time.Date(2026, 2, 3, 4, 5, 6, 0, time.UTC), &paid,
	}
	got, err := mpreg.Call[order](k.ctx, c, "same", want)
	equal(k, "a struct", got, err, want)

	for want, x := range map[string]any{
		"int64 1":                          1,
		"float64 1":                        1.0,
		"int64 9007199254740993":           int64(1<<53 + 1),
		"uint64 18446744073709551615":      uint64(math.MaxUint64),
		"*big.Int 36893488147419103232":    new(big.Int).Lsh(big.NewInt(1), 65),
		"string x":                         "x",
		"<nil> <nil>":                      nil,
		"bool true":                        true,
		"[]interface {} [1 a <nil>]":       []any{1, "a", nil},
		"map[string]interface {} map[a:1]": map[string]int{"a": 1},
	} {
		got, err := mpreg.Call[string](k.ctx, c, "kind", x)
		equal(k, "the kind of a value", got, err, want)
	}
	if k.name == "cbor" {
		got, err := mpreg.Call[string](k.ctx, c, "kind", math.NaN())
		equal(k, "what JSON has not", got, err, "float64 NaN")
	}
	raw, err := c.Call(k.ctx, "same", codec.Raw(codec.JSON{}, []byte(`{"b":[1.0, 2]}`)))
	if err == nil {
		raw, err = raw.In(codec.JSON{})
	}
	equal(k, "a value that nobody decodes", raw.String(), err, map[string]string{"json": `{"b":[1.0, 2]}`, "cbor": `{"b":[1.0,2]}`}[k.name])
}

// functions holds that arguments find their parameters, and what a function is told.
func (k *checks) functions(c *mpreg.Client, node string) {
	sum, err := mpreg.Call[int](k.ctx, c, "add", 20, 22)
	equal(k, "add", sum, err, 42)
	text, err := mpreg.Call[string](k.ctx, c, "join", "a", "b", "c")
	equal(k, "join", text, err, "[a b c]")
	text, err = mpreg.Call[string](k.ctx, c, "train", "rows", mpreg.Kwargs{"lr": 0.5, "epochs": 3})
	equal(k, "keywords for a struct", text, err, "rows lr=0.5 epochs=3")
	n, err := mpreg.Call[int](k.ctx, c, "keys", mpreg.Kwargs{"a": 1, "b": nil})
	equal(k, "keywords for a map", n, err, 2)
	n, err = mpreg.Call[int](k.ctx, c, "keys")
	equal(k, "keywords that are left out", n, err, 0)

	var add func(context.Context, int, int) (int, error)
	if err = mpreg.Bind(c, "add", &add); err == nil {
		sum, err = add(k.ctx, 1, 2)
	}
	equal(k, "a bound function", sum, err, 3)

	info, err := mpreg.Call[seen](k.ctx, c.With(mpreg.Header("Tenant", "blue")), "seen")
	if info.NodeID == "" {
		k.report("the node's id", info, "one")
	}
	info.NodeID, info.Command = "", ""
	equal(k, "what a function is told", info, err, seen{
		Node: node, Function: "seen", Headers: map[string]string{"Tenant": "blue"}, Locs: []string{node},
	})
	text, err = mpreg.Call[string](k.ctx, c.With(mpreg.At("b")), "special")
	equal(k, "a function with locs of its own", text, err, "for the few")

	list, err := mpreg.Call[[]mpreg.Description](k.ctx, c.With(mpreg.OnNode(node)), "mpreg.describe", "add")
	if err != nil || len(list) != 1 {
		k.report("mpreg.describe", fmt.Sprint(list, err), "one offer")
		return
	}
	d := list[0]
	equal(k, "mpreg.describe", fmt.Sprint(d.Name, d.Signature, d.Doc, d.Idempotent, len(d.Params)), nil,
		fmt.Sprint("add", "(int, int) int", "adds two numbers", true, 2))
}

// all holds that a call reaches every node that offers the function.
func (k *checks) all() {
	var got []string
	for reply, err := range mpreg.CallAll[seen](k.ctx, k.client, "seen") {
		if err != nil {
			k.report("a call of all", err, "none")
		}
		got = append(got, reply.Node)
	}
	for _, node := range []string{k.here, k.there} {
		if !slices.Contains(got, node) {
			k.report("a call of all", got, node)
		}
	}
}
