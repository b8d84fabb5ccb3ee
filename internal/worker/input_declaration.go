package worker

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/route"
)

// A worker declares that a function takes an input stream with the "input" field of its offer, such as {"position": 1,
// "bytes": true}. This file parses the field, and marks that parameter in the function's JSON Schemas, which is how a
// description of a function shows an input stream.

// maxInputPosition limits the position of an input stream, because describeInput may generate a schema for every
// parameter before the stream.
const maxInputPosition = 255

// inputParam is the parameter of a worker's function that takes an input stream.
type inputParam struct {
	Position int  `json:"position"` // the index among the positional arguments
	Bytes    bool `json:"bytes"`    // the stream carries bytes, like an io.Reader, instead of items
}

// parseInput reads the "input" of an offer. It returns nil if there is none.
func parseInput(field json.RawMessage) (*inputParam, error) {
	if !isGiven(field) {
		return nil, nil //nolint:nilnil // the field is optional
	}
	p := &inputParam{Position: -1} // a missing position is invalid
	err := json.Unmarshal(field, p)
	inRange := p.Position >= 0 && p.Position <= maxInputPosition
	if err != nil || !inRange {
		return nil, fmt.Errorf(`"input" must be an object with a "position" from 0 to %d, and perhaps a boolean "bytes"`, maxInputPosition)
	}
	return p, nil
}

// describeInput returns a function's schemas with the keyword [route.InputMark] added to the parameter p. declared has
// the worker's own schemas, and may be nil. If they have no separate entry for p, the parameter list is replaced by one
// that accepts any arguments before and after the stream.
func describeInput(declared *gofunc.Schemas, p *inputParam) *gofunc.Schemas {
	anything := json.RawMessage("{}")
	s := gofunc.Schemas{Keywords: json.RawMessage(`{"type":"object"}`), Result: anything}
	if declared != nil {
		s = *declared
	}
	undeclared := p.Position >= len(s.Params)
	isVariadicParam := s.Variadic && p.Position == len(s.Params)-1
	if undeclared || isVariadicParam {
		// The list ends with the stream and a variadic parameter for any further arguments.
		s.Params = slices.Repeat([]json.RawMessage{anything}, p.Position+2)
		s.Params[p.Position] = p.plainSchema()
		s.Variadic = true
	}
	s.Params[p.Position] = p.mark(s.Params[p.Position])
	return &s
}

// plainSchema returns the schema of the ordinary value that a caller may pass for p instead of a stream.
func (p *inputParam) plainSchema() json.RawMessage {
	if p.Bytes {
		return json.RawMessage(`{"type":"string","contentEncoding":"base64"}`)
	}
	return json.RawMessage(`{"type":"array"}`)
}

// mark adds [route.InputMark] as the last keyword of a schema. It edits the text, so the schema must be compact JSON,
// as schemaCleaner produces.
func (p *inputParam) mark(schema json.RawMessage) json.RawMessage {
	if !bytes.HasPrefix(schema, []byte(`{"`)) { // true, false and {} have no keyword to append to
		schema = p.plainSchema()
	}
	kind := route.InputItems
	if p.Bytes {
		kind = route.InputBytes
	}
	return fmt.Appendf(nil, "%s,%q:%q}", schema[:len(schema)-len("}")], route.InputMark, kind)
}
