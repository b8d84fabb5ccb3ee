package httpapi

import "strings"

// apiDescription covers what OpenAPI has no fields for.
const apiDescription = "An HTTP header " + headerPrefix + "NAME reaches the function as the request header NAME, in lower case. " +
	"A request body may have Content-Encoding: gzip. " +
	"The query parameter each, such as each=shard=*, calls a function once per shard. The operations omit it " +
	"because it makes the result a list; a generated client uses at_each in POST " + pathRun + " instead."

// components holds the parts of the document that operations refer to, except for the schemas.
var components = object{
	"parameters": queryParameters,
	"responses": object{"Error": object{
		"description": "The call failed. The executed field reports whether the function may have run.",
		"content":     object{typeJSON: object{"schema": object{"$ref": "#/components/schemas/Error"}}},
	}},
	"securitySchemes": object{"token": object{"type": "http", "scheme": "bearer"}},
}

// queryParameters describes the options common to all calls.
var queryParameters = object{
	"timeout": object{
		"name": "timeout", "in": "query", "description": "Timeout for the call, such as 2s or 1m30s.",
		"schema": object{"type": "string"},
	},
	"node": object{
		"name": "node", "in": "query", "description": "ID or name of the node that must run the call.",
		"schema": object{"type": "string"},
	},
	"key": object{
		"name": "key", "in": "query", "description": "Calls with the same key run on the same node.",
		"schema": object{"type": "string", "minLength": 1},
	},
	"prefer": object{
		"name": "prefer", "in": "query", "description": "Preferred locs (labels), used if a provider that has them is available.",
		"schema": stringListSchema, "explode": true,
	},
	"header": object{
		"name": "header", "in": "query", "description": "Request headers for the function, each as NAME:VALUE.",
		"schema": stringListSchema, "explode": true,
	},
	"wait": object{
		"name": "wait", "in": "query", "description": "If no node provides the function, wait for one instead of failing.",
		"schema": object{"type": "boolean"},
	},
}

// parameters returns the query parameters of an operation that is offered at locs.
func parameters(locs []string) []object {
	list := []object{}
	for _, name := range []string{"timeout", "node", "wait", "key", "prefer", "header"} {
		list = append(list, object{"$ref": "#/components/parameters/" + name})
	}
	description := "Locs (labels) that the provider must have."
	if len(locs) > 0 {
		description += " Available: " + strings.Join(locs, ", ") + "."
	}
	return append(list, object{"name": "at", "in": "query", "description": description, "schema": stringListSchema, "explode": true})
}

var errorSchema = object{"type": "object", "required": []string{"error"}, "properties": object{"error": jsonErrorSchema}}

// jsonErrorSchema describes a [jsonError].
var jsonErrorSchema = object{
	"type": "object", "required": []string{"code", "name", "message", "details"},
	"properties": object{
		"code": object{"type": "integer"}, "name": object{"type": "string"}, "message": object{"type": "string"},
		"details": object{
			"type": "object", "required": []string{"executed"}, "additionalProperties": true,
			"properties": object{"executed": object{"type": "string", "enum": []string{"no", "maybe", "yes"}}},
		},
	},
}

// Generators take an object without additionalProperties to be empty, so it is always spelled out.
var (
	stringListSchema = object{"type": "array", "items": object{"type": "string"}}
	anyListSchema    = object{"type": "array", "items": object{}}
	anyObjectSchema  = object{"type": "object", "additionalProperties": true}
)

// envelopeSchema describes the result of [envelope].
var envelopeSchema = object{
	"type": "object", "required": []string{"results", "left_out", "shards"},
	"properties": object{
		"results": object{"type": "object", "additionalProperties": true, "description": "The results, keyed by command name."},
		"left_out": object{"type": "array", "description": "Failed optional calls and missing shards.", "items": object{
			"type": "object", "required": []string{"name", "error"},
			"properties": object{"name": object{"type": "string"}, "loc": object{"type": "string"}, "error": jsonErrorSchema},
		}},
		"shards": object{
			"type": "object", "description": "The shards of each at_each command, in the order of its results.",
			"additionalProperties": stringListSchema,
		},
	},
}

// commandSchema describes a command of POST /run.
var commandSchema = object{
	"type": "object", "required": []string{"name", "fun"}, "x-go-type-name": "Command",
	"properties": object{
		"name": object{"type": "string"}, "fun": object{"type": "string"},
		"args": anyListSchema, "kwargs": anyObjectSchema, "locs": stringListSchema,
		"refs":   object{"type": "object", "additionalProperties": anyListSchema},
		"prefer": stringListSchema, "key": object{"type": []string{"string", "number"}},
		"at_each": stringListSchema, "for_each": stringListSchema, "after": stringListSchema, "not_null": stringListSchema,
		"item_paths":     object{"type": "object", "additionalProperties": anyListSchema},
		"defaults":       object{"type": "object", "additionalProperties": defaultSchema},
		"require_shards": object{"type": "integer", "minimum": 1},
		"optional":       object{"type": "object", "properties": object{"after_ms": object{"type": "number"}, "fallback": object{}}},
	},
}

// defaultSchema describes the value of an omitted field.
var defaultSchema = object{
	"type": "object", "required": []string{"depth"},
	"properties": object{"value": object{}, "depth": object{"type": "integer", "minimum": 1}},
}

// runOperation describes POST /run.
var runOperation = object{"post": object{
	"operationId": runOperationID,
	"summary":     "Executes a call graph: commands whose arguments can refer to other commands' results.",
	"parameters": append(parameters(nil), object{
		"name": "envelope", "in": "query", "description": "Respond with an Envelope instead of only the results.",
		"schema": object{"type": "boolean"},
	}),
	"requestBody": object{"required": true, "content": object{typeJSON: object{"schema": object{
		"type": "object", "required": []string{"cmds"},
		"properties": object{
			"cmds": object{"type": "array", "minItems": 1, "items": commandSchema},
			"return": object{
				"type": "array", "items": object{"type": "string"},
				"description": "Commands whose results are returned although other commands use them.",
			},
			"refs": object{
				"type":        "string",
				"description": `Must be "strict" if a command has any field besides name, fun, args, kwargs, locs and refs.`,
			},
		},
	}}}},
	"responses": object{
		"200": object{
			"description": "The results, keyed by command name, or an Envelope if requested.",
			"headers": object{headerLeftOut: object{
				"description": "Present only if the answer is partial. A JSON object with the count of failed optional calls " +
					"and missing shards, and the affected commands with their shards.",
				"schema": object{"type": "string"},
			}},
			"content": object{typeJSON: object{"schema": object{
				"type":  "object",
				"anyOf": []object{anyObjectSchema, {"$ref": "#/components/schemas/Envelope"}},
			}}},
		},
		"default": object{"$ref": "#/components/responses/Error"},
	},
}}
