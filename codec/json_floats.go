package codec

import (
	"reflect"
	"slices"
	"sync"
)

// floatHolders caches mayHoldFloats: reflect.Type → bool.
var floatHolders sync.Map

// mayHoldFloats reports whether t is made only of slices, arrays, maps and pointers,
// down to floats or interfaces. Examples are [][]float64, map[string][]any, and a
// named type for map[string]any. With encoding/json the floats in such types would
// not keep their kind.
func mayHoldFloats(t reflect.Type) bool {
	cached, ok := floatHolders.Load(t)
	if !ok {
		cached = searchFloats(t, nil)
		floatHolders.Store(t, cached)
	}
	return cached.(bool) //nolint:forcetypeassert // the map holds nothing else
}

// searchFloats is mayHoldFloats without the cache. outer are the types that t was found in.
func searchFloats(t reflect.Type, outer []reflect.Type) bool {
	if slices.Contains(outer, t) { // t contains only itself
		return false
	}
	if jsonEncoded.isOpaque(t) {
		return false
	}
	outer = append(outer, t)
	switch t.Kind() {
	case reflect.Float32, reflect.Float64, reflect.Interface:
		return true
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return searchFloats(t.Elem(), outer)
	case reflect.Map:
		return t.Key().Kind() == reflect.String && searchFloats(t.Elem(), outer)
	}
	return false
}

// appendJSONFloats appends v, whose type mayHoldFloats accepts.
func appendJSONFloats(dst []byte, v reflect.Value, left int) ([]byte, error) {
	switch v.Kind() {
	case reflect.Float32, reflect.Float64:
		return appendFloat(dst, v.Float(), v.Type().Bits())
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return append(dst, "null"...), nil
		}
		if left == 0 {
			return dst, errCyclic // an interface may hold a pointer to itself
		}
		if v.Kind() == reflect.Interface {
			return appendJSON(dst, v.Elem().Interface(), left)
		}
		return appendJSONFloats(dst, v.Elem(), left-1)
	case reflect.Map:
		return appendJSONFloatMap(dst, v, left)
	}
	if v.Kind() == reflect.Slice && v.IsNil() {
		return append(dst, "null"...), nil
	}
	if left == 0 {
		return dst, errCyclic
	}
	dst = append(dst, '[')
	for i := range v.Len() {
		if i > 0 {
			dst = append(dst, ',')
		}
		var err error
		if dst, err = appendJSONFloats(dst, v.Index(i), left-1); err != nil {
			return dst, atIndex(err, i)
		}
	}
	return append(dst, ']'), nil
}

func appendJSONFloatMap(dst []byte, v reflect.Value, left int) ([]byte, error) {
	if v.IsNil() {
		return append(dst, "null"...), nil
	}
	m := make(map[string]reflect.Value, v.Len())
	for entries := v.MapRange(); entries.Next(); {
		m[entries.Key().String()] = entries.Value()
	}
	return appendJSONObject(dst, m, left, appendJSONFloats)
}
