package plan

import (
	"cmp"
	"math"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// Part is a result, or part of one, to substitute into an argument.
type Part struct {
	Value codec.Value
	OK    bool // false if the path does not exist in the result
}

// Err returns why the result that p is taken from cannot be searched, such as a codec or a protobuf type that this
// node lacks. It is nil if the result is readable, even if the path does not exist.
func (p Part) Err() (err error) {
	mayLackType := !p.OK && cborext.IsBinary(p.Value.Codec())
	if mayLackType || !walkable(p.Value) && wire.LeaseOf(p.Value) == nil {
		_, err = p.Value.In(codec.CBOR{})
	}
	return err
}

func (p Part) leased() bool { return p.OK && wire.LeaseOf(p.Value) != nil }

// Resolve returns the arguments of step i with results substituted. It calls result only
// for the step's inputs, possibly more than once each. The command is not modified:
// arguments without bindings are returned as is, and a fully replaced argument shares the
// result's bytes. A result embedded in an argument is converted to that argument's codec.
//
// An argument that depends on a [wire.Lease] is returned unchanged, and all its bindings
// become splices for [Splice] to apply on the executing node.
//
// If a referenced path does not exist, names mode keeps the string as a literal and
// explicit mode returns a *[rpcerr.Error] with code 1006. A failed conversion has that code
// in both modes. Arguments that would exceed the limit of [Plan.SetMaxValue] fail with code 1011 before they are
// allocated.
//
// name is the call's name in errors. overrides is nil or has one entry per binding. An entry
// that is not nil replaces the binding's input.
func (p *Plan) Resolve(i int, name string, result func(int) codec.Value, overrides []*Override) (
	args []codec.Value, kwargs map[string]codec.Value, splices []wire.Splice, err error,
) {
	cmd := &p.cmds[i]
	if len(p.Steps[i].Bindings) == 0 {
		return cmd.Args, cmd.Kwargs, nil, nil
	}
	s := splicer{
		command: name, overrides: overrides, sources: p, optional: p.mode == Names, keepCBOR: p.keepCBOR,
		max: p.maxValue, remaining: cmp.Or(p.maxValue, math.MaxInt),
	}
	var few [4]Part
	parts, err := p.parts(&s, i, result, few[:0])
	if err != nil {
		return nil, nil, nil, err
	}
	return s.fill(cmd.Args, cmd.Kwargs, p.Steps[i].Bindings, parts)
}

// source implements sources.
func (p *Plan) source(from int) string { return p.cmds[from].Name }

// parts returns the value for each binding of step i, in buf if they fit.
func (p *Plan) parts(s *splicer, i int, result func(int) codec.Value, buf []Part) ([]Part, error) {
	bindings := p.Steps[i].Bindings
	parts := slices.Grow(buf, len(bindings))[:len(bindings)]
	var nested []int // bindings with a path
	for n := range bindings {
		switch {
		case n < len(s.overrides) && s.overrides[n] != nil:
			parts[n], s.leases = s.overrides[n].Part, true
		case len(bindings[n].Path) == 0:
			parts[n] = Part{result(bindings[n].From), true}
			s.leases = s.leases || parts[n].leased()
		default:
			nested = append(nested, n)
		}
	}
	slices.SortStableFunc(nested, func(a, b int) int { return cmp.Compare(bindings[a].From, bindings[b].From) })
	for len(nested) > 0 {
		from := bindings[nested[0]].From
		n := 1
		for n < len(nested) && bindings[nested[n]].From == from {
			n++
		}
		s.extract(result(from), bindings, nested[:n], parts)
		nested = nested[n:]
	}
	for n := range parts {
		if !parts[n].OK && parts[n].Err() != nil {
			return nil, s.unreadableError(s.overridden(bindings, n), parts[n])
		}
	}
	if s.optional {
		return parts, nil
	}
	for n := range parts {
		if !parts[n].OK && p.isFallback != nil && p.isFallback(bindings[n].From) {
			parts[n] = Part{OK: true}
		}
		if !parts[n].OK {
			return nil, s.missingPathError(s.overridden(bindings, n))
		}
	}
	return parts, nil
}

// overridden returns binding n with the source that its override names, if any.
func (s *splicer) overridden(bindings []Binding, n int) *Binding {
	if s.overrides == nil {
		return &bindings[n]
	}
	return new(s.overrides[n].bind(bindings[n]))
}

// extract sets parts[n] from v for each n in indexes. If v is a lease, each part is the
// lease itself, because its paths cannot be checked locally.
func (s *splicer) extract(v codec.Value, bindings []Binding, indexes []int, parts []Part) {
	if wire.LeaseOf(v) != nil {
		for _, n := range indexes {
			parts[n] = Part{v, true}
		}
		s.leases = true
		return
	}
	if len(indexes) == 1 {
		n := indexes[0]
		parts[n] = PartAt(v, bindings[n].Path)
		return
	}
	paths := make([][]string, len(indexes))
	for k, n := range indexes {
		paths[k] = bindings[n].Path
	}
	for k, part := range Extract(v, paths) {
		parts[indexes[k]] = part
	}
}

// A Document is a value whose parts can be looked up: a [codec.Value] or a *[codec.Index].
type Document interface {
	Get(path ...string) (codec.Value, bool)
}

// Select returns the part of a document at path, or d if the document omits it. d may be nil.
func Select(doc Document, path []string, d *wire.Default) (p Part) {
	p.Value, p.OK = doc.Get(path...)
	if p.OK || d == nil {
		return p
	}
	if parent, ok := doc.Get(d.Parent(path)...); ok && !parent.IsNull() {
		return Part{d.Value, true}
	}
	return p
}

// PartAt is like [Extract] for one path.
func PartAt(v codec.Value, path []string) (p Part) {
	if _, ok := v.Codec().(codec.Walker); !ok {
		return Extract(v, [][]string{path})[0]
	}
	p.Value, p.OK = v.Get(path...)
	return p
}

// Extract returns the parts of v at paths in a single pass. They may share memory with v. A
// part is not OK if its path does not exist or v cannot be decoded; see [Part.Err].
func Extract(v codec.Value, paths [][]string) []Part {
	parts := make([]Part, len(paths))
	if !walkable(v) {
		in, err := v.In(codec.CBOR{})
		if err != nil {
			return slices.Repeat([]Part{{Value: v}}, len(paths))
		}
		v = in
	}
	values, found := v.GetAll(paths)
	for k := range parts {
		parts[k] = Part{values[k], found[k]}
		if !found[k] && cborext.IsBinary(v.Codec()) {
			parts[k].Value = v // for Err
		}
	}
	return parts
}
