package main

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/mpregproto"
)

const (
	noOption   = "none"
	smallValue = "int"
)

// options has the call options that the manual recommends. They are functions, because creating an option has a cost
// too. A name has no spaces.
var options = map[string]func() optionList{
	noOption:             func() optionList { return nil },
	"all-locs":           func() optionList { return optionList{mpreg.At(providerLoc), mpreg.AllLocs()} },
	"at":                 func() optionList { return optionList{mpreg.At(providerLoc)} },
	"cluster-id":         func() optionList { return optionList{mpreg.WithClusterID(mpreg.DefaultClusterID)} },
	"header":             func() optionList { return optionList{mpreg.Header("tenant", "acme")} },
	"hedge":              func() optionList { return optionList{mpreg.Hedge(time.Second)} },
	"idempotent":         func() optionList { return optionList{mpreg.Idempotent()} },
	"idempotent-timeout": func() optionList { return optionList{mpreg.Idempotent(), mpreg.Timeout(time.Minute)} },
	"intercept":          func() optionList { return optionList{mpreg.Intercept(passOn)} },
	"key":                func() optionList { return optionList{mpreg.Key("user-17")} },
	"on-event":           func() optionList { return optionList{mpreg.OnEvent(func(mpreg.Event) {})} },
	"on-node":            func() optionList { return optionList{mpreg.OnNode(providerName)} },
	"prefer":             func() optionList { return optionList{mpreg.Prefer(providerLoc)} },
	"reuse-items":        func() optionList { return optionList{mpreg.ReuseItems()} },
	"timeout":            func() optionList { return optionList{mpreg.Timeout(time.Minute)} },
	"wait-for-route":     func() optionList { return optionList{mpreg.WaitForRoute(), mpreg.Timeout(time.Minute)} },
}

type optionList = []mpreg.CallOption

func passOn(next mpreg.Invoker) mpreg.Invoker {
	return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) { return next(ctx, inv) }
}

var codecs = map[string]codec.Codec{"json": codec.JSON{}, "cbor": codec.CBOR{}, "binary": mpregproto.Binary{}}

var values = map[string]value{
	smallValue: newValue(7),
	"order":    newValue(order{"A-17", time.Date(2024, 3, 4, 9, 0, 0, 0, time.UTC), map[string]string{"gift": "yes"}, []int{1, 2, 3}}),
	"lines":    newValue(slices.Repeat([]line[float64]{{7, "apple", 12.5, 0.2}}, 50)),
	"prices":   newValue(slices.Repeat([]line[decimal]{{7, "apple", decimal{"12.50"}, 0.2}}, 50)),
	"untyped":  newValue(map[string]any{"id": 7, "tags": []any{"a", 1.5, nil}}),
	"bytes":    newValue(make([]byte, 80<<10)), // enough to stay on its node as an intermediate result
}

type order struct {
	ID     string
	Placed time.Time
	Notes  map[string]string
	Items  []int
}

type line[P any] struct {
	ID     int
	Name   string
	Price  P
	Weight float64
}

// A decimal keeps its scale, as the usual decimal types do.
type decimal struct{ text string }

var (
	_ json.Marshaler   = decimal{}
	_ json.Unmarshaler = (*decimal)(nil)
)

func (d decimal) MarshalJSON() ([]byte, error) { return []byte(d.text), nil }

func (d *decimal) UnmarshalJSON(data []byte) error {
	d.text = string(data)
	return nil
}
