package apperr

import (
	"reflect"

	"github.com/mpreg/mpreg/codec"
)

// exactData is the data of an error together with its original JSON.
//
// Details travel as untyped values, which round long decimals, drop trailing zeros and sort keys. If that would change
// a field, such as an amount of money, the JSON travels too, as a string.
type exactData struct {
	tree any
	text string
}

// dataOf returns the data for the error value that p points to: a tree, an exactData, or nil if it cannot be sent.
func dataOf(p reflect.Value) (data any) {
	data = jsonTree(p.Interface())
	text, err := codec.JSON{}.Append(nil, p.Interface())
	if data == nil || err != nil || 2*len(text) > maxDataBytes {
		return data
	}
	defer ignorePanic()
	exact := exactData{data, string(text)}
	fromTree := reflect.New(p.Type().Elem())
	fromText := reflect.New(p.Type().Elem())
	if !decodeData(exact, fromText) {
		return data
	}
	if decodeData(data, fromTree) && reflect.DeepEqual(fromTree.Interface(), fromText.Interface()) {
		return data
	}
	return exact
}

// dataIn returns the data in an error's details, or in an element of "wraps". It ignores JSON that does not
// match the tree, because an application may have changed only the tree.
func dataIn(object map[string]any) any {
	tree := object[detailData]
	text, ok := object[detailDataJSON].(string)
	if !ok || tree == nil {
		return tree
	}
	parsed, err := codec.Raw(codec.JSON{}, []byte(text)).Any()
	if err != nil || !reflect.DeepEqual(parsed, tree) {
		return tree
	}
	return exactData{tree, text}
}
