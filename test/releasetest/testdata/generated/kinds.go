package main

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// The service has methods for each type with a sample. Most have a mirror that differs from their public JSON, or look like an output.
var (
	sampleInt        = Int(7)
	sampleFlat       = Flat{ID: 7, Name: "a"}
	sampleEmbedded   = Embedded{Entity{7}, 20}
	sampleOptional   = Optional{Audit{"ann"}, 20}
	sampleHidden     = Hidden{7, "abc"}
	sampleRaw        = Raw{json.RawMessage(`{"a":1}`)}
	sampleEnum       = Enum(2)
	samplePointer    = Pointer{&[]int{1, 2}}
	sampleMapPointer = MapPointer{&map[string]any{"a": "b"}}
	sampleKeyed      = Keyed{Result: Flat{7, "a"}}
	sampleMap        = Map{"result": "a", "b": "c"}
	sampleEmpty      = Empty{List: []int{}}
	sampleParsed     = Parsed(7)
	sampleAny        = Any("a")
)

type (
	Int = int
	Any = any
	Map = map[string]any

	Flat struct {
		ID   int    `json:"id"`
		Name string `json:"name"`
	}
	Entity struct {
		ID int `json:"id"`
	}
	Embedded struct {
		Entity
		Grams int `json:"grams"`
	}
	Audit struct {
		Author string `json:"author,omitempty"`
	}
	// No decoder can miss the embedded field of an Optional.
	Optional struct {
		Audit
		Grams int `json:"grams"`
	}
	Hidden struct {
		ID     int    `json:"id"`
		Secret string `json:"-"`
	}
	Raw struct {
		Data json.RawMessage `json:"data"`
	}
	Pointer struct {
		List *[]int `json:"list"`
	}
	MapPointer struct {
		Map *map[string]any `json:"map"`
	}
	Keyed struct {
		Result Flat `json:"result"`
	}
	Empty struct {
		List []int `json:"list,omitempty"`
	}
	Enum int
	// A Parsed has only an unmarshal method, which a mirror ignores.
	Parsed int
)

func (p *Parsed) UnmarshalJSON(text []byte) error {
	n, err := strconv.Atoi(string(text))
	*p = Parsed(100 * n)
	return err
}

func (e Enum) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "level %d", int(e)), nil }

func (e *Enum) UnmarshalText(text []byte) error {
	n, err := strconv.Atoi(strings.TrimPrefix(string(text), "level "))
	*e = Enum(n)
	return err
}
