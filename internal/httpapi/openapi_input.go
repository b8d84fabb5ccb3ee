package httpapi

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/mpreg/mpreg/internal/registry/contract"
	"github.com/mpreg/mpreg/internal/route"
)

// uploadOperation returns the PUT operation of a function, which is like post but has the input stream in
// the body. It returns nil if the function takes no input stream.
func uploadOperation(post object, offers []description) object {
	put, content := maps.Clone(post), object{}
	var items, others []any
	required, needsOthers := true, false
	for i := range offers {
		f := &offers[i]
		param, ok := inputParamOf(f)
		if !ok || param.Position >= len(f.Params) {
			continue
		}
		if param.Bytes {
			content[typeBytes] = object{"schema": object{"type": "string", "format": "binary"}}
		}
		if !param.Reader {
			items = append(items, itemSchema(f.Params[param.Position]))
		}
		rest := contract.Description{
			Params: slices.Concat(f.Params[:param.Position], f.Params[param.Position+1:]), Variadic: f.Variadic,
		}
		others = append(others, listSchema(&rest))
		required, needsOthers = required && minArguments(&rest) > 0, needsOthers || len(rest.Params) > 0
	}
	if len(others) == 0 {
		return nil
	}
	if len(items) > 0 {
		content[typeNDJSON] = object{"schema": anyOf(items)}
	}
	put["requestBody"] = object{"description": "The input stream: raw bytes, or one item per line.", "content": content}
	if list, ok := put["parameters"].([]object); ok && needsOthers {
		put["parameters"] = append(slices.Clip(list), object{
			"name": queryArgument, "in": "query", "required": required, "explode": true, "schema": anyOf(others),
			"description": "The arguments besides the input stream, in order. Each is parsed as JSON, or else taken as a string.",
		})
	}
	return put
}

// inputParamOf returns the parameter of f that takes an input stream, if it has one.
func inputParamOf(f *description) (route.InputParam, bool) {
	if f.Worker { // its signature is not Go's
		return route.Shape{}.WithInput(route.DeclaredInput(f.Params, f.Variadic)).Input()
	}
	return route.ShapeOf(f.Signature, 0).Input()
}

// itemSchema returns the schema of the items of a list.
func itemSchema(list json.RawMessage) any {
	var schema struct {
		Items json.RawMessage `json:"items"`
	}
	if json.Unmarshal(list, &schema) != nil || schema.Items == nil {
		return object{}
	}
	return portable(schema.Items)
}
