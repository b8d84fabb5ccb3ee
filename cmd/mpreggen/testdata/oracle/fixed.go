// Package oracle compares exact calls with direct calls. TestExactCallsEqualDirectCalls adds random types and their services.
package oracle

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"math/big"
	"net/netip"
	"net/url"
	"sync"
	"time"
)

// A service changes its arguments as the seed says. It returns a random result, and what it has made of a.
type service[A, B, R any] interface {
	Do(ctx context.Context, seed uint64, a A, b *B) (R, []A, error)
}

// These aliases spare the random types their imports.
type (
	Time       = time.Time
	Duration   = time.Duration
	BigInt     = big.Int
	URL        = url.URL
	RawMessage = json.RawMessage
	Number     = json.Number
	Addr       = netip.Addr
	Mutex      = sync.Mutex
)

var mask = []byte(`"****"`)

type Secret string

func (Secret) MarshalText() ([]byte, error) { return mask, nil }

type SecretBytes []byte

func (SecretBytes) MarshalJSON() ([]byte, error) { return mask, nil }

func (s *SecretBytes) UnmarshalJSON(data []byte) error {
	*s = data
	return nil
}

// A Level has a name for only one value.
type Level int

func (Level) MarshalText() ([]byte, error) { return []byte("info"), nil }

func (l *Level) UnmarshalText([]byte) error {
	*l = 1
	return nil
}

type ID [4]byte

func (id ID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, id[:]), nil }

func (id *ID) UnmarshalText(text []byte) error {
	_, err := hex.Decode(id[:], text)
	return err
}

type Tree map[string]Tree

type Box[T any] struct {
	Content T `json:"-"`
}

type Opaque struct{ hidden int }
