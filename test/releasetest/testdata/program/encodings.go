package main

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"time"

	"github.com/mpreg/mpreg/codec"
)

type (
	point struct {
		_    struct{} `cbor:",toarray"`
		X, Y int      `json:",omitzero"`
	}
	Audit struct {
		By   string `json:"by" cbor:"1,keyasint"`
		Prev *Audit `json:"prev,omitempty"`
	}
	account struct {
		*Audit
		ID      int64            `json:"id,string"`
		Rate    float64          `json:"rate"`
		Rates   []float32        `json:"rates,omitempty"`
		Home    point            `json:"home,omitzero"`
		Addr    netip.Addr       `json:"addr,omitempty"`
		Opened  time.Time        `json:"opened,omitzero"`
		Limits  map[int8]float64 `json:"limits"`
		Sum     [3]byte          `json:"sum"`
		Key     []byte           `json:"key"`
		Balance *big.Int         `json:"balance"`
		Price   json.Number      `json:"price"`
		Raw     json.RawMessage  `json:"raw"`
		Extra   any              `json:"extra"`
	}
)

// printEncodings prints a line for each of some values in each codec.
func printEncodings() error {
	values := []any{
		nil, true, "a\"<é\u2028", -1, uint64(math.MaxUint64), 1.0, 1e21, float32(0.1), []byte{1}, time.Second, time.Unix(1e9, 5).UTC(),
		[][]float64{{1}, nil}, map[string]any{"bb": 1.0, "c": []any{nil}}, map[netip.Addr]bool{netip.IPv6Loopback(): true}, point{X: 1},
		account{Price: "1", Opened: time.Unix(0, 0).UTC()},
		&account{
			Audit: &Audit{By: "a", Prev: &Audit{}}, ID: 7, Rate: 2, Rates: []float32{1, 0.5}, Home: point{Y: 2}, Addr: netip.IPv6Loopback(),
			Opened: time.Unix(1e9, 0).UTC(), Limits: map[int8]float64{-1: 1, 9: 2, 10: 3}, Sum: [3]byte{1, 20, 255}, Key: []byte{},
			Balance: new(big.Int).Lsh(big.NewInt(-1), 70), Price: "1.50", Raw: json.RawMessage("[1, 2.5]"), Extra: map[string]any{"n": 0.5},
		},
	}
	for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
		for _, v := range values {
			data, err := c.Append(nil, v)
			if err != nil {
				return err
			}
			fmt.Printf("%T in %s: %q\n", v, c.Name(), data)
		}
	}
	return nil
}
