package servicetest

import (
	"context"
	"encoding/json"
	"net/url"
	"strconv"
)

//go:generate go tool mpreggen -exact -prefix forms Forms
//mpreggen:readonly Forms
//mpreggen:changes Forms.Split

// Forms passes values that their public JSON would change, in other ways than a [Parcel].
type Forms interface {
	Echo(ctx context.Context, form Form) (Form, error)
	Split(ctx context.Context, form *Form) (Weight, Stage, error)
	Adopt(ctx context.Context, stage Stage, pet Pet, owner Owner) (Pet, error)
	Label(ctx context.Context, labels *map[string]any, pet Pet) (string, error)
	Index(ctx context.Context, pets map[string]Pets) (map[string]Pets, error)
	Tags(ctx context.Context) (Tags, error)
	Chain(ctx context.Context, link *Link) (*Link, error)
	Ping(ctx context.Context, n int) error
}

// A Form has a field of each such kind.
type Form struct {
	Weight Weight          `json:"weight"`
	Limits *map[string]int `json:"limits"`
	Serial int64           `json:"serial,string"`
	Link   url.URL         `json:"link"`
	Number json.Number     `json:"number,omitempty"`
	Hints  map[string]any  `json:"hints"`
	Stages map[Stage]int   `json:"stages"`
	Local  Cached          `json:"local"`
}

// A Weight has other keys in its public JSON.
type Weight struct{ Grams int }

// MarshalJSON writes kilograms.
func (w Weight) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]int{"kg": w.Grams / 1000})
}

// A Cached has a field that calls leave behind.
type Cached struct {
	Key   string `json:"key"`
	Cache string `json:"cache" mpreg:"-"`
}

// A Pet has the key "id" in an embedded struct, and in a field.
type Pet struct {
	Entity

	Owner Owner                     `json:"owner"`
	_     [strconv.IntSize / 8]byte // the generated code must compile on every architecture
}

// An Owner has the key "id" itself.
type Owner struct {
	ID int `json:"id"`
}

// Pets is a list with a name.
type Pets []Pet

// Tags is a map with a name.
type Tags map[string]any

// A Link refers to its own type.
type Link struct {
	Next []*Link `json:"next"`
}
