package gofunc

import (
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/marshaler"
	"github.com/mpreg/mpreg/internal/wire"
)

// fallBackToJSON encodes x as JSON if another codec failed with err because it would round a
// number, such as a price, or drop a field. That works because each value names its codec. Otherwise it
// returns err.
func fallBackToJSON(x any, err error) (codec.Value, error) {
	if !errors.Is(err, codec.ErrInexact) && !errors.Is(err, marshaler.ErrNeedsJSON) {
		return codec.Value{}, err
	}
	v, jsonErr := codec.Encode(codec.JSON{}, x)
	if jsonErr != nil || needsCBOR(x) {
		return codec.Value{}, err
	}
	return v, nil
}

// preserveNumbers re-encodes x as JSON if its encoding v has turned a json.Number into a string.
// CBOR does that in fields and lists, because the first release decodes nothing else there.
func preserveNumbers(v codec.Value, x any) codec.Value {
	if x == nil || !wire.IsCBORBased(v.Codec()) || !hasNumbers(reflect.TypeOf(x)) {
		return v
	}
	if in, err := codec.Encode(codec.JSON{}, x); err == nil {
		return in
	}
	return v // x contains NaN, for example
}

// numberTypes caches hasNumbers: reflect.Type → bool.
var numberTypes sync.Map

// hasNumbers reports whether t contains a json.Number, and nothing that JSON would turn into a
// string.
func hasNumbers(t reflect.Type) bool {
	if known, ok := numberTypes.Load(t); ok {
		return known == true
	}
	s := numberSearch{seen: make(map[reflect.Type]bool)}
	if t != numberType { // a top-level Number is a number in CBOR too
		s.search(t)
	}
	numberTypes.Store(t, s.found && !s.needsCBOR)
	return s.found && !s.needsCBOR
}

type numberSearch struct {
	seen             map[reflect.Type]bool
	found, needsCBOR bool
}

func (s *numberSearch) search(t reflect.Type) {
	if s.seen[t] {
		return
	}
	s.seen[t] = true
	switch {
	case t == numberType:
		s.found = true
	case t == reflect.TypeFor[time.Time](), t.Kind() == reflect.Interface, t == valueType, codec.HasOwnForm(t):
		s.needsCBOR = true
	case marshalsItself(t, toEncode):
	case t.Kind() == reflect.Slice || t.Kind() == reflect.Array:
		s.needsCBOR = s.needsCBOR || t.Elem().Kind() == reflect.Uint8
		s.search(t.Elem())
	case t.Kind() == reflect.Pointer:
		s.search(t.Elem())
	case t.Kind() == reflect.Map:
		s.needsCBOR = s.needsCBOR || t.Key().Kind() != reflect.String
		s.search(t.Elem())
	case t.Kind() == reflect.Struct:
		for _, f := range codec.Fields(t) {
			s.search(f.Type)
		}
	}
}

var numberType = reflect.TypeFor[json.Number]()

// needsCBOR reports whether JSON would turn part of the untyped value x into a string. Typed values
// decode correctly from either codec.
func needsCBOR(x any) bool {
	switch x := x.(type) {
	case []byte, time.Time, map[any]any:
		return true
	case []any:
		return slices.ContainsFunc(x, needsCBOR)
	case map[string]any:
		for _, part := range x {
			if needsCBOR(part) {
				return true
			}
		}
	}
	return false
}
