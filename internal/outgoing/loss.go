package outgoing

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/internal/marshaler"
	"github.com/mpreg/mpreg/internal/traits"
	"github.com/mpreg/mpreg/internal/wire"
)

// mayBeLost are the traits of the types that need checkLoss.
const mayBeLost = traits.Fieldless | traits.Interface

// checkLoss returns an error if x, encoded as v, contains a struct that holds data but has no
// encodable field, and so would arrive empty.
func checkLoss(v codec.Value, x part) error {
	if !mayHaveEmptyObject(v) {
		return nil
	}
	inCBOR := wire.IsCBORBased(v.Codec())
	var visited reflect.Type
	path, found := x.find(mayBeLost, func(p part) step {
		visited = p.value.Type()
		switch {
		case p.traits.Own.Has(traits.Error), inCBOR && p.traits.Own.Has(traits.CBORForm) && marshaler.Of(visited).EncodeCBOR == marshaler.CBOR:
			return skip
		case !p.traits.Own.Has(traits.Fieldless):
			return descend
		case p.inField:
			return stopIf(hasContent(p.value))
		}
		return stopIf(!p.value.IsZero())
	})
	if found {
		return lossError(visited, path)
	}
	return nil
}

// mayHaveEmptyObject is a cheap filter that spares most values the search. It is false for a custom
// codec, which may well encode unexported fields.
func mayHaveEmptyObject(v codec.Value) bool {
	const emptyMap = cborhead.Map
	if wire.IsCBORBased(v.Codec()) {
		return bytes.IndexByte(v.Bytes(), emptyMap) >= 0
	}
	return matchesText(v, func(text []byte) bool { return bytes.Contains(text, []byte("{}")) })
}

// lossError reports that the struct of type t at path would arrive empty.
func lossError(t reflect.Type, path string) error {
	what := fmt.Sprintf("type %s", t)
	hint := "export its fields or implement MarshalJSON"
	if path != "" {
		what = fmt.Sprintf("value at %s (%s)", strings.TrimPrefix(path, "."), t)
		hint = `export its fields, implement MarshalJSON, or omit it with the tag json:"-"`
	}
	if marshaler.Of(t).MarshalsBinary {
		hint = "send the result of its MarshalBinary method instead"
	}
	return fmt.Errorf("%s has no encodable fields and would arrive empty; %s", what, hint)
}

// hasContent reports whether v, a struct without encodable fields, holds data. Locks and
// process-local helpers such as loggers often sit next to data fields, and do not count.
func hasContent(v reflect.Value) bool {
	t := v.Type()
	switch {
	case t == reflect.TypeFor[sync.Map]():
		return !v.IsZero()
	case t.PkgPath() == "sync" || isProcessLocal(t):
		return false
	case t == reflect.TypeFor[time.Location]() && v.CanAddr():
		zone, _ := reflect.TypeAssert[*time.Location](v.Addr())
		return !v.IsZero() && zone.String() != time.UTC.String() // an empty Location is UTC
	}
	for i := range v.NumField() {
		if t.Field(i).Tag.Get("json") == "-" {
			continue
		}
		switch f := v.Field(i); f.Kind() {
		case reflect.Struct:
			if hasContent(f) {
				return true
			}
		case reflect.Slice, reflect.Map:
			if f.Len() > 0 {
				return true
			}
		default:
			if !f.IsZero() {
				return true
			}
		}
	}
	return false
}

// isProcessLocal reports whether the struct t holds a function, a channel or a non-empty interface.
func isProcessLocal(t reflect.Type) bool {
	for f := range t.Fields() {
		switch f.Type.Kind() {
		case reflect.Func, reflect.Chan:
			return true
		case reflect.Interface:
			if f.Type.NumMethod() > 0 {
				return true
			}
		}
	}
	return false
}
