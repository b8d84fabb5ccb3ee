package main

import (
	"cmp"
	"go/types"
	"reflect"
	"slices"
	"strings"
)

// A field is a field of a struct, with its tag.
type field struct {
	*types.Var
	tag reflect.StructTag
}

func fieldsOf(s *types.Struct) (fields []field) {
	for i := range s.NumFields() {
		fields = append(fields, field{s.Field(i), reflect.StructTag(s.Tag(i))})
	}
	return fields
}

// isLocal reports whether the field stays in its process, with -exact. Package internal/mirror applies the same rule at run time.
func (f field) isLocal() bool {
	s, isStruct := f.Type().Underlying().(*types.Struct)
	isEmpty := isStruct && s.NumFields() == 0
	return isEmpty || isMutex(f.Type()) || f.Name() == "_" || f.tag.Get("mpreg") == "-"
}

// isMutex reports whether t is a mutex, or points to one.
func isMutex(t types.Type) bool {
	if pointer, ok := types.Unalias(t).(*types.Pointer); ok {
		t = pointer.Elem()
	}
	return isNamed(t, "sync", "Mutex") || isNamed(t, "sync", "RWMutex")
}

// contains reports whether t or a part of it is as wanted, at any depth. follows selects the fields that count.
func contains(t types.Type, wanted func(types.Type) bool, follows func(owner types.Type, f field) bool) bool {
	seen := make(map[types.Type]bool)
	var search func(t types.Type) bool
	search = func(t types.Type) bool {
		if seen[t] {
			return false
		}
		seen[t] = true
		switch u := t.Underlying().(type) {
		case interface{ Elem() types.Type }:
			return wanted(t) || search(u.Elem())
		case *types.Struct:
			return wanted(t) || slices.ContainsFunc(fieldsOf(u), func(f field) bool { return follows(t, f) && search(f.Type()) })
		}
		return wanted(t)
	}
	return search(t)
}

// holdsData reports whether a user could expect the field to arrive.
func (f field) holdsData() bool {
	switch f.Type().Underlying().(type) {
	case *types.Signature, *types.Chan:
		return false
	}
	return !f.isLocal() && !strings.HasPrefix(strings.TrimPrefix(fullName(f.Type()), "*"), "sync.")
}

// isHiddenFromJSON reports whether only its tag keeps the field out of the public JSON of its struct.
func (f field) isHiddenFromJSON() bool {
	return f.tag.Get("json") == "-" && (f.Exported() || f.Embedded()) && f.holdsData()
}

// tagName returns the key that the field's json tag gives it, or "".
func (f field) tagName() string {
	name, _, _ := strings.Cut(f.tag.Get("json"), ",")
	return name
}

// encodedFields returns the fields that encoding/json sends, with those of embedded structs in their place. s may be nil.
// outer holds the structs that embed s.
func encodedFields(s *types.Struct, outer ...*types.Struct) (fields []field) {
	if s == nil || slices.Contains(outer, s) {
		return nil
	}
	for _, f := range fieldsOf(s) {
		embedsStruct := f.Embedded() && structOf(f.Type()) != nil
		switch {
		case f.tag.Get("json") == "-":
		case embedsStruct && f.tagName() == "":
			fields = append(fields, encodedFields(structOf(f.Type()), append(outer, s)...)...)
		case embedsStruct || f.Exported():
			fields = append(fields, f)
		}
	}
	return fields
}

// fieldKeys returns the keys of a struct's encoded fields, or nil if t is no struct.
func fieldKeys(t types.Type) (keys []string) {
	for _, f := range encodedFields(structOf(t)) {
		keys = append(keys, cmp.Or(f.tagName(), f.Name()))
		for option := range strings.SplitSeq(f.tag.Get("protobuf"), ",") {
			if camelCase, ok := strings.CutPrefix(option, "json="); ok { // a message's field has two keys
				keys = append(keys, camelCase)
			}
		}
	}
	return keys
}

// structOf returns the struct that t is or points to, or nil.
func structOf(t types.Type) *types.Struct {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		t = pointer.Elem()
	}
	s, _ := t.Underlying().(*types.Struct)
	return s
}
