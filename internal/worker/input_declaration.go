package worker

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/route"
)

// maxInputPosition bounds the schemas that describeInput makes up.
const maxInputPosition = 255

// inputParam is the parameter of a worker's function that takes an input stream.
type inputParam struct {
	Position int  `json:"position"`
	Bytes    bool `json:"bytes"` // like an io.Reader
}

// parseInput reads the "input" of an offer. It returns nil if there is none.
func parseInput(field json.RawMessage) (*inputParam, error) {
	if !isGiven(field) {
		return nil, nil //nolint:nilnil // the field is optional
	}
	p := &inputParam{Position: -1}
	if json.Unmarshal(field, p) != nil || p.Position < 0 || p.Position > maxInputPosition {
		return nil, fmt.Errorf(`"input" must be an object with a "position" from 0 to %d, and perhaps a boolean "bytes"`, maxInputPosition)
	}
	return p, nil
}

// describeInput returns the schemas of a function with [route.InputMark] on its parameter p. If declared is nil or lacks that
// parameter, the others accept anything.
func describeInput(declared *gofunc.Schemas, p *inputParam) *gofunc.Schemas {
	anything := json.RawMessage("{}")
	s := gofunc.Schemas{Keywords: json.RawMessage(`{"type":"object"}`), Result: anything}
	if declared != nil {
		s = *declared
	}
	if p.Position >= len(s.Params) || s.Variadic && p.Position == len(s.Params)-1 {
		s.Params = slices.Repeat([]json.RawMessage{anything}, p.Position+2)
		s.Params[p.Position] = p.plainSchema()
		s.Variadic = true
	}
	s.Params[p.Position] = p.mark(s.Params[p.Position])
	return &s
}

// plainSchema describes the value that fits p in place of a stream.
func (p *inputParam) plainSchema() json.RawMessage {
	if p.Bytes {
		return json.RawMessage(`{"type":"string","contentEncoding":"base64"}`)
	}
	return json.RawMessage(`{"type":"array"}`)
}

// mark adds [route.InputMark] to a clean schema.
func (p *inputParam) mark(schema json.RawMessage) json.RawMessage {
	if !bytes.HasPrefix(schema, []byte(`{"`)) { // a boolean, or empty
		schema = p.plainSchema()
	}
	kind := route.InputItems
	if p.Bytes {
		kind = route.InputBytes
	}
	return fmt.Appendf(nil, "%s,%q:%q}", schema[:len(schema)-len("}")], route.InputMark, kind)
}
