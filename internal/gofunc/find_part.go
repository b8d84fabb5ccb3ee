package gofunc

import "reflect"

// maxVisitedParts limits the values that FindPart visits, because an argument may be large or cyclic.
const maxVisitedParts = 10_000

// FindPart calls describe for x and for the non-zero parts of it that codecs encode, and returns the first description
// that is not empty. It may miss a part of a large value.
func FindPart(x any, describe func(part any) string) string {
	search := partSearch{describe: describe, left: maxVisitedParts}
	return search.in(reflect.ValueOf(x))
}

type partSearch struct {
	describe func(any) string
	left     int // values that may still be visited
}

func (s *partSearch) in(v reflect.Value) (what string) {
	s.left--
	if s.left < 0 || !v.IsValid() || !v.CanInterface() || v.IsZero() {
		return ""
	}
	what = s.describe(v.Interface())
	if what != "" {
		return what
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return s.in(v.Elem())
	case reflect.Slice, reflect.Array, reflect.Map:
		for _, element := range v.Seq2() {
			what = s.in(element)
			if what != "" || s.left < 0 {
				return what
			}
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if what == "" && field.Tag.Get("json") != "-" {
				what = s.in(value)
			}
		}
	}
	return what
}
