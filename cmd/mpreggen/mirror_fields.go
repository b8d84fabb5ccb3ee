package main

import (
	"errors"
	"fmt"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"unicode"
)

// ofFields returns a struct with a field for each field of s that is sent, in the same order. s is the structure of t.
//
// An embedded struct becomes an ordinary field, so that its fields cannot hide those of another one.
func (m *mirrorSet) ofFields(t types.Type, s *types.Struct) (types.Type, error) {
	sent := slices.DeleteFunc(fieldsOf(s), field.isLocal)
	names := mirrorNames(sent)
	keys := mirrorKeys(sent, names)
	var fields []*types.Var
	var tags []string
	for i, f := range sent {
		mirror, err := m.ofField(t, f)
		if err != nil {
			return nil, err
		}
		fields = append(fields, m.newField(names[i], mirror))
		tags = append(tags, mirrorTag(f, keys[i], mirror))
	}
	return types.NewStruct(fields, tags), nil
}

// A fieldError says which field of which struct cannot be sent.
type fieldError struct{ error }

func (m *mirrorSet) ofField(owner types.Type, f field) (types.Type, error) {
	fail := func(problem error) (types.Type, error) {
		if m.src.isThirdParty(f.Pkg()) && !errors.Is(problem, errInvalid) { // the user cannot apply the remedies for this field
			return nil, fieldError{fmt.Errorf(`%s.%s (%s): this field of a library's struct cannot be sent; use a struct of your own, `+
				`or omit your own field above it with the tag mpreg:"-"`, describe(owner), f.Name(), m.src.Fset.Position(f.Pos()))}
		}
		return nil, fieldError{fmt.Errorf(`%s.%s (%s): %w, or omit this field or one above it with the tag mpreg:"-"`,
			describe(owner), f.Name(), m.src.Fset.Position(f.Pos()), problem)}
	}
	unexported := errors.New("an unexported field cannot be sent; export it")
	if m.mayUseMethods(owner) {
		unexported = fmt.Errorf("%w, give its struct methods to marshal and unmarshal all of it", unexported)
	}
	if !f.Exported() && (!f.Embedded() || !is[*types.Struct](f.Type())) {
		return fail(unexported)
	}
	mirror, err := m.of(f.Type())
	inner, isInner := errors.AsType[fieldError](err)
	switch {
	case isInner:
		return nil, fieldError{fmt.Errorf("field %s: %w", f.Name(), inner)}
	case err != nil:
		return fail(err)
	case !f.Exported() && !m.isDeclared(mirror): // reflection can set the fields of an unexported embedded struct, but not all of it
		return fail(unexported)
	}
	return mirror, nil
}

// isDeclared reports whether t is a mirror type that the generated file declares.
func (m *mirrorSet) isDeclared(t types.Type) bool {
	named, ok := t.(*types.Named)
	return ok && named.Obj().Pkg() == m.pkg
}

// withOrigin returns s after a blank field that names the original. By that, a call graph can tell that the mirrors of two
// interfaces stand for the same struct.
func (m *mirrorSet) withOrigin(s *types.Struct, original types.Type) *types.Struct {
	fields := []*types.Var{m.newField("_", types.NewStruct(nil, nil))}
	tags := []string{fmt.Sprintf("mirrors:%q", fullName(original))}
	if m.mayFallBack(original) {
		tags[0] += ` mpreg:"fallback"`
	} else if named, ok := types.Unalias(original).(*types.Named); ok && m.src.moduleOf(named.Obj().Pkg()) == nil {
		tags[0] += ` mpreg:"standard"`
	}
	for _, f := range fieldsOf(s) {
		fields = append(fields, f.Var)
		tags = append(tags, string(f.tag))
	}
	return types.NewStruct(fields, tags)
}

// mirrorNames returns the names of the fields in the mirror. Only an unexported embedded struct needs a new one.
func mirrorNames(fields []field) (names []string) {
	for _, f := range fields {
		names = append(names, f.Name())
	}
	for i, name := range names {
		if token.IsExported(name) {
			continue
		}
		if name = capitalize(name); !token.IsExported(name) { // it begins with an underscore, or its script has no capitals
			name = "X" + name
		}
		names[i] = distinct(name, names...)
	}
	return names
}

// mirrorKeys returns a distinct key for each field. A field keeps the key of its public JSON, and otherwise gets its name.
func mirrorKeys(fields []field, names []string) []string {
	keys := make([]string, len(fields))
	for i, f := range fields {
		if key := f.tagName(); isValidKey(key) {
			keys[i] = distinct(key, keys...)
		}
	}
	for i, key := range keys {
		if key == "" {
			keys[i] = distinct(names[i], keys...)
		}
	}
	return keys
}

// isValidKey reports whether encoding/json accepts a key in a tag. It excludes "-", which needs a special form.
func isValidKey(key string) bool {
	isInvalid := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("!#$%&()*+-./:;<=>?@[]^_{|}~ ", r)
	}
	return key != "" && key != "-" && !strings.ContainsFunc(key, isInvalid)
}

// mirrorTag returns the tag of the counterpart of f.
func mirrorTag(f field, key string, mirror types.Type) string {
	options := strings.Split(f.tag.Get("json"), ",")[1:]
	omitsEmpty := slices.Contains(options, "omitempty")
	omitsZero := slices.Contains(options, "omitzero")
	_, isPointer := mirror.(*types.Pointer)
	switch {
	case isPointer && (omitsEmpty || omitsZero):
		key += ",omitempty" // "omitzero" would ask the method IsZero of its target
	case omitsZero, omitsEmpty && !hasMethod(mirror, "IsZero"):
		key += ",omitzero" // "omitempty" would turn empty into nil
	}
	if slices.Contains(options, "string") {
		key += ",string"
	}
	tags := []string{fmt.Sprintf("json:%q", key)}
	// These describe the field in schemas. The node validates the original, by its own tags.
	for _, name := range []string{"validate", "jsonschema"} {
		if value, ok := f.tag.Lookup(name); ok && hasSameKinds(f.Type(), mirror) {
			tags = append(tags, fmt.Sprintf("%s:%q", name, value))
		}
	}
	return strings.Join(tags, " ")
}

// hasSameKinds is false if the mirror of t, or of what t points to, is a box or bytes. The rules for t would not describe those.
func hasSameKinds(t, mirror types.Type) bool {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		return !canBeNil(pointer.Elem())
	}
	_, isSlice := mirror.(*types.Slice)
	return !is[*types.Struct](t) || !isSlice
}
