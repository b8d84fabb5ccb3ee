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

// options has the call options that the manual recommends. A name has no spaces.
var options = map[string][]mpreg.CallOption{
	noOption:             nil,
	"all-locs":           {mpreg.At(providerLoc), mpreg.AllLocs()},
	"at":                 {mpreg.At(providerLoc)},
	"cluster-id":         {mpreg.WithClusterID(mpreg.DefaultClusterID)},
	"header":             {mpreg.Header("tenant", "acme")},
	"hedge":              {mpreg.Hedge(time.Second)},
	"idempotent":         {mpreg.Idempotent()},
	"idempotent-timeout": {mpreg.Idempotent(), mpreg.Timeout(time.Minute)},
	"intercept":          {mpreg.Intercept(passOn)},
	"key":                {mpreg.Key("user-17")},
	"on-event":           {mpreg.OnEvent(func(mpreg.Event) {})},
	"on-node":            {mpreg.OnNode(providerName)},
	"prefer":             {mpreg.Prefer(providerLoc)},
	"reuse-items":        {mpreg.ReuseItems()},
	"timeout":            {mpreg.Timeout(time.Minute)},
	"wait-for-route":     {mpreg.WaitForRoute(), mpreg.Timeout(time.Minute)},
}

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
