package worker

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// maxSchemaDepth limits the nesting of a schema, including its references.
const maxSchemaDepth = 32

var errSchemaSize = errors.New("it is too large once its references are resolved")

// A schemaCleaner rewrites a worker's JSON Schemas into the form that nodes generate for Go types, so that
// whatever reads a description needs no other. The result has no references and no unknown keywords, and
// each keyword has the right type.
type schemaCleaner struct {
	budget int // bytes that the results may still take, roughly

	root      any      // of the current schema
	resolving []string // the references being resolved
}

// clean returns the clean form of a schema.
func (c *schemaCleaner) clean(schema json.RawMessage) (json.RawMessage, error) {
	d := json.NewDecoder(bytes.NewReader(schema))
	d.UseNumber()
	if err := d.Decode(&c.root); err != nil {
		return nil, err
	}
	tree, err := c.schema(c.root, 0)
	if c.root = nil; err != nil {
		return nil, err
	}
	return json.Marshal(tree)
}

func (c *schemaCleaner) spend(bytes int) error {
	if c.budget -= bytes; c.budget < 0 {
		return errSchemaSize
	}
	return nil
}

func (c *schemaCleaner) schema(x any, depth int) (any, error) {
	in, isObject := x.(map[string]any)
	if err := c.spend(len("{}") + len(in)); err != nil {
		return nil, err
	}
	switch _, isBool := x.(bool); {
	case isBool:
		return x, nil
	case !isObject:
		return nil, errors.New("a schema must be an object or a boolean")
	case depth > maxSchemaDepth:
		return map[string]any{}, nil
	}
	out, err := c.base(in, depth)
	for _, keyword := range slices.Sorted(maps.Keys(in)) {
		if err != nil {
			break
		}
		err = c.keyword(out, keyword, in[keyword], depth+1)
	}
	if all, _ := out["allOf"].([]any); len(all) == 1 { // how older generators add a default to a reference
		if only, ok := all[0].(map[string]any); ok {
			delete(out, "allOf")
			maps.Copy(only, out)
			out = only
		}
	}
	return out, err
}

// base returns the keywords of the schema that in refers to, if any. A reference to an enclosing schema or
// to another document allows any value, as does a recursive Go type within itself.
func (c *schemaCleaner) base(in map[string]any, depth int) (map[string]any, error) {
	out := make(map[string]any)
	ref, _ := in["$ref"].(string)
	if err := c.spend(len(ref)); err != nil || !strings.HasPrefix(ref, "#/") || slices.Contains(c.resolving, ref) {
		return out, err
	}
	target := c.root
	for step := range strings.SplitSeq(ref[len("#/"):], "/") {
		if unescaped, err := url.PathUnescape(step); err == nil {
			step = unescaped
		}
		parent, _ := target.(map[string]any)
		target = parent[pointerUnescaper.Replace(step)]
	}
	if target == nil {
		return nil, fmt.Errorf("reference %.100q does not resolve", ref)
	}
	c.resolving = append(c.resolving, ref)
	resolved, err := c.schema(target, depth+1)
	c.resolving = c.resolving[:len(c.resolving)-1]
	if keywords, ok := resolved.(map[string]any); ok {
		out = keywords
	}
	return out, err
}

var pointerUnescaper = strings.NewReplacer("~0", "~", "~1", "/")

// keyword adds one keyword to out, unless it is unknown.
func (c *schemaCleaner) keyword(out map[string]any, name string, value any, depth int) (err error) {
	list, isList := value.([]any)
	if name == "items" && isList { // a tuple, before draft 2020-12
		name = "prefixItems"
	}
	switch name {
	case "items", "additionalProperties", "propertyNames", "not":
		out[name], err = c.schema(value, depth)
	case "anyOf", "oneOf", "allOf", "prefixItems":
		if !isList {
			return invalidKeyword(name)
		}
		schemas := make([]any, len(list))
		for i := 0; i < len(list) && err == nil; i++ {
			schemas[i], err = c.schema(list[i], depth)
		}
		if len(schemas) > 0 {
			out[name] = schemas
		}
	case "properties":
		out[name], err = c.properties(value, depth)
	default:
		valid, known := checkKeyword(name, value)
		if !known {
			return nil
		} else if !valid {
			return invalidKeyword(name)
		}
		text, _ := json.Marshal(value) // it was decoded from JSON
		out[name], err = value, c.spend(len(name)+len(text))
	}
	return err
}

func (c *schemaCleaner) properties(value any, depth int) (map[string]any, error) {
	in, ok := value.(map[string]any)
	if !ok {
		return nil, invalidKeyword("properties")
	}
	out := make(map[string]any, len(in))
	for name, schema := range in {
		err := c.spend(len(name))
		if err == nil {
			out[name], err = c.schema(schema, depth)
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

func invalidKeyword(name string) error { return fmt.Errorf("keyword %q has an invalid value", name) }

// checkKeyword checks the value of a keyword that holds no schema.
func checkKeyword(name string, value any) (valid, known bool) {
	list, isList := value.([]any)
	number, _ := value.(json.Number)
	switch name {
	case "default", "const":
		valid = true
	case "enum", "examples":
		valid = isList
	case "title", "description", "format", "pattern", "contentEncoding", "contentMediaType":
		valid = isString(value)
	case "type":
		valid = isTypeName(value) || len(list) > 0 && all(list, isTypeName)
	case "required":
		valid = isList && all(list, isString)
	case "uniqueItems", "deprecated":
		_, valid = value.(bool)
	case "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf":
		_, err := number.Float64()
		valid = err == nil
	case "minItems", "maxItems", "minLength", "maxLength", "minProperties", "maxProperties":
		_, err := strconv.ParseUint(string(number), 10, 31)
		valid = err == nil
	default:
		return false, false
	}
	return valid, true
}

func all(list []any, valid func(any) bool) bool {
	return !slices.ContainsFunc(list, func(x any) bool { return !valid(x) })
}

func isString(x any) bool {
	_, ok := x.(string)
	return ok
}

func isTypeName(x any) bool {
	name, _ := x.(string)
	return slices.Contains([]string{"null", "boolean", "integer", "number", "string", "array", "object"}, name)
}
