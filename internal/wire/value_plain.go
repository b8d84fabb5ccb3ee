package wire

import (
	"maps"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// FeatureTags in a HELLO announces that the sender decodes the marked CBOR tags of package cborext. Other peers
// drop those tags, and would read an array of floats as bytes, so they are sent plain values.
const FeatureTags = "tags"

// PlainValue returns v without the marked tags of package cborext. It copies only a value that has any.
func PlainValue(v codec.Value) (codec.Value, error) {
	var p plainConverter
	v = p.value(v)
	return v, p.failure(rpcerr.Internal, rpcerr.ExecutedYes)
}

// Plain returns a copy of r with plain values; see [PlainValue]. Errors are of type *rpcerr.Error.
func (r *Request) Plain() (*Request, error) {
	var p plainConverter
	out := *r
	out.Commands = slices.Clone(r.Commands)
	out.Splices = slices.Clone(r.Splices)
	for i := range out.Commands {
		c := &out.Commands[i]
		c.Args, c.Kwargs = slices.Clone(c.Args), maps.Clone(c.Kwargs)
		if r.IsCall() { // no other request may have splices
			p.spliced(c, out.Splices)
		}
		for n, arg := range c.Args {
			c.Args[n] = p.value(arg)
		}
		p.values(c.Kwargs)
		if c.Options != nil && c.Options.Optional != nil {
			c.Options = new(*c.Options)
			c.Options.Optional = &Optional{c.Options.Optional.AfterMS, p.value(c.Options.Optional.Fallback)}
		}
	}
	return &out, p.failure(rpcerr.InvalidArgument, rpcerr.ExecutedNo)
}

// Plain is like [Request.Plain].
func (r *Response) Plain() (*Response, error) {
	var p plainConverter
	out := r.MapValues(p.value)
	return out, p.failure(rpcerr.Internal, rpcerr.ExecutedYes)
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

// A plainConverter converts values, and keeps the first error.
type plainConverter struct{ err error }

func (p *plainConverter) failure(code rpcerr.Code, executed rpcerr.Executed) error {
	if p.err == nil {
		return nil
	}
	return rpcerr.New(code, executed, "cannot convert a value to plain CBOR: %v", p.err)
}

func (p *plainConverter) bytes(data []byte) []byte {
	if p.err == nil {
		data, p.err = cborext.Plain(data)
	}
	return data
}

func (p *plainConverter) value(v codec.Value) codec.Value {
	if !isCBOR(v) {
		return v
	}
	return codec.Raw(v.Codec(), p.bytes(v.Bytes()))
}

func (p *plainConverter) values(m map[string]codec.Value) {
	for key, v := range m {
		m[key] = p.value(v)
	}
}

// spliced converts the values of splices and the arguments of c that they point into. It converts the bytes
// between their ranges separately, to learn where the ranges move.
func (p *plainConverter) spliced(c *Command, splices []Splice) {
	var data []byte // the start of the converted argument
	copied := 0     // bytes of the original that data covers
	for i := range splices {
		s := &splices[i]
		s.Value = p.value(s.Value)
		arg := c.Kwargs[s.Kwarg]
		if s.Arg >= 0 {
			arg = c.Args[s.Arg]
		}
		if s.whole() || !isCBOR(arg) {
			continue
		}
		data = append(data, p.bytes(arg.Bytes()[copied:s.Start])...)
		placeholder := p.bytes(arg.Bytes()[s.Start:s.End])
		copied = s.End
		s.Start = len(data)
		s.End = len(data) + len(placeholder)
		data = append(data, placeholder...)
		if i+1 < len(splices) && splices[i+1].Arg == s.Arg && splices[i+1].Kwarg == s.Kwarg {
			continue
		}
		arg = codec.Raw(arg.Codec(), append(data, arg.Bytes()[copied:]...))
		if s.Arg >= 0 { // the caller converts the rest
			c.Args[s.Arg] = arg
		} else {
			c.Kwargs[s.Kwarg] = arg
		}
		data = nil
		copied = 0
	}
}

func isCBOR(v codec.Value) bool { return v.Codec().Name() == codec.CBOR{}.Name() }
