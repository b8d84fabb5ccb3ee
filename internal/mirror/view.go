package mirror

import (
	"reflect"
	"time"

	"github.com/mpreg/mpreg/internal/hook/mirrorhook"
	"github.com/mpreg/mpreg/internal/traits"
)

// View returns the view with which the codecs need no conversion, or nil if the type needs none anyway.
func (p *Plan) View() *mirrorhook.View {
	if p == nil || !p.needsView {
		return nil
	}
	return &p.view
}

// isIdentity reports whether each value is its own mirror. A recursive type never is, so the recursion ends.
func (p *Plan) isIdentity() bool {
	if p.original != p.mirror || p.view.Accepts != nil || p.view.ReadsJSON || p.view.IsCopied {
		return false
	}
	for _, f := range p.fields {
		if !f.plan.isIdentity() {
			return false
		}
	}
	return p.elem == nil || p.elem.isIdentity()
}

// describeView fills the part of p.view that does not depend on the views of other plans.
func (p *Plan) describeView() {
	t := traits.Of(p.mirror)
	isCopied := p.form == binaryForm || p.form == boxedForm || p.carrier > 0 || p.needsCopy
	readsJSON := p.form == encodedForm && !isCopied && t.Own.Has(traits.ReadsJSON) && !t.Own.Has(traits.CBORForm)
	// Package outgoing searches a value for parts with these traits, which it can do only in a mirror.
	const searched = traits.ReadsJSON | traits.Number | traits.Interface | traits.Fieldless
	isOpaque := isCopied || p.form == encodedForm || p.avoidsCopy()
	hasOpaqueKeys := p.key != nil && p.key.form != scalarForm
	var accepts func(reflect.Value) bool
	switch {
	case !readsJSON && (isOpaque && t.All.Has(searched) || t.Own.Has(traits.ReadsJSON)):
		accepts = func(reflect.Value) bool { return false }
	case isCopied:
	case p.original == timeType, p.verified && !p.trusted, p.form == anyForm, len(p.added) > 0, hasOpaqueKeys, p.avoidsCopy():
		accepts = p.isSentAsItIs
	}
	p.view = mirrorhook.View{Original: p.original, Mirror: p.mirror, Converter: p, Accepts: accepts, IsCopied: isCopied, ReadsJSON: readsJSON}
}

// buildViews gives each of the plans its view. Their parts must be among them, or have one already.
func buildViews(plans ...*Plan) {
	for _, p := range plans {
		p.describeView()
	}
	for _, p := range plans {
		p.needsView = !p.isIdentity()
	}
	for _, p := range plans {
		p.linkView()
	}
}

func (p *Plan) linkView() {
	switch {
	case p.form == structForm:
		fields := make([]mirrorhook.Field, p.mirror.NumField())
		for _, f := range p.fields {
			fields[f.mirrorIndex] = mirrorhook.Field{Index: f.index, View: f.plan.View()}
		}
		p.view.SetParts(nil, fields)
	case !p.avoidsCopy():
		p.view.SetParts(p.elem.View(), nil)
	}
}

// avoidsCopy reports whether p is that of a pointer whose target must be encoded in place, although its view would copy it.
func (p *Plan) avoidsCopy() bool { return p.isOwnMirror() && p.elem.needsCopy }

// isSentAsItIs reports whether [Plan.ToMirror] would neither reject nor alter v, apart from the parts that have their own view.
func (p *Plan) isSentAsItIs(v reflect.Value) bool {
	switch {
	case p.original == timeType:
		t, _ := reflect.TypeAssert[time.Time](v)
		return hasWholeMinutes(t)
	case p.form == pointerForm:
		return v.IsNil() || p.elem.isSentAsItIs(v.Elem())
	case p.form == anyForm:
		return isPlainTree(v.Interface(), 0)
	case p.form == mapForm:
		key := reflect.New(p.key.original).Elem()
		for entry := v.MapRange(); entry.Next(); {
			if key.SetIterKey(entry); !p.key.isSentAsItIs(key) {
				return false
			}
		}
	}
	return !p.setsAddedField(v) && p.verify(v, conversion{toMirror: true}) == nil
}

// isPlainTree reports whether [convertAny] accepts x. It gives up on a deep tree, which may be a cycle.
func isPlainTree(x any, depth int) bool {
	switch x := x.(type) {
	case []any:
		for _, elem := range x {
			if depth == mirrorhook.MaxDepth || !isPlainTree(elem, depth+1) {
				return false
			}
		}
		return x != nil
	case map[string]any:
		for _, elem := range x {
			if depth == mirrorhook.MaxDepth || !isPlainTree(elem, depth+1) {
				return false
			}
		}
		return x != nil
	}
	return x == nil || isPlainScalar(x)
}

// HasZeroMirror reports whether the mirror of v is the zero value. Unlike [reflect.Value.IsZero], it ignores fields that are not sent.
func (p *Plan) HasZeroMirror(v reflect.Value) bool {
	switch p.form {
	case binaryForm: // its bytes are never nil
		return false
	case structForm:
		for _, f := range p.fields {
			if !f.plan.HasZeroMirror(v.Field(f.index)) {
				return false
			}
		}
		return !p.setsAddedField(v)
	case arrayForm:
		for i := range v.Len() {
			if !p.elem.HasZeroMirror(v.Index(i)) {
				return false
			}
		}
		return true
	}
	return v.IsZero()
}

// Output returns the plan between output, which is a struct, and a struct in which the first fields have the originals of results.
func Output(output reflect.Type, results []*Plan) *Plan {
	p := &Plan{mirror: output, form: structForm}
	var fields []reflect.StructField
	for f := range output.Fields() {
		i := len(fields)
		// The other fields hold mirrors already, which only the codecs look into.
		plan := &Plan{original: f.Type, mirror: f.Type, form: encodedForm, shared: true}
		if i < len(results) {
			plan = results[i]
		} else {
			buildViews(plan)
		}
		fields = append(fields, reflect.StructField{Name: f.Name, Type: plan.original, Tag: f.Tag})
		p.fields = append(p.fields, field{plan: plan, index: i, mirrorIndex: i})
	}
	p.original = reflect.StructOf(fields)
	buildViews(p)
	return p
}
