package contract

import (
	"encoding/json"
	"strconv"
)

// SharedHeader is the request header that lets mpreg.describe send each schema once. A repeat is then
// a number: the position of the schema among those that are spelled out, from 0, in the order params,
// keywords, result. No schema is a number, so [Resolve] also reads the plain result of an earlier
// release, which ignores the header but would reject an argument.
const (
	SharedHeader = "mpreg-schemas"
	SharedValue  = "shared"
)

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

// Share replaces each repeated schema in list with its number.
func Share[D any](list []D, schemas func(*D) []*json.RawMessage) {
	var set schemaSet
	var numbers []json.RawMessage
	for i := range list {
		for _, schema := range schemas(&list[i]) {
			if !isSchema(*schema) {
				continue
			}
			if id := set.id(*schema); id < len(numbers) {
				*schema = numbers[id]
			} else {
				numbers = append(numbers, strconv.AppendInt(nil, int64(id), 10))
			}
		}
	}
}

// Resolve undoes [Share]. Repeats share their memory. A number that refers to nothing remains, as an invalid schema.
func Resolve[D any](list []D, schemas func(*D) []*json.RawMessage) {
	var spelled []json.RawMessage
	for i := range list {
		for _, schema := range schemas(&list[i]) {
			switch text := *schema; {
			case !isSchema(text):
			case text[0] < '0' || text[0] > '9':
				spelled = append(spelled, text)
			default:
				if n, err := strconv.Atoi(string(text)); err == nil && n < len(spelled) {
					*schema = spelled[n]
				}
			}
		}
	}
}
