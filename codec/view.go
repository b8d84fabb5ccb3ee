package codec

import (
	"reflect"
	"slices"

	"github.com/mpreg/mpreg/internal/hook/mirrorhook"
)

// The source and the target of a [mirrorhook.View] are those of its mirror, with the types and field indexes of the original.

// viewed appends what the mirror of x would be encoded as.
func (e encoder) viewed(dst []byte, x *mirrorhook.Viewed, depthLeft int) ([]byte, error) {
	s := mirrorhook.Derive(x.View, e.inCBOR, false, func() *source { return make(viewSources).of(sourceOf(x.View.Mirror, e.inCBOR), x.View) })
	return e.value(dst, s, x.Value, min(depthLeft, mirrorhook.MaxDepth), true)
}

// viewSources holds the sources that are complete or being built, because types can be recursive.
type viewSources map[*mirrorhook.View]*source

func (made viewSources) of(mirror *source, view *mirrorhook.View) *source {
	if view == nil {
		return mirror
	}
	if made[view] != nil {
		return made[view]
	}
	s := new(*mirror)
	s.typ, s.onlyPlainString = view.Original, view.ReadsJSON
	made[view] = s
	if view.Accepts != nil {
		made[view] = &source{typ: s.typ, form: formViewed, accepts: view.Accepts, elem: s}
	}
	switch {
	case view.IsCopied:
		*s = source{typ: s.typ, form: formCustom, replace: view.MirrorOf}
	case view.Fields != nil:
		s.fields = slices.Clone(s.fields)
		for i := range s.fields {
			made.setField(&s.fields[i], view.Fields[s.fields[i].index[0]])
		}
	case s.form == formMap:
		s.elem, s.key, s.values = made.of(s.elem, view.Elem), new(*s.key), reflect.SliceOf(s.typ.Elem())
		s.key.typ = s.typ.Key()
		if view.Elem != nil || s.plainMap != nil && !s.typ.ConvertibleTo(s.plainMap) {
			s.plainMap = nil
		}
	case view.Elem != nil:
		s.elem, s.numbers = made.of(s.elem, view.Elem), nil
	}
	return made[view]
}

func (made viewSources) setField(f *sourceField, own mirrorhook.Field) {
	f.source, f.index = made.of(f.source, own.View), []int{own.Index}
	switch isZero := f.isZero; {
	case isZero == nil || own.View == nil:
	case own.View.Original != own.View.Mirror:
		f.isZero = own.View.HasZeroMirror
	case own.View.IsCopied: // its method IsZero gets a copy too
		f.isZero = func(v reflect.Value) bool { return isZero(reflect.ValueOf(v.Interface())) }
	}
}

// decodeViewed is [Value.decode] for a view. It takes only the typed path, because the mirror explains any mismatch.
func (v Value) decodeViewed(dst *mirrorhook.Viewed, mode decodeMode) error {
	var e encoder
	switch v.Codec().(type) {
	case CBOR:
		e = cborEncoder
	case packedJSON:
		e = packedEncoder
	case JSON:
	default:
		return mirrorhook.ErrNeedsMirror
	}
	t := mirrorhook.Derive(dst.View, e.inCBOR, true, func() *target {
		return make(viewTargets).of(targetsOf(e.inCBOR).of(dst.View.Mirror), dst.View)
	})
	if v.IsNull() || !decodeTarget(v.Bytes(), t, dst.Value, e, mode) {
		dst.Value.SetZero()
		return mirrorhook.ErrNeedsMirror
	}
	return nil
}

// viewTargets is like viewSources.
type viewTargets map[*mirrorhook.View]*target

func (made viewTargets) of(mirror *target, view *mirrorhook.View) *target {
	if view == nil || view.Original == view.Mirror { // the rules of a view concern only sending
		return mirror
	}
	if made[view] != nil {
		return made[view]
	}
	t := new(*mirror)
	t.typ, t.view = view.Original, view
	made[view] = t
	switch {
	case view.IsCopied:
		t.form, t.typedForm = formViewed, formNone
	case view.Fields != nil:
		t.fields, t.order = slices.Clone(t.fields), slices.Clone(t.order)
		for i := range t.fields {
			f := &t.fields[i]
			own := view.Fields[f.Index[0]]
			f.target, f.Index = made.of(f.target, own.View), []int{own.Index}
			f.direct = f.direct && f.typedForm != formNone
			t.order[f.position] = f
		}
	case t.elem != nil:
		if t.elem = made.of(t.elem, view.Elem); t.elem != mirror.elem {
			t.numbers = nil
		}
		if t.key != nil {
			t.key = new(*t.key)
			t.key.typ = t.typ.Key()
		}
	}
	return t
}

// sentType returns the type that the data was written for.
func (t *target) sentType() reflect.Type {
	if t.view != nil {
		return t.view.Mirror
	}
	return t.typ
}

// copied decodes a part of a view through its mirror.
func (d *decoder) copied(t *target, i int, v reflect.Value) (int, error) {
	m := reflect.New(t.view.Mirror).Elem()
	end, err := d.value(d.targets().of(m.Type()), i, m)
	if err == nil {
		err = t.view.FromMirror(v, m)
	}
	return end, err
}
