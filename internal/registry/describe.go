package registry

import (
	"encoding/json"
	"maps"
	"slices"
)

// FunctionInfo mirrors mpreg.FunctionInfo.
type FunctionInfo struct {
	Name      string   `json:"name"`
	Locs      []string `json:"locs"`
	Signature string   `json:"signature"`
	Doc       string   `json:"doc,omitempty"`
}

// Description mirrors mpreg.Description.
type Description struct {
	FunctionInfo
	Idempotent bool              `json:"idempotent"`
	Params     []json.RawMessage `json:"params"`
	Variadic   bool              `json:"variadic"`
	Keywords   json.RawMessage   `json:"keywords"`
	Result     json.RawMessage   `json:"result"`
	Stream     bool              `json:"stream,omitempty"`
	Worker     bool              `json:"worker,omitempty"`
}

// Functions lists all offers, sorted by name and then by number of locs.
func (r *Registry) Functions() []FunctionInfo {
	r.mu.RLock()
	defer r.mu.RUnlock()
	list := []FunctionInfo{}
	for _, name := range slices.Sorted(maps.Keys(r.offers)) {
		for _, o := range r.named(name) {
			list = append(list, o.info())
		}
	}
	return list
}

// Describe returns each offer of a function with its JSON schemas.
func (r *Registry) Describe(name string) []Description {
	r.mu.RLock()
	offers := r.named(name)
	r.mu.RUnlock()
	list := make([]Description, len(offers))
	for i, o := range offers {
		list[i] = describe(o.Fn, o.info())
	}
	return list
}

func describe(f *Function, info FunctionInfo) Description {
	s, stream := f.Typed.Schemas(), f.Typed.Streams()
	if d := f.Declared; d != nil && d.Schemas != nil {
		s, stream = *d.Schemas, d.Stream
		s.Params = slices.Clone(s.Params)
		for i := range s.Params { // the application may modify its description
			s.Params[i] = slices.Clone(s.Params[i])
		}
		s.Keywords, s.Result = slices.Clone(s.Keywords), slices.Clone(s.Result)
	} else if f.External != nil {
		s.Keywords = json.RawMessage(`{"type":"object"}`)
	}
	return Description{
		FunctionInfo: info, Idempotent: f.Idempotent, Stream: stream, Worker: f.External != nil,
		Params: s.Params, Variadic: s.Variadic, Keywords: s.Keywords, Result: s.Result,
	}
}
