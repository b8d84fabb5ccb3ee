package wire_test

import (
	"encoding/json"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
)

// vectorValue is a value in a test vector: null, a string of JSON text, an object with a
// codec name and bytes, an object with a lease, or {"input":true} for an input stream.
type vectorValue struct{ codec.Value }

func (v *vectorValue) UnmarshalJSON(data []byte) error {
	switch {
	case string(data) == "null":
		return nil
	case string(data) == `{"input":true}`:
		v.Value = new(wire.Input).Value()
		return nil
	case data[0] == '"':
		var s string
		err := json.Unmarshal(data, &s)
		v.Value = raw(s)
		return err
	}
	var form struct {
		Codec string       `json:"codec"`
		Hex   hexBytes     `json:"hex"`
		Lease *vectorLease `json:"lease"`
	}
	if err := json.Unmarshal(data, &form); err != nil {
		return err
	}
	switch form.Codec {
	case "":
		v.Value = (&wire.Lease{Node: form.Lease.Node, Token: wire.Token(form.Lease.Token), Size: form.Lease.Size}).Value()
	case "cbor":
		v.Value = codec.Raw(codec.CBOR{}, form.Hex)
	case hexCodec{}.Name():
		v.Value = codec.Raw(hexCodec{}, form.Hex)
	default:
		v.Value = codec.Raw(missingCodec(form.Codec), form.Hex)
	}
	return nil
}

type vectorLease struct {
	Node  string   `json:"node"`
	Token hexBytes `json:"token"`
	Size  int64    `json:"size"`
}

// missingCodec is a codec that the decoder does not know.
type missingCodec string

func (m missingCodec) Name() string                         { return string(m) }
func (missingCodec) Append(b []byte, _ any) ([]byte, error) { return b, nil }
func (missingCodec) Decode([]byte, any) error               { return nil }

func unwrapValues(forms map[string]vectorValue) map[string]codec.Value {
	values := make(map[string]codec.Value, len(forms))
	for key, form := range forms {
		values[key] = form.Value
	}
	return values
}

// vectorSplice is a splice in a test vector.
type vectorSplice struct {
	Arg      int         `json:"arg"`
	Kwarg    string      `json:"kwarg"`
	Start    int         `json:"start"`
	End      int         `json:"end"`
	Optional bool        `json:"optional"`
	Command  string      `json:"command"`
	Pointer  string      `json:"pointer"`
	Path     []string    `json:"path"`
	Value    vectorValue `json:"value"`
}

func (s vectorSplice) splice() wire.Splice {
	return wire.Splice{
		Arg: s.Arg, Kwarg: s.Kwarg, Start: s.Start, End: s.End, Value: s.Value.Value, Path: s.Path,
		Optional: s.Optional, Command: s.Command, Pointer: s.Pointer,
	}
}

type vectorFetch struct {
	Node  string   `json:"node"`
	Token hexBytes `json:"token"`
	Path  []string `json:"path"`

	Update *struct {
		ForUS   int64      `json:"for_us"`
		Renew   []hexBytes `json:"renew"`
		Release []hexBytes `json:"release"`
	} `json:"update"`
}

func (v *vectorFetch) fetch() *wire.Fetch {
	tokens := func(forms []hexBytes) (list []wire.Token) {
		for _, form := range forms {
			list = append(list, wire.Token(form))
		}
		return list
	}
	f := &wire.Fetch{Node: v.Node, Token: wire.Token(v.Token), Path: v.Path}
	if u := v.Update; u != nil {
		f.Update = &wire.LeaseUpdate{TTL: time.Duration(u.ForUS) * time.Microsecond, Renew: tokens(u.Renew), Release: tokens(u.Release)}
	}
	return f
}

// vectorOptions holds the command options in a test vector.
type vectorOptions struct {
	Prefer        []string             `json:"prefer"`
	Key           string               `json:"key"`
	Each          []string             `json:"at_each"`
	ForEach       []string             `json:"for_each"`
	RequireShards int                  `json:"require_shards"`
	After         []string             `json:"after"`
	ItemPaths     map[string]wire.Path `json:"item_paths"`
	Defaults      map[string]struct {
		Value vectorValue `json:"value"`
		Depth int         `json:"depth"`
	} `json:"defaults"`
	Optional *struct {
		AfterMS  float64     `json:"after_ms"`
		Fallback vectorValue `json:"fallback"`
	} `json:"optional"`
}

func (f *vectorOptions) options() *wire.CommandOptions {
	if f == nil {
		return nil
	}
	m := &wire.CommandOptions{Prefer: f.Prefer, Key: f.Key, FanOut: f.Each, ForEach: f.ForEach, RequireShards: f.RequireShards}
	m.After, m.ItemPaths = f.After, f.ItemPaths
	if f.Defaults != nil {
		m.Defaults = make(map[string]wire.Default)
	}
	for pointer, d := range f.Defaults {
		m.Defaults[pointer] = wire.Default{Value: d.Value.Value, Depth: d.Depth}
	}
	if f.Optional != nil {
		m.Optional = &wire.Optional{AfterMS: f.Optional.AfterMS, Fallback: f.Optional.Fallback.Value}
	}
	return m
}
