package contract

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/mpreg/mpreg/internal/schemadefs"
)

// SharedHeader is the request header that lets mpreg.describe send each schema once. A repeat is then
// a number: the position of the schema among those that are spelled out, from 0, in the order params,
// keywords, result. No schema is a number, so [Resolve] also reads the plain result of an earlier
// release, which ignores the header but would reject an argument.
const (
	SharedHeader = "mpreg-schemas"
	SharedValue  = "shared"
)

// ErrorsHeader, with [SharedValue] and beside [SharedHeader], asks for [Extension.Errors].
const ErrorsHeader = "mpreg-errors"

// Schemas returns pointers to the schemas of a description, in the order that numbers them.
func Schemas(params []json.RawMessage, keywords, result *json.RawMessage) []*json.RawMessage {
	list := make([]*json.RawMessage, 0, len(params)+2)
	for i := range params {
		list = append(list, &params[i])
	}
	return append(list, keywords, result)
}

// Schemas returns pointers to the schemas of d.
func (d *Description) Schemas() []*json.RawMessage { return Schemas(d.Params, &d.Keywords, &d.Result) }

// AddTo makes table rewrite the schemas of d.
func (d *Description) AddTo(table *schemadefs.Table) {
	d.Params = slices.Clone(d.Params)
	for _, schema := range d.Schemas() {
		table.Add(schema, schema != &d.Result)
	}
}

// ErrorList returns a pointer to e.Errors, for the descriptions that embed e.
func (e *Extension) ErrorList() *json.RawMessage { return &e.Errors }

// A shareable is a pointer to a description.
type shareable[D any] interface {
	*D
	Schemas() []*json.RawMessage
	ErrorList() *json.RawMessage
}

// numbered returns the schemas in list in the order of their numbers. The lists of errors come last, so that a reader may
// ignore them.
func numbered[D any, P shareable[D]](list []D) []*json.RawMessage {
	var schemas, errs []*json.RawMessage
	for i := range list {
		schemas, errs = append(schemas, P(&list[i]).Schemas()...), append(errs, P(&list[i]).ErrorList())
	}
	return slices.DeleteFunc(append(schemas, errs...), func(schema *json.RawMessage) bool { return !isSchema(*schema) })
}

// Share replaces each repeated schema in list with its number.
func Share[D any, P shareable[D]](list []D) {
	var set schemaSet
	var numbers []json.RawMessage
	for _, schema := range numbered[D, P](list) {
		if id := set.id(*schema); id < len(numbers) {
			*schema = numbers[id]
		} else {
			numbers = append(numbers, strconv.AppendInt(nil, int64(id), 10))
		}
	}
}

// Resolve undoes [Share]. Repeats share their memory. A number that refers to nothing remains, as an invalid schema.
func Resolve[D any, P shareable[D]](list []D) {
	var spelled []json.RawMessage
	for _, schema := range numbered[D, P](list) {
		if text := *schema; text[0] < '0' || text[0] > '9' {
			spelled = append(spelled, text)
		} else if n, err := strconv.Atoi(string(text)); err == nil && n < len(spelled) {
			*schema = spelled[n]
		}
	}
}
