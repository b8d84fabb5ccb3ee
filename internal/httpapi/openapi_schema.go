package httpapi

import (
	"bytes"
	"encoding/json"
	"slices"
)

// portable rewrites a JSON Schema into an equivalent one that client generators read correctly.
func portable(schema json.RawMessage) any {
	decoder := json.NewDecoder(bytes.NewReader(schema))
	decoder.UseNumber()
	var tree any
	if decoder.Decode(&tree) != nil {
		return object{}
	}
	return portableTree(tree)
}

func portableTree(tree any) any {
	s, ok := tree.(map[string]any)
	if !ok {
		return tree // true or false
	}
	for _, key := range []string{"items", "additionalProperties"} {
		if child, ok := s[key]; ok {
			s[key] = portableTree(child)
		}
	}
	for _, key := range []string{"anyOf", "oneOf", "allOf", "prefixItems"} {
		list, _ := s[key].([]any)
		for i := range list {
			list[i] = portableTree(list[i])
		}
	}
	properties, _ := s["properties"].(map[string]any)
	for name := range properties {
		properties[name] = portableTree(properties[name])
	}
	switch {
	case hasType(s, "object") && len(properties) == 0 && s["additionalProperties"] == nil:
		s["additionalProperties"] = true // or else the generated type is an empty object
	case hasType(s, "number") && s["format"] == nil:
		s["format"] = "double" // or else it has 32 bits
	}
	return s
}

// hasType reports whether the keyword type of a schema includes name.
func hasType(schema map[string]any, name string) bool {
	list, _ := schema["type"].([]any)
	return schema["type"] == name || slices.Contains(list, any(name))
}
