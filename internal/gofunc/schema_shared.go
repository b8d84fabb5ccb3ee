package gofunc

import (
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/schemadefs"
)

// sharedStructs describes each struct of a schema once: in its place if it has only one, and otherwise in "$defs".
// Described in every place, ten structs that refer to each other would have ten million fields.
type sharedStructs struct {
	byKey map[any]*sharedStruct
	queue []*sharedStruct // in the order of their first places
}

// A sharedStruct is a struct or a protobuf message, and the places that have it.
type sharedStruct struct {
	name     string // empty if the type has none
	describe func() *jsonschema.Schema
	places   []*jsonschema.Schema
}

// add records a place of the struct with the given key, and returns it. describe may be nil.
func (s *sharedStructs) add(key any, name string, place *jsonschema.Schema, describe func() *jsonschema.Schema) *jsonschema.Schema {
	shared := s.byKey[key]
	if shared == nil {
		shared = &sharedStruct{name: name}
		s.byKey[key] = shared
	}
	if shared.describe == nil && describe != nil {
		shared.describe = describe
		s.queue = append(s.queue, shared)
	}
	shared.places = append(shared.places, place)
	return place
}

// addMessages adds the protobuf messages in place, which may be nil, and returns it. Only the first place of each
// has its fields.
func (s *sharedStructs) addMessages(place *jsonschema.Schema) *jsonschema.Schema {
	if place == nil {
		return nil
	}
	if fields := *place; place.Extra[protohook.KindKeyword] == "message" {
		var describe func() *jsonschema.Schema
		if fields.Properties != nil {
			describe = func() *jsonschema.Schema {
				return &jsonschema.Schema{Properties: fields.Properties, PropertyOrder: fields.PropertyOrder, Required: fields.Required}
			}
		}
		place.Properties, place.PropertyOrder, place.Required = nil, nil, nil
		s.add(place.Title, place.Title, place, describe)
		for _, key := range fields.PropertyOrder {
			s.addMessages(fields.Properties[key])
		}
	}
	s.addMessages(place.Items)
	s.addMessages(place.AdditionalProperties)
	return place
}

// complete describes the structs of root, including those that their descriptions add, and returns root. A description has
// no type, because each place says whether it allows null.
func (s *sharedStructs) complete(root *jsonschema.Schema) *jsonschema.Schema {
	var bodies []*jsonschema.Schema
	for len(bodies) < len(s.queue) {
		bodies = append(bodies, s.queue[len(bodies)].describe())
	}
	defs := make(map[string]*jsonschema.Schema)
	for i, shared := range s.queue {
		body := bodies[i]
		if len(shared.places) == 1 {
			place := shared.places[0]
			place.Properties, place.PropertyOrder = body.Properties, body.PropertyOrder
			place.Required, place.AdditionalProperties = body.Required, body.AdditionalProperties
			annotate(place, schemadefs.NameKeyword, shared.name)
			continue
		}
		name, _, _ := strings.Cut(shared.name, "[")
		name = schemadefs.Identifier(name[strings.LastIndexByte(name, '.')+1:])
		if defs[name] != nil {
			name += "_" + strconv.Itoa(i)
		}
		defs[name] = annotate(body, schemadefs.NameKeyword, shared.name)
		for _, place := range shared.places {
			place.Ref = schemadefs.Prefix + name
		}
	}
	if len(defs) > 0 {
		root.Defs = defs
	}
	return root
}

// annotate sets a keyword of s that JSON Schema does not define, unless value is empty. It returns s.
func annotate(s *jsonschema.Schema, keyword, value string) *jsonschema.Schema {
	if value != "" {
		if s.Extra == nil {
			s.Extra = make(map[string]any)
		}
		s.Extra[keyword] = value
	}
	return s
}

// qualifiers matches the packages in the name of a generic type, and the numbers of local types.
var qualifiers = regexp.MustCompile(`[^][*,() ]*\.|·\d+`)

// bareName returns the name of t without any package, so that it survives a move. It is empty if t has no name.
func bareName(t reflect.Type) string { return qualifiers.ReplaceAllString(t.Name(), "") }

// structName returns a name such as shop.Page[Order], or "" if t has none.
func structName(t reflect.Type) string {
	if t.Name() == "" {
		return ""
	}
	pkg := strings.TrimSuffix(t.String(), t.Name())
	return fmt.Sprintf("%s%.80s", pkg, bareName(t)) // type arguments can be very long
}
