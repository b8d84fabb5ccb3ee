package schema

import (
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"
)

// Schema has those parts of a JSON Schema that mpreg.describe uses for the
// types of Go functions and workers.
type Schema struct {
	Type        types              `json:"type"`
	Format      string             `json:"format"`
	Encoding    string             `json:"contentEncoding"`
	Description string             `json:"description"`
	Title       string             `json:"title"`
	Default     json.RawMessage    `json:"default"`
	Enum        []json.RawMessage  `json:"enum"`
	AnyOf       []*Schema          `json:"anyOf"`
	Items       *Schema            `json:"items"`
	Properties  map[string]*Schema `json:"properties"`
	Additional  *Schema            `json:"additionalProperties"`
	AllOf       []*Schema          `json:"allOf"`
	Keyword     *bool              `json:"x-keyword"` // not nil if Title is the name of a Go parameter
	Ref         string             `json:"$ref"`
	Defs        map[string]*Schema `json:"$defs"`
	limits
}

// UnmarshalJSON also takes true and false, which are schemas too.
func (s *Schema) UnmarshalJSON(data []byte) error {
	if text := string(data); text == "true" || text == "false" {
		return nil
	}
	type plain Schema
	return json.Unmarshal(data, (*plain)(s))
}

// types are names of JSON types. JSON has them as one string or as a list.
type types []string

// UnmarshalJSON accepts both forms.
func (t *types) UnmarshalJSON(data []byte) error {
	var one string
	if err := json.Unmarshal(data, &one); err == nil {
		*t = types{one}
		return nil
	}
	return json.Unmarshal(data, (*[]string)(t))
}

// String names the type in a few words.
func (s *Schema) String() string {
	var alternatives []string
	for _, value := range s.Enum {
		alternatives = append(alternatives, string(value))
	}
	for _, other := range s.AnyOf {
		if other = cmp.Or(other, new(Schema)); slices.Equal(other.Type, types{"null"}) {
			alternatives = append(alternatives, "null")
		} else {
			alternatives = append(alternatives, other.String())
		}
	}
	if len(alternatives) > 0 && (s.Type == nil || s.AnyOf == nil) {
		return strings.Join(alternatives, " or ")
	}
	names := slices.DeleteFunc(slices.Clone(s.Type), func(name string) bool { return name == "null" })
	text := strings.Join(names, " or ")
	switch {
	case text == "":
		return "any"
	case text == "array" && s.Items != nil:
		text = "list of " + s.Items.String()
	case text == "object" && s.Properties == nil && s.Additional != nil && s.Additional.Type != nil:
		text = "map of " + s.Additional.String()
	case s.Ref != "":
		text += " (" + path.Base(s.Ref) + ")"
	case s.Format != "" || s.Encoding != "":
		text += " (" + s.Format + s.Encoding + ")"
	}
	if len(names) < len(s.Type) {
		if prefix, items, _ := strings.Cut(text, " of "); strings.HasSuffix(items, orNull) {
			text = prefix + " of (" + items + ")"
		}
		text += orNull
	}
	return text
}

const orNull = ", or null"

// Field is a line that describes a value within another one.
type Field struct {
	Depth                   int
	Name, Kind, Description string
}

// Fields lists the members of an object, and below each its own members. If the
// object is in a list or a map, it lists those of the object.
// A struct with several places has its members listed in the first.
func (s *Schema) Fields(depth int) []Field { return s.fields(depth, maps.Clone(s.Defs)) }

func (s *Schema) fields(depth int, unlisted map[string]*Schema) []Field {
	if def := unlisted[path.Base(s.Ref)]; def != nil {
		delete(unlisted, path.Base(s.Ref))
		s = def
	}
	var list []Field
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		p := s.Properties[name]
		if p == nil {
			p = new(Schema)
		}
		list = append(list, Field{depth, name, p.String() + p.Rules(), p.Description})
		list = append(list, p.fields(depth+1, unlisted)...)
	}
	for _, element := range append([]*Schema{s.Items, s.Additional}, s.AnyOf...) {
		if element != nil {
			list = append(list, element.fields(depth, unlisted)...)
		}
	}
	return list
}

// Parse reads a schema. A schema of an unknown form is shown as it is.
func Parse(data json.RawMessage) *Schema {
	s := new(Schema)
	if err := json.Unmarshal(data, s); err != nil {
		return &Schema{Type: types{string(data)}}
	}
	return s
}
