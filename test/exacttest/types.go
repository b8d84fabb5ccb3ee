package exacttest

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
	Do(ctx context.Context, seed uint64, a A, b *B, c any) (R, []A, error)
}

// The generated types use these aliases, and so need no imports.
//
//nolint:revive // each stands for the type that it names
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

// A Secret masks itself, and cannot be read back.
type Secret string

// MarshalText returns the mask.
func (Secret) MarshalText() ([]byte, error) { return mask, nil }

// SecretBytes masks itself, and reads the mask back without an error.
type SecretBytes []byte

// MarshalJSON returns the mask.
func (SecretBytes) MarshalJSON() ([]byte, error) { return mask, nil }

// UnmarshalJSON keeps the JSON text.
func (s *SecretBytes) UnmarshalJSON(data []byte) error {
	*s = data
	return nil
}

// A Level has a name for only one value.
type Level int

// MarshalText returns the only name.
func (Level) MarshalText() ([]byte, error) { return []byte("info"), nil }

// UnmarshalText sets the only value that has a name.
func (l *Level) UnmarshalText([]byte) error {
	*l = 1
	return nil
}

// An ID is an array whose text preserves it, like a UUID.
type ID [4]byte

// MarshalText returns hexadecimal digits.
func (id ID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, id[:]), nil }

// UnmarshalText reads hexadecimal digits.
func (id *ID) UnmarshalText(text []byte) error {
	_, err := hex.Decode(id[:], text)
	return err
}

// A Tree refers to itself without a struct.
type Tree map[string]Tree

// A Box is generic, and hides its content from JSON.
type Box[T any] struct {
	Content T `json:"-"`
}

// An Opaque cannot be sent, so the generator must refuse it.
type Opaque struct {
	hidden int //nolint:unused // only the generator looks at it
}
