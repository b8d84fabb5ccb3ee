package marshaler

import (
	"encoding"
	"encoding/json"
	"reflect"
)

// Since Go 1.27, and with GOEXPERIMENT=jsonv2 before that, encoding/json is based on encoding/json/v2 and calls
// three more methods. This module cannot import their interfaces while it supports Go 1.26, so it finds them by name.
//
// The argument of MethodByName must be a constant. Otherwise the linker keeps every unused method of the program.

// jsontextPath is the path of a package that exists only in such builds.
const jsontextPath = "encoding/json/jsontext"

func hasMarshalJSONTo(t reflect.Type) bool {
	method, ok := t.MethodByName("MarshalJSONTo")
	return ok && takesJSONText(method)
}

func hasUnmarshalJSONFrom(t reflect.Type) bool {
	method, ok := t.MethodByName("UnmarshalJSONFrom")
	return ok && takesJSONText(method)
}

// takesJSONText reports whether a method's parameter is a pointer to a type of the standard jsontext package.
// Other JSON libraries use the same method names with their own types.
func takesJSONText(method reflect.Method) bool {
	if method.Type.NumIn() != 2 { // the receiver is the first
		return false
	}
	param := method.Type.In(1)
	return param.Kind() == reflect.Pointer && param.Elem().PkgPath() == jsontextPath
}

func hasAppendText(t reflect.Type) bool {
	isBasedOnV2 := reflect.TypeFor[json.RawMessage]().PkgPath() == jsontextPath
	return isBasedOnV2 && has[encoding.TextAppender](t)
}
