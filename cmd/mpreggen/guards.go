package main

import (
	"go/types"
	"slices"
)

// A guard is what the template needs to know to make the compiler reject a mirror whose original has changed. Registration
// compares the two as well, and so finds what a guard cannot express.
type guard struct {
	Type      string // as the file spells the original
	Structure string // its underlying type; "" if the file cannot spell that

	// These stand in for Structure if no conversion can check a struct, as with one of another package that has a mutex.
	Fields         map[string]string // the types of the fields that are sent, by name
	Layout, Unsafe string            // a struct of the same size, and the package unsafe; "" if the file cannot spell one
}

// addGuard adds a guard for a type whose structure the file has copied.
func (s *service) addGuard(t *types.Named) {
	var definition types.Object = t.Obj()
	dst, structure := s.mirrors.dst, t.Underlying()
	fields, isStruct := structure.(*types.Struct)
	if isStruct && fields.NumFields() > 0 {
		definition, structure = fields.Field(0), withoutTags(fields) // t may be defined as a struct of another package
	}
	if !s.isPortable(definition) || !dst.canSpell(t) || !isStruct && !dst.canSpell(structure) {
		return
	}
	g := &guard{Type: s.Imports.spell(t), Fields: make(map[string]string)}
	// The length of an array that stays behind, such as padding, may depend on the architecture.
	isFixed := !isStruct || !slices.ContainsFunc(fieldsOf(fields), func(f field) bool { return f.isLocal() && hasUnnamedArray(f.Type()) })
	if s.Guards = append(s.Guards, g); isFixed && dst.canSpell(structure) {
		g.Structure = s.Imports.spell(structure)
		return
	}
	for _, f := range fieldsOf(fields) {
		if f.Exported() && !f.isLocal() && dst.canSpell(f.Type()) {
			g.Fields[f.Name()] = s.Imports.spell(f.Type())
		}
	}
	if isFixed && dst.canSpell(partsOf(fields)...) {
		g.Layout, g.Unsafe = s.Imports.spell(structure), s.Imports.add("unsafe", "unsafe")
	}
}

func hasUnnamedArray(t types.Type) bool {
	_, isArray := t.(*types.Array)
	return isArray || slices.ContainsFunc(partsOf(t), hasUnnamedArray)
}

// isPortable reports whether a declaration is the same wherever the generated file is built. One of the standard library depends
// on the version of Go, which the author of that file does not choose.
func (s *service) isPortable(declared types.Object) bool {
	src := s.mirrors.src
	return src.moduleOf(declared.Pkg()) != nil && slices.Contains([]string{"", s.Constraint}, src.fileConstraint(declared))
}

// withoutTags returns s without the tags that "go vet" could object to, including those within its embedded structs.
func withoutTags(s *types.Struct) *types.Struct {
	tags := make([]string, s.NumFields())
	for i := range tags {
		if s.Field(i).Embedded() {
			tags[i] = `json:"-" xml:"-"`
		}
	}
	return types.NewStruct(slices.Collect(s.Fields()), tags)
}

// canSpell reports whether code in d that spells the types denotes the same ones. That is stricter than [destination.checkVisible].
func (d *destination) canSpell(list ...types.Type) bool {
	return !slices.ContainsFunc(list, func(t types.Type) bool {
		s, isStruct := t.(*types.Struct)
		hasForeignField := isStruct && slices.ContainsFunc(fieldsOf(s), func(f field) bool { return !f.Exported() && !d.canName(f) })
		iface, isInterface := t.(*types.Interface)
		differs := t == types.Typ[types.Invalid] || hasForeignField || isInterface && !iface.Empty()
		return differs || d.checkVisible(t) != nil || !d.canSpell(partsOf(t)...)
	})
}
