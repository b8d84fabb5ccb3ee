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

	"github.com/mpreg/mpreg/internal/schemadefs"
)

// maxSchemaDepth limits the nesting of a schema, including its references. A deeper part is replaced by {}, which
// allows any value.
const maxSchemaDepth = 32

var errSchemaSize = errors.New("it is too large once its references are resolved")

// A schemaCleaner rewrites a worker's JSON Schemas into a plain form, so that tools that
// read function descriptions need to understand only that form. A clean schema has its references ("$ref") inlined, has
// no unknown keywords, and has a value of the right type for each keyword.
//
// Inlining can make a small schema grow exponentially, so the cleaner charges its output to a budget, and fails when
// the budget runs out. A schema that cannot be cleaned is logged and ignored, and its function is still registered.
type schemaCleaner struct {
	budget int // bytes that the results may still take, roughly

	root      any      // the decoded schema being cleaned, in which references are looked up
	resolving []string // the references being resolved, to detect cycles
}

// clean returns the clean form of a schema.
func (c *schemaCleaner) clean(schema json.RawMessage) (json.RawMessage, error) {
	d := json.NewDecoder(bytes.NewReader(schema))
	d.UseNumber()
	if err := d.Decode(&c.root); err != nil {
		return nil, err
	}
	tree, err := c.cleanSubschema(c.root, 0)
	c.root = nil
	if err != nil {
		return nil, err
	}
	return json.Marshal(tree)
}

// spend charges bytes to the budget, and fails if the budget is exceeded.
func (c *schemaCleaner) spend(bytes int) error {
	c.budget -= bytes
	if c.budget < 0 {
		return errSchemaSize
	}
	return nil
}

// cleanSubschema returns the clean form of the decoded schema x. The keywords of x override those of a schema that x
// refers to.
func (c *schemaCleaner) cleanSubschema(x any, depth int) (any, error) {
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
	out, err := c.resolveRef(in, depth)
	for _, keyword := range slices.Sorted(maps.Keys(in)) {
		if err != nil {
			break
		}
		err = c.addKeyword(out, keyword, in[keyword], depth+1)
	}
	// Flatten an "allOf" with a single schema. Older generators use that form to add a default to a reference.
	if all, _ := out["allOf"].([]any); len(all) == 1 {
		if only, ok := all[0].(map[string]any); ok {
			delete(out, "allOf")
			maps.Copy(only, out)
			out = only
		}
	}
	return out, err
}

// resolveRef returns the clean keywords of the schema that in["$ref"] points to. The result is empty, and so allows any
// value, if there is no reference, or if the reference is recursive or points to another document.
func (c *schemaCleaner) resolveRef(in map[string]any, depth int) (map[string]any, error) {
	out := make(map[string]any)
	ref, _ := in["$ref"].(string)
	if err := c.spend(len(ref)); err != nil {
		return out, err
	}
	isLocal := strings.HasPrefix(ref, "#/")
	if !isLocal || slices.Contains(c.resolving, ref) {
		return out, nil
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
	resolved, err := c.cleanSubschema(target, depth+1)
	c.resolving = c.resolving[:len(c.resolving)-1]
	if keywords, ok := resolved.(map[string]any); ok {
		out = keywords
	}
	return out, err
}

// pointerUnescaper decodes one step of a JSON Pointer.
var pointerUnescaper = strings.NewReplacer("~0", "~", "~1", "/")

// addKeyword cleans the value of one keyword and adds it to out. An unknown keyword is dropped, and a known keyword
// with an invalid value is an error.
func (c *schemaCleaner) addKeyword(out map[string]any, name string, value any, depth int) (err error) {
	list, isList := value.([]any)
	if name == "items" && isList { // a tuple, before draft 2020-12
		name = "prefixItems"
	}
	switch name {
	case "items", "additionalProperties", "propertyNames", "not":
		out[name], err = c.cleanSubschema(value, depth)
	case "anyOf", "oneOf", "allOf", "prefixItems":
		if !isList {
			return invalidKeyword(name)
		}
		schemas := make([]any, len(list))
		for i := 0; i < len(list) && err == nil; i++ {
			schemas[i], err = c.cleanSubschema(list[i], depth)
		}
		if len(schemas) > 0 {
			out[name] = schemas
		}
	case "properties":
		out[name], err = c.cleanProperties(value, depth)
	default:
		valid, known := checkKeyword(name, value)
		if !known {
			return nil
		}
		if !valid {
			return invalidKeyword(name)
		}
		text, _ := json.Marshal(value) // cannot fail, because value was decoded from JSON
		out[name] = value
		err = c.spend(len(name) + len(text))
	}
	return err
}

func (c *schemaCleaner) cleanProperties(value any, depth int) (map[string]any, error) {
	in, ok := value.(map[string]any)
	if !ok {
		return nil, invalidKeyword("properties")
	}
	out := make(map[string]any, len(in))
	for name, schema := range in {
		err := c.spend(len(name))
		if err == nil {
			out[name], err = c.cleanSubschema(schema, depth)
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
	case "title", "description", "format", "pattern", "contentEncoding", "contentMediaType", "x-python-type", schemadefs.NameKeyword:
		valid = isString(value)
	case "type":
		valid = isTypeName(value) || (len(list) > 0 && all(list, isTypeName))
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
