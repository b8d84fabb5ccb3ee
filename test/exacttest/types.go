package exacttest

import (
	"context"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"slices"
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
	IP         = net.IP
	NullTime   = sql.NullTime
	Mutex      = sync.Mutex
)

// A call that finds that marshal methods lose a value asks for this line. Token does without it, so its calls must fail.
//
//mpreggen:send Level SecretBytes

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

// A Token masks itself, and reads any text.
type Token string

// MarshalText returns the mask.
func (Token) MarshalText() ([]byte, error) { return mask, nil }

// UnmarshalText keeps the text.
func (t *Token) UnmarshalText(text []byte) error {
	*t = Token(text)
	return nil
}

var enumNames = []string{"", "first", "second"}

func parseEnum[T ~int | ~uint8](to *T, text []byte) error {
	i := slices.Index(enumNames, string(text))
	if i <= 0 {
		return fmt.Errorf("unknown name %q", text)
	}
	*to = T(i)
	return nil
}

// A Status is an enum whose zero value cannot be written.
type Status int

// MarshalText returns the name.
func (s Status) MarshalText() ([]byte, error) {
	if s == 0 {
		return nil, fmt.Errorf("status %d has no name", s)
	}
	return []byte(enumNames[s]), nil
}

// UnmarshalText reads a name.
func (s *Status) UnmarshalText(text []byte) error { return parseEnum(s, text) }

// A Color is an enum whose zero value cannot be read.
type Color uint8

// MarshalText returns the name, or no text.
func (c Color) MarshalText() ([]byte, error) { return []byte(enumNames[c]), nil }

// UnmarshalText reads a name.
func (c *Color) UnmarshalText(text []byte) error { return parseEnum(c, text) }

// A Date has the marshal methods of its only field.
type Date struct{ time.Time }

// An Event has the marshal methods of a time, which omit its name.
type Event struct {
	time.Time

	Name string
}

// Settings has only an unmarshal method, which adds a default.
type Settings struct {
	Retries int `json:"retries,omitempty"`
}

// UnmarshalJSON makes a missing number 3.
func (s *Settings) UnmarshalJSON(data []byte) error {
	type plain Settings
	s.Retries = 3
	return json.Unmarshal(data, (*plain)(s))
}

// A Record is embedded.
type Record struct {
	ID      int64      `json:"id"`
	Deleted *time.Time `json:"deleted,omitempty"`
}

// Shadowing hides the ID of its record.
type Shadowing struct {
	Record

	ID string `json:"id"`
}

// Quoted has the option "string", which applies only to a type without a marshal method.
type Quoted struct {
	Plain  string  `json:",string"`
	Secret Secret  `json:",string"`
	Status *Status `json:",string"`
}

// Nested has no key if its outer pointer leads to nil, so its calls must then fail.
type Nested struct{ *Outer }

// Outer is the middle level of [Nested].
type Outer struct{ *Record }

// A Model has what the rows of a database usually do, and hides nothing from JSON.
type Model struct {
	*Record

	Status   Status          `json:"status,omitempty"`
	Colors   []Color         `json:"colors"`
	Due      Date            `json:"due,omitzero"`
	Price    json.Number     `json:"price"`
	Extra    json.RawMessage `json:"extra,omitempty"`
	Tags     *[]string       `json:"tags,omitempty"`
	Settings Settings        `json:"settings"`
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
