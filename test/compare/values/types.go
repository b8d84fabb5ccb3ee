package main

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg/internal/testkit/specimen"
)

// writeOnly can write its JSON, but not read it.
type writeOnly struct{ Text string }

func (w writeOnly) MarshalJSON() ([]byte, error) { return json.Marshal(json.Number(w.Text)) }

// account has only UnmarshalJSON, like a type that validates itself or fills in defaults.
type account struct {
	ID int64 `json:"id,string"`
}

func (a *account) UnmarshalJSON(text []byte) error {
	type plain account
	return json.Unmarshal(text, (*plain)(a))
}

// invoice is like account, and holds bytes beside a decimal.
type invoice struct {
	Scan  []byte
	Price specimen.Verbatim
}

func (i *invoice) UnmarshalJSON(text []byte) error {
	type plain invoice
	return json.Unmarshal(text, (*plain)(i))
}

// priced has a quantity beside a decimal.
type priced[Q any] struct {
	Price    specimen.Verbatim
	Quantity Q
}

// derived inherits CBOR methods that ignore its other field.
type derived struct {
	base
	Note string
}

type base struct{ N int }

func (b base) MarshalCBOR() ([]byte, error)     { return cbor.Marshal(b.N) }
func (b *base) UnmarshalCBOR(data []byte) error { return cbor.Unmarshal(data, &b.N) }

// cents is a map key with JSON methods.
type cents int

func (c cents) MarshalJSON() ([]byte, error) {
	return json.Marshal(json.Number(fmt.Sprintf("%d.%02d", c/100, c%100)))
}

func (c *cents) UnmarshalJSON(text []byte) error {
	_, err := fmt.Sscan(strings.Replace(string(text), ".", "", 1), (*int)(c))
	return err
}
