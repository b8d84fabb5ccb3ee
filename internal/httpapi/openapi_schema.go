package httpapi

import (
	"bytes"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/gofunc"
)

// pythonType is the keyword that names the type of a field for datamodel-codegen.
const pythonType = "x-python-type"

// portable rewrites a JSON Schema into an equivalent one that client generators read correctly.
func portable(schema json.RawMessage) any {
	var tree any
	if decodeSchema(schema, &tree) != nil || tree == true {
		return object{}
	}
	return portableTree(tree)
}

func decodeSchema(schema json.RawMessage, dst any) error {
	decoder := json.NewDecoder(bytes.NewReader(schema))
	decoder.UseNumber()
	return decoder.Decode(dst)
}

func portableTree(tree any) any {
	if tree == true {
		return map[string]any{} // linters and generators reject the boolean form
	}
	s, ok := tree.(map[string]any)
	if !ok {
		return tree
	}
	delete(s, gofunc.KeywordMark)
	if ref, ok := s["$ref"].(string); ok {
		return portableReference(s, schemasPrefix+path.Base(ref))
	}
	if isUint64(s) { // before the validation rules add their own bounds
		s["format"] = "uint64" // or else the generated type is signed
	}
	if s["contentEncoding"] == "base64" {
		s[pythonType] = "bytes" // or else the generated field is text, and bytes that arrive in CBOR are read as UTF-8
	}
	if name, ok := s[pythonType].(string); ok && hasType(s, "null") {
		s[pythonType] = name + " | None"
	}
	portableChildren(s)
	flattenRules(s)
	properties, _ := s["properties"].(map[string]any)
	switch {
	case hasType(s, "object") && len(properties) == 0 && s["additionalProperties"] == nil:
		s["additionalProperties"] = true // or else the generated type is an empty object
	case hasType(s, "number") && s["format"] == nil:
		s["format"] = "double" // or else it has 32 bits
	}
	return s
}

// portableReference makes s refer to a component. Generators ignore a type beside a reference.
func portableReference(s map[string]any, ref string) any {
	if s["$ref"] = ref; hasType(s, "null") {
		s["anyOf"] = []any{object{"$ref": ref}, object{"type": "null"}}
		delete(s, "$ref")
	}
	delete(s, "type")
	return s
}

// portableChildren rewrites the schemas within s.
func portableChildren(s map[string]any) {
	for _, key := range []string{"items", "contains", "propertyNames", "not", "if", "then", "else"} {
		if child, ok := s[key]; ok {
			s[key] = portableTree(child)
		}
	}
	// Every version of OpenAPI allows a boolean for this keyword.
	if child, ok := s["additionalProperties"].(map[string]any); ok {
		s["additionalProperties"] = portableTree(child)
	}
	for _, key := range []string{"anyOf", "oneOf", "allOf", "prefixItems"} {
		list, _ := s[key].([]any)
		for i := range list {
			list[i] = portableTree(list[i])
		}
	}
	for _, key := range []string{"properties", "patternProperties", "$defs"} {
		byName, _ := s[key].(map[string]any)
		for name := range byName {
			byName[name] = portableTree(byName[name])
		}
	}
}

// isUint64 reports whether s has the form in which a uint64 is described. That lacks a maximum,
// which would not be exact in a float64.
func isUint64(s map[string]any) bool {
	unbounded := s["maximum"] == nil && s["exclusiveMaximum"] == nil
	return hasType(s, "integer") && s["format"] == nil && s["minimum"] == json.Number("0") && unbounded
}

// flattenRules removes the allOf with which a Go function's schema states validation rules, because generators take
// it for a composition of types. Limits move into s, and alternatives into a condition that always holds, which only
// validators read.
func flattenRules(s map[string]any) {
	rules, _ := s["allOf"].([]any)
	if len(rules) == 0 || s["if"] != nil || !onlyRules(rules) {
		return
	}
	delete(s, "allOf")
	var rest []any
	for _, rule := range rules {
		limits, _ := rule.(map[string]any)
		for _, key := range slices.Sorted(maps.Keys(limits)) {
			limit := limits[key]
			if key == "anyOf" || !tightens(key, limit, s[key]) {
				rest = append(rest, object{key: limit})
			} else {
				s[key] = limit
			}
		}
	}
	if rest != nil {
		s["if"] = object{}
		s["then"] = object{"allOf": rest}
	}
}

// ruleKeywords are the keywords that state validation rules.
var ruleKeywords = []string{"enum", "minimum", "maximum", "minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties"}

// onlyRules reports whether schemas restrict values without describing their type.
func onlyRules(schemas []any) bool {
	for _, schema := range schemas {
		keywords, ok := schema.(map[string]any)
		if !ok {
			return false
		}
		for key, value := range keywords {
			alternatives, _ := value.([]any)
			if !slices.Contains(ruleKeywords, key) && (key != "anyOf" || !onlyRules(alternatives)) {
				return false
			}
		}
	}
	return true
}

// tightens reports whether limit can replace present, which may be nil, as the value of a keyword.
func tightens(keyword string, limit, present any) bool {
	if present == nil {
		return true
	}
	a, _ := limit.(json.Number)
	b, _ := present.(json.Number)
	x, errLimit := a.Float64()
	y, errPresent := b.Float64()
	if errLimit != nil || errPresent != nil {
		return false
	}
	if strings.HasPrefix(keyword, "min") {
		return x >= y
	}
	return x <= y
}

// hasType reports whether the keyword type of a schema includes name.
func hasType(schema map[string]any, name string) bool {
	list, _ := schema["type"].([]any)
	return schema["type"] == name || slices.Contains(list, any(name))
}
