// Package schemadefs moves the structs of many JSON Schemas into one table, which describes each once under a name.
//
// Types with one name may differ: a struct requires other fields as an argument than as a result, and nodes may run
// different releases. So two structs share an entry only if they are equal, together with all that they refer to.
package schemadefs

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	// NameKeyword has the name of a struct, such as shop.Order, beside its properties.
	NameKeyword = "x-struct"

	// Prefix precedes the name of an entry in a reference.
	Prefix = "#/$defs/"
)

// A Table collects schemas. The zero value is ready to use.
type Table struct {
	Omit []string // keywords to remove

	roots   map[rootKey]*part
	structs []*part
	texts   map[string]string // each once, because most schemas repeat the structs of others
	blank   string            // stands for a name in a text; random, so that no schema has it
}

type rootKey struct {
	text  string
	input bool
}

// A part is a schema or a struct, with a blank for each struct that it refers to.
type part struct {
	text    string
	targets []*part // in the order of the blanks

	typeName string // of a struct
	input    bool
	class    int                // equal for equal structs
	uses     []*json.RawMessage // of a schema
}

// Add adds the schema of an argument or, unless input is set, of a result. [Table.Finish] replaces it.
func (t *Table) Add(schema *json.RawMessage, input bool) {
	if t.roots == nil {
		t.roots, t.texts, t.blank = make(map[rootKey]*part), make(map[string]string), rand.Text()
	}
	key := rootKey{string(*schema), input}
	if t.roots[key] == nil {
		var tree map[string]any
		in := json.NewDecoder(bytes.NewReader(*schema))
		in.UseNumber()
		if in.Decode(&tree) != nil || tree == nil {
			return // true, or no schema
		}
		r := reader{Table: t, input: input, local: make(map[string]*part)}
		r.defs, _ = tree["$defs"].(map[string]any)
		delete(tree, "$defs")
		t.roots[key] = new(part)
		r.fill(t.roots[key], tree)
	}
	t.roots[key].uses = append(t.roots[key].uses, schema)
}

// A reader splits one schema into parts.
type reader struct {
	*Table
	input bool
	defs  map[string]any
	local map[string]*part // by their names in defs
}

func (r *reader) fill(p *part, schema map[string]any) {
	r.walk(p, schema)
	var text strings.Builder
	out := json.NewEncoder(&text)
	out.SetEscapeHTML(false)
	_ = out.Encode(schema) // it was decoded from JSON
	if r.texts[text.String()] == "" {
		r.texts[text.String()] = text.String()
	}
	p.text = r.texts[text.String()]
}

// walk replaces the structs in node with blanks. It visits keys in the order in which they are encoded.
func (r *reader) walk(owner *part, node any) {
	list, _ := node.([]any)
	for _, item := range list {
		r.walk(owner, item)
	}
	schema, _ := node.(map[string]any)
	for _, keyword := range r.Omit {
		delete(schema, keyword)
	}
	if target := r.structAt(schema); target != nil {
		schema["$ref"] = Prefix + r.blank
		owner.targets = append(owner.targets, target)
	}
	for _, keyword := range []string{"additionalProperties", "allOf", "anyOf", "items", "oneOf", "prefixItems"} {
		if child := schema[keyword]; child != nil {
			r.walk(owner, child)
		}
	}
	properties, _ := schema["properties"].(map[string]any)
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		r.walk(owner, properties[key])
	}
	if keys := schema["propertyNames"]; keys != nil {
		r.walk(owner, keys)
	}
}

// structAt returns the struct that schema refers to or describes, or nil. It moves a description out of schema.
func (r *reader) structAt(schema map[string]any) *part {
	ref, _ := schema["$ref"].(string)
	name := strings.TrimPrefix(ref, Prefix)
	def, isRef := r.defs[name].(map[string]any)
	switch {
	case isRef && r.local[name] != nil:
		return r.local[name]
	case isRef:
		schema = def
	case schema[NameKeyword] == nil:
		return nil
	}
	p := &part{input: r.input}
	p.typeName, _ = schema[NameKeyword].(string)
	r.structs, r.local[name] = append(r.structs, p), p
	body := make(map[string]any)
	for _, keyword := range []string{"properties", "required", "additionalProperties", NameKeyword} {
		// A struct is left open, or generated callers would reject the fields of a later release.
		if value := schema[keyword]; value != nil && value != false && keyword != NameKeyword {
			body[keyword] = value
		}
		delete(schema, keyword)
	}
	r.fill(p, body)
	return p
}

// Finish makes the schemas refer to the table, and returns its entries. These have no "type", because each
// reference says whether it allows null. No entry has a name that resembles one in reserved.
func (t *Table) Finish(reserved ...string) map[string]json.RawMessage {
	classes := t.classify()
	names := nameAll(classes, reserved)
	render := func(p *part) (text json.RawMessage) {
		for i, piece := range strings.Split(strings.TrimSpace(p.text), t.blank) {
			if text = append(text, piece...); i < len(p.targets) {
				text = append(text, names[p.targets[i].class]...)
			}
		}
		return text
	}
	for _, root := range t.roots {
		text := render(root)
		for _, use := range root.uses {
			*use = text
		}
	}
	defs := make(map[string]json.RawMessage, len(classes))
	for i, p := range classes {
		defs[names[i]] = render(p)
	}
	return defs
}

// classify numbers the distinct structs, and returns one of each: a result, if there is one. References may form
// cycles, so it takes all structs for equal, and splits the classes until none has members that differ.
func (t *Table) classify() (classes []*part) {
	type key struct{ typeName, text, targets string }
	for count := -1; count != len(classes); {
		count, classes = len(classes), nil
		numbers := make(map[key]int)
		next := make([]int, len(t.structs))
		for i, p := range t.structs {
			k := key{typeName: p.typeName, text: p.text}
			for _, target := range p.targets {
				k.targets += fmt.Sprint(target.class, ",")
			}
			n, known := numbers[k]
			if !known {
				n, classes = len(classes), append(classes, p)
			} else if !p.input {
				classes[n] = p
			}
			numbers[k], next[i] = n, n
		}
		for i, p := range t.structs {
			p.class = next[i]
		}
	}
	return classes
}
