package gofunc

import (
	"reflect"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"
)

// structIDKeyword has the same number in the description of a struct and in its repeats. Package contract follows it.
// $ref would break OpenAPI documents, which embed the schemas of other nodes.
const structIDKeyword = "x-struct-id"

// sharedStructs describes each struct of a schema once, at its least depth. Elsewhere it is an object with any
// fields, which is true for every reader of the schema. A nil *sharedStructs shares nothing.
type sharedStructs struct {
	first map[reflect.Type]*occurrence
	queue []*occurrence // in the order of their IDs
}

// An occurrence is the place in a schema that describes a struct.
type occurrence struct {
	typ    reflect.Type
	id     int
	schema *jsonschema.Schema
}

// add records schema as the first occurrence of t, and returns it. If it has no properties, describeAll adds them.
func (s *sharedStructs) add(t reflect.Type, schema *jsonschema.Schema) *jsonschema.Schema {
	if s != nil {
		s.first[t] = &occurrence{t, len(s.queue) + 1, schema}
		s.queue = append(s.queue, s.first[t])
	}
	return schema
}

// repeat returns the schema for another occurrence of t, or nil if this is the first.
func (s *sharedStructs) repeat(t reflect.Type) *jsonschema.Schema {
	if s == nil || s.first[t] == nil {
		return nil
	}
	first := s.first[t]
	if first.schema.Title == "" {
		first.schema.Title, _, _ = strings.Cut(t.Name(), "[") // type arguments can be very long
	}
	first.schema.Extra = map[string]any{structIDKeyword: first.id}
	return &jsonschema.Schema{Type: "object", Title: first.schema.Title, Extra: first.schema.Extra}
}

// describeAll adds the fields that object lists to each first occurrence, including those that object adds.
func (s *sharedStructs) describeAll(object func(reflect.Type) *jsonschema.Schema) {
	for i := 0; i < len(s.queue); i++ { //nolint:intrange // the queue grows
		first := s.queue[i].schema
		if first.Properties != nil {
			continue
		}
		full := object(s.queue[i].typ)
		first.Properties = full.Properties
		first.PropertyOrder = full.PropertyOrder
		first.Required = full.Required
		first.AdditionalProperties = full.AdditionalProperties
	}
}

// countFields returns the number of fields in the schema of a message, which may be nil.
func countFields(s *jsonschema.Schema) int {
	if s == nil {
		return 0
	}
	n := len(s.Properties) + countFields(s.Items) + countFields(s.AdditionalProperties)
	for _, property := range s.Properties {
		n += countFields(property)
	}
	return n
}
