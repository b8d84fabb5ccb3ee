package wire

import (
	"maps"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// PlainValue returns v without the marked tags of package cborext, which an HTTP caller may not know. It copies only a value
// that has any.
func PlainValue(v codec.Value) (codec.Value, error) {
	if !isCBOR(v) {
		return v, nil
	}
	data, err := cborext.Plain(v.Bytes(), codec.CBOR{})
	if err != nil {
		return v, rpcerr.New(rpcerr.Internal, rpcerr.ExecutedYes, "cannot convert a value to plain CBOR: %v", err)
	}
	return codec.Raw(v.Codec(), data), nil
}

// MapValues returns a copy of r in which convert has replaced each result, also the intermediate ones.
func (r *Response) MapValues(convert func(codec.Value) codec.Value) *Response {
	out := *r
	out.Results = slices.Clone(r.Results)
	out.Intermediate = slices.Clone(r.Intermediate)
	for i := range out.Results {
		out.Results[i].Value = convert(out.Results[i].Value)
	}
	for i := range out.Intermediate {
		level := &out.Intermediate[i]
		level.Results = maps.Clone(level.Results)
		for name, v := range level.Results {
			level.Results[name] = convert(v)
		}
	}
	return &out
}

func isCBOR(v codec.Value) bool { return v.Codec().Name() == codec.CBOR{}.Name() }
