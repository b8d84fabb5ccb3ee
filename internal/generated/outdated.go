package generated

import (
	"reflect"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/marshaler"
	"github.com/mpreg/mpreg/internal/structfield"
)

// mayConfuseOutdated reports whether a caller with the previous release's -exact code, which had its own form of every value,
// could get a wrong value or send one. Nothing in its graphs and streams shows that form, so a provider must judge by the types.
func (m *Method) mayConfuseOutdated(types []reflect.Type) bool {
	if m.Changes || m.Type.IsVariadic() || len(m.Results) > 1 {
		return true
	}
	// Such a caller takes any result for an object around the real one.
	if result := indirect(m.Type.Out(0)); m.Type.NumOut() > 1 && len(m.Results) == 1 {
		isWrapperKey := func(f structfield.Field) bool {
			key := strings.TrimRight(strings.ToLower(f.Key), "0123456789")
			return key == "result" || key == "arg" || key == "changed"
		}
		isOpen := result.Kind() == reflect.Map || result.Kind() == reflect.Interface
		if isOpen || result.Kind() == reflect.Struct && slices.ContainsFunc(m.Form.Fields(result), isWrapperKey) {
			return true
		}
	}
	return slices.ContainsFunc(m.Form.Types(types...), func(t reflect.Type) bool {
		switch {
		case m.Form.UsesMethods(t):
			return t.Kind() != reflect.Array && !protohook.IsMessage(t) && (t.Kind() != reflect.Struct || !isOpaque(t))
		case t.Kind() != reflect.Pointer && marshaler.Of(t).DecodeCBOR != marshaler.None: // only the public JSON uses that method
			return true
		case t.Kind() == reflect.Pointer:
			return slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface}, t.Elem().Kind())
		case t.Kind() == reflect.Struct:
			return slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool {
				mayBeEmpty := f.Type.Kind() == reflect.Slice || f.Type.Kind() == reflect.Map
				return f.Anonymous && !IsLocal(f) || f.Tag.Get("cbor") != "" || mayBeEmpty && strings.Contains(f.Tag.Get("json"), ",omitempty")
			})
		}
		return false
	})
}
