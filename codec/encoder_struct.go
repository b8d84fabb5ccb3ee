package codec

import (
	"reflect"

	"github.com/mpreg/mpreg/internal/jsontext"
)

// fields appends a struct.
func (e encoder) fields(dst []byte, s *source, v reflect.Value, left int) (_ []byte, err error) {
	if left == 0 {
		return dst, errCyclic
	}
	if s.check != nil {
		if err := s.check(v); err != nil {
			return dst, err
		}
	}
	if s.asList {
		return e.fieldList(dst, s, v, left)
	}
	n := len(s.fields)
	if e.inCBOR {
		for _, f := range s.optional {
			if _, written := f.of(v); !written {
				n--
			}
		}
	}
	dst = e.open(dst, cborMap, '{', n)
	start := len(dst)
	for i := range s.fields {
		f := &s.fields[i]
		part, written := reflect.Value{}, true
		if f.direct {
			part = v.Field(f.index[0])
		} else if part, written = f.of(v); !written {
			continue
		}
		if len(dst) > start {
			dst = e.punctuate(dst, ',')
		}
		dst = append(dst, f.encodedKey...)
		value := len(dst)
		if dst, err = e.value(dst, f.source, part, left-1, s.keepKind); err != nil {
			return dst, atKey(err, f.key)
		}
		if f.quoted && string(dst[value:]) != "null" {
			dst = jsontext.AppendQuoted(dst[:value], string(dst[value:]))
		}
	}
	return e.punctuate(dst, '}'), nil
}

// fieldList appends a struct with the option "toarray" in CBOR.
func (e encoder) fieldList(dst []byte, s *source, v reflect.Value, left int) (_ []byte, err error) {
	dst = appendHead(dst, cborArray, uint64(len(s.fields)))
	for i := range s.fields {
		f := &s.fields[i]
		if part, ok := fieldAt(v, f.index); !ok {
			dst = e.null(dst)
		} else if dst, err = e.value(dst, f.source, part, left-1, false); err != nil {
			return dst, atKey(err, f.key)
		}
	}
	return dst, nil
}

// of returns the field of the struct v, and reports whether it is written.
func (f *sourceField) of(v reflect.Value) (part reflect.Value, written bool) {
	part, ok := fieldAt(v, f.index)
	switch {
	case !ok:
		return part, false
	case f.wrapper != nil:
		if part = part.Elem(); !part.IsValid() || part.Type() != f.wrapper || part.IsNil() {
			return part, false
		}
		return part.Elem().Field(0), true
	case f.omitEmpty && f.isEmpty(part):
		return part, false
	}
	return part, f.isZero == nil || !f.isZero(part)
}

// fieldAt returns a field of struct v, or false if an embedded pointer on its path is nil.
func fieldAt(v reflect.Value, index []int) (reflect.Value, bool) {
	v = v.Field(index[0])
	for _, i := range index[1:] {
		if v.Kind() == reflect.Pointer {
			if v.IsNil() {
				return v, false
			}
			v = v.Elem()
		}
		v = v.Field(i)
	}
	return v, true
}

// isEmpty implements the "omitempty" rule.
func (f *sourceField) isEmpty(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Array, reflect.Map, reflect.Slice, reflect.String:
		return v.Len() == 0
	case reflect.Struct:
		if !f.omitEmptyText {
			return false
		}
		text, err := marshalText(v)
		return err == nil && text == ""
	}
	return v.IsZero()
}

type zeroer interface{ IsZero() bool }

// zeroTest returns the "omitzero" rule for type t.
func zeroTest(t reflect.Type) func(reflect.Value) bool {
	switch zeroerType := reflect.TypeFor[zeroer](); {
	case t.Implements(zeroerType):
		return func(v reflect.Value) bool {
			if v.Kind() == reflect.Interface {
				v = v.Elem()
			}
			if !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
				return true
			}
			if v.Kind() == reflect.Struct && v.CanAddr() {
				v = v.Addr() // saves a copy
			}
			z, _ := reflect.TypeAssert[zeroer](v)
			return z.IsZero()
		}
	case reflect.PointerTo(t).Implements(zeroerType):
		return func(v reflect.Value) bool { return receiver[zeroer](v).IsZero() }
	}
	return reflect.Value.IsZero
}
