package worker

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/registry"
)

// A worker may declare the types of a function in three optional fields of its offer: "signature" is a line of text for
// people, "schema" has JSON Schemas of the parameters and the result, and "input" names the parameter that takes an
// input stream. This file validates the fields and limits their size. A bad declaration never prevents a registration.
// The node does not check arguments against the signature or the schemas.

// Limits on the types that a worker declares for its functions.
const (
	maxSignature     = 1 << 10  // characters
	maxSchemaBytes   = 64 << 10 // per offer
	maxWorkerSchemas = 8 << 20  // bytes per worker
)

// declare parses the raw type fields of each offer into its declaration. A field that is invalid or too large is logged
// and ignored, so the function is registered as if the field were absent.
func (p *Pool) declare(w *Worker, offers []workerOffer) {
	budget := maxWorkerSchemas - p.schemaBytes(w, offers)
	for i := range offers {
		o := &offers[i]
		var (
			schemas   *gofunc.Schemas
			stream    bool
			schemaErr error
		)
		signature, signatureErr := parseSignature(o.Signature)
		if isGiven(o.Schema) {
			c := schemaCleaner{budget: min(budget, maxSchemaBytes)}
			before := c.budget
			schemas, stream, schemaErr = c.parseSchemas(o.Schema)
			o.schemaBytes = before - c.budget
			budget -= o.schemaBytes // an invalid schema is charged too, to limit the work for one HELLO
		}
		input, inputErr := parseInput(o.Input)
		if input != nil {
			o.input = input
			schemas = describeInput(schemas, input)
		}
		if err := errors.Join(signatureErr, schemaErr, inputErr); err != nil {
			w.node.WarnThrottled(w.node.Log, w.link.RemoteAddr(), "ignoring the types of a worker's function", "function", o.Function, "err", err)
		}
		o.Signature = nil
		o.Schema = nil
		o.Input = nil
		if signature != "" || schemas != nil {
			o.declaration = &registry.Declaration{Signature: signature, Schemas: schemas, Stream: stream}
		}
	}
}

// schemaBytes returns the total size of the worker's registered schemas, excluding any that offers are about to
// replace.
func (p *Pool) schemaBytes(w *Worker, offers []workerOffer) (size int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	size = w.schemaBytes
	for i := range offers {
		size -= w.groups[p.groups[offerID(offers[i].Function, offers[i].Locs)]]
	}
	return size
}

// signatures indexes the groups whose signatures are in the catalog, the list of offers that the node sends to its
// peers. fitSignatures uses the index to find the longest signatures. The zero value is empty.
type signatures struct {
	bySize map[int]map[*group]bool // the groups, by the length of their signature in bytes
	bytes  int64                   // the total length of the signatures
}

func signatureSize(fn *registry.Function) int {
	if fn == nil || fn.Declared == nil {
		return 0
	}
	return len(fn.Declared.Signature)
}

// replace records that the function of g changes from before to after, either of which may be nil.
func (s *signatures) replace(g *group, before, after *registry.Function) {
	from, to := signatureSize(before), signatureSize(after)
	s.bytes += int64(to - from)
	delete(s.bySize[from], g)
	if len(s.bySize[from]) == 0 {
		delete(s.bySize, from)
	}
	if to == 0 {
		return
	}
	if s.bySize == nil {
		s.bySize = make(map[int]map[*group]bool)
	}
	if s.bySize[to] == nil {
		s.bySize[to] = make(map[*group]bool)
	}
	s.bySize[to][g] = true
}

// longest returns the groups with the longest signature.
func (s *signatures) longest() map[*group]bool {
	longest := 0
	for size := range s.bySize {
		longest = max(longest, size)
	}
	return s.bySize[longest]
}

// fitSignatures hides signatures from the catalog, longest first, until the rest fit into the capacity that the offers
// leave free. Offers take priority so that a signature never prevents a registration. fitSignatures returns the names
// of the affected functions. The caller holds p.mu.
func (p *Pool) fitSignatures(tx *registry.Tx) (hidden []string) {
	fit := func() bool { return p.signatures.bytes <= max(p.offerBytesLimit()-p.offerBytes, 0) }
	for !fit() {
		for g := range p.signatures.longest() {
			g.hidesSignature = true
			p.publish(tx, g)
			hidden = append(hidden, g.name)
			if fit() {
				break
			}
		}
	}
	return hidden
}

// isGiven reports whether an optional JSON field is present and not null.
func isGiven(field json.RawMessage) bool { return len(field) > 0 && string(field) != "null" }

// parseSignature reads the "signature" of an offer. It returns "" if there is none.
func parseSignature(field json.RawMessage) (signature string, err error) {
	if !isGiven(field) {
		return "", nil
	}
	err = json.Unmarshal(field, &signature)
	if err != nil || !isValidSignature(signature) {
		return "", fmt.Errorf(`"signature" must be one line of at most %d characters that starts with "("`, maxSignature)
	}
	return signature, nil
}

func isValidSignature(signature string) bool {
	return utf8.RuneCountInString(signature) <= maxSignature &&
		strings.HasPrefix(signature, "(") &&
		!strings.ContainsFunc(signature, unicode.IsControl)
}

// parseSchemas reads the "schema" of an offer. stream reports whether the function's result is a stream.
func (c *schemaCleaner) parseSchemas(field json.RawMessage) (_ *gofunc.Schemas, stream bool, err error) {
	var in struct {
		Params           []json.RawMessage
		Keywords, Result json.RawMessage
		Variadic, Stream bool
	}
	if len(field) > maxSchemaBytes {
		return nil, false, fmt.Errorf(`"schema" exceeds %d bytes`, maxSchemaBytes)
	}
	err = json.Unmarshal(field, &in)
	lacksVariadicParam := in.Variadic && len(in.Params) == 0
	if err != nil || lacksVariadicParam {
		return nil, false, errors.New(`"schema" must be an object with a list "params", which is not empty if "variadic" is true`)
	}
	s := &gofunc.Schemas{Params: make([]json.RawMessage, len(in.Params)), Variadic: in.Variadic}
	s.Keywords, err = c.cleanOptional(in.Keywords)
	if err == nil {
		s.Result, err = c.cleanOptional(in.Result)
	}
	for i := 0; i < len(in.Params) && err == nil; i++ {
		s.Params[i], err = c.clean(in.Params[i])
	}
	if err != nil {
		return nil, false, fmt.Errorf(`invalid "schema": %w`, err)
	}
	return s, in.Stream, nil
}

// cleanOptional is like clean, but returns JSON null for a schema that is absent.
func (c *schemaCleaner) cleanOptional(schema json.RawMessage) (json.RawMessage, error) {
	if !isGiven(schema) {
		return json.RawMessage("null"), nil
	}
	return c.clean(schema)
}
