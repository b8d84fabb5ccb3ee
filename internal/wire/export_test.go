package wire

import (
	"maps"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Limits exported for tests.
const (
	MaxDelta       = maxDelta
	MaxDeltas      = maxDeltas
	MaxNodeID      = maxNodeID
	MaxSplices     = maxSplices
	MaxURL         = maxURL
	MaxWindow      = maxWindow
	MaxWindowBytes = maxWindowBytes
)

// DecodeFrameRequest decodes a request frame into a new buffer. U defaults to the frame
// ID, so the result can be compared with the request that was encoded.
func DecodeFrameRequest(h FrameHeader, body []byte, codecs CodecLookup) (*Request, error) {
	block := new(struct {
		buf   RequestBuffer
		cache DecodeCache
	})
	r, err := block.buf.Decode(h, body, codecs, &block.cache)
	if err != nil {
		return nil, err
	}
	r.U, r.ID = r.Key(), 0
	return r, nil
}

// JSONError decodes the "error" object of a JSON message.
type JSONError struct{ decoded rpcerr.Error }

// UnmarshalJSON is the inverse of appendError. Numbers in the details get the Go types that package codec uses.
func (e *JSONError) UnmarshalJSON(data []byte) error {
	var in struct {
		Code    rpcerr.Code `json:"code"`
		Message string      `json:"message"`
		Details codec.Value `json:"details"`
	}
	if err := (codec.JSON{}).Decode(data, &in); err != nil {
		return malformed(err, "error")
	}
	if in.Code == 0 {
		return errorf(rpcerr.InvalidRequest, "field %q is missing", "error.code")
	}
	var details map[string]any
	if err := in.Details.Decode(&details); err != nil {
		return malformed(err, "error.details")
	}
	e.decoded = rpcerr.Error{Code: in.Code, Message: in.Message}
	e.decoded.SetWireDetails(details)
	return nil
}

// Decoded returns the error, or nil if e is nil.
func (e *JSONError) Decoded() *rpcerr.Error {
	if e == nil {
		return nil
	}
	return &e.decoded
}

// JSONLeftOut decodes an entry of "left_out".
type JSONLeftOut struct {
	Name  string     `json:"name"`
	Loc   string     `json:"loc"`
	Error *JSONError `json:"error"`
}

// DecodedLeftOut converts the entries of "left_out".
func DecodedLeftOut(in []JSONLeftOut) (list []LeftOut) {
	for _, entry := range in {
		list = append(list, LeftOut{entry.Name, entry.Loc, entry.Error.Decoded()})
	}
	return list
}

// jsonResponse is the JSON representation of a Response.
type jsonResponse struct {
	U            string     `json:"u"`
	R            Results    `json:"r"`
	Error        *JSONError `json:"error"`
	Items        *int64     `json:"items"`
	Intermediate []Level    `json:"intermediate_results"`
	Summary      *Summary   `json:"execution_summary"`

	LeftOut []JSONLeftOut       `json:"left_out"`
	Shards  map[string][]string `json:"shards"`
}

// DecodeResponse is the inverse of AppendResponse, except that results are unordered and shards sorted by name.
// Only tests need it, because Go clients receive binary frames.
func DecodeResponse(data []byte) (*Response, error) {
	var in jsonResponse
	if err := decode(data, &in); err != nil {
		return nil, err
	}
	switch {
	case in.U == "":
		return nil, errorf(rpcerr.InvalidRequest, "field %q is missing or empty", "u")
	case in.Error != nil:
		return &Response{U: in.U, Error: in.Error.Decoded()}, nil
	case in.R == nil:
		return nil, errorf(rpcerr.InvalidRequest, "the response has neither %q nor %q", "r", "error")
	}
	for i := range in.LeftOut {
		if in.LeftOut[i].Error == nil {
			return nil, errorf(rpcerr.InvalidRequest, "entry %d of %q has no %q", i, "left_out", "error")
		}
	}
	r := &Response{U: in.U, Intermediate: in.Intermediate, Summary: in.Summary, LeftOut: DecodedLeftOut(in.LeftOut), Results: make([]Result, 0, len(in.R))}
	if in.Items != nil {
		r.Streamed, r.Items = true, *in.Items
	}
	for name, value := range in.R {
		r.Results = append(r.Results, Result{name, value})
	}
	for _, name := range sortedKeys(in.Shards) {
		r.Shards = append(r.Shards, Shards{name, in.Shards[name]})
	}
	return r, nil
}

// Diff returns the minimal delta that turns c into next, up to the order of offers.
func (c *Catalog) Diff(next *Catalog) *Delta {
	d := new(Delta)
	if !slices.Equal(c.Resources, next.Resources) {
		d.Resources, d.SetsResources = next.Resources, true
	}
	var scratch []byte
	before := make(map[string]int, len(c.Functions)) // indexes in c.Functions
	for i := range c.Functions {
		scratch = appendKey(scratch[:0], c.Functions[i].Name, c.Functions[i].Locs)
		before[string(scratch)] = i
	}
	for _, o := range next.Functions {
		scratch = appendKey(scratch[:0], o.Name, o.Locs)
		i, ok := before[string(scratch)]
		if !ok || !c.Functions[i].equal(&o) {
			d.Added = append(d.Added, o)
		}
		delete(before, string(scratch))
	}
	for i, o := range c.Functions {
		scratch = appendKey(scratch[:0], o.Name, o.Locs)
		if last, ok := before[string(scratch)]; ok && last == i {
			d.Removed = append(d.Removed, OfferKey{o.Name, o.Locs})
		}
	}
	return d
}

// equal compares two offers with the same key.
func (o *Offer) equal(other *Offer) bool {
	return o.Signature == other.Signature && o.Doc == other.Doc && o.Idempotent == other.Idempotent &&
		o.Fingerprint == other.Fingerprint && o.Names == other.Names && o.Input == other.Input && o.Slots == other.Slots
}

// Equal lets package cmp compare callers regardless of their cached encoding.
func (c *Caller) Equal(other *Caller) bool {
	if c == nil || other == nil {
		return c == other
	}
	return c.Name == other.Name && maps.Equal(c.Claims, other.Claims)
}
