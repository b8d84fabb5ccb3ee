package httpapi

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/registry/contract"
	"github.com/mpreg/mpreg/internal/schemadefs"
)

const schemasPrefix = "#/components/schemas/"

// nameTypes makes the offers of functions refer to their structs, and returns the schemas of the document's components.
func nameTypes(functions []*lookup) object {
	table := schemadefs.Table{Omit: gofunc.ContractKeywords}
	var errorLists []json.RawMessage
	// Generators declare types for their clients and for each operation.
	reserved := []string{"Error", "Envelope", "Command", "RegisteredError", "Client", "ClientOption", "RunResponse", "RunParams"}
	for _, f := range functions {
		reserved = append(reserved, f.name+"Response", f.name+"Params")
		for i := range f.offers {
			errorLists = append(errorLists, f.offers[i].Errors)
		}
		f.locs, f.offers = allLocs(f.offers), distinctTypes(f.offers)
		for i := range f.offers {
			f.offers[i].AddTo(&table)
		}
	}
	if slices.ContainsFunc(functions, func(f *lookup) bool { return len(f.offers) == 0 }) {
		errorLists = nil // an authorizer has hidden a function, to which any of the errors may belong
	}
	errs := contract.ErrorsOf(errorLists)
	for i := range errs {
		table.Add(&errs[i].Data, false)
	}
	defs := table.Finish(reserved...)
	for _, f := range functions {
		for i := range f.offers {
			f.offers[i].fields = defs[strings.TrimPrefix(paramOf(f.offers[i].Keywords).Ref, schemadefs.Prefix)]
		}
	}
	schemas := object{"Error": errorSchema, "Envelope": envelopeSchema}
	for name, def := range defs {
		schemas[name] = structSchema(def)
	}
	if len(errs) > 0 {
		schemas["RegisteredError"] = registeredErrorSchema(errs)
	}
	return schemas
}

// structSchema returns the schema of an entry of a [schemadefs.Table].
func structSchema(def json.RawMessage) map[string]any {
	s := map[string]any{"type": "object"}
	_ = decodeSchema(def, &s) // the table has encoded it
	portableTree(s)
	return s
}

// registeredErrorSchema describes the values of [jsonError] that stand for errs.
func registeredErrorSchema(errs []contract.Error) object {
	var alternatives []any
	for _, e := range errs {
		details := object{"error_name": object{"type": "string", "const": e.Name}, "error_package": object{"type": "string", "const": e.Package}}
		if e.Data != nil {
			details["data"] = portable(e.Data)
		}
		alternatives = append(alternatives, object{
			"type": "object", "required": []string{"code", "details"},
			"properties": object{
				"code":    object{"type": "integer", "const": e.Code},
				"details": object{"type": "object", "required": []string{"error_name"}, "properties": details},
			},
		})
	}
	return object{"description": "The error of an Error, if a provider's program has registered it.", "anyOf": alternatives}
}
