package wire

import (
	"reflect"
	"testing"
)

// TestShortcutsCoverEveryField sets one field at a time. If a layout writes it, the writer must not skip that layout.
func TestShortcutsCoverEveryField(t *testing.T) {
	check := func(field string, runs bool, layout func(*coder)) {
		c := coder{w: new(Frame)}
		defer func() {
			_ = recover() // the value is made up, and a layout that trips over it has begun its TLV
			if c.tlvs.count > 0 && !runs {
				t.Errorf("%s would not be written", field)
			}
		}()
		layout(&c)
	}
	newCall := func() *Request { return &Request{Commands: []Command{{Name: "f", Function: "f"}}, Refs: RefsExplicit} }
	for field := range reflect.TypeFor[Request]().Fields() {
		r := newCall()
		setNonZero(reflect.ValueOf(r).Elem().FieldByIndex(field.Index))
		check(field.Name, r.hasOptionTLVs(), func(c *coder) { c.optionTLVs(r) })
		check(field.Name, r.hasOptionTLVs() || r.hasCommonTLVs() || r.Accept != "", func(c *coder) { c.requestTLVs(r, false) })
	}
	for field := range reflect.TypeFor[Command]().Fields() {
		r := newCall()
		setNonZero(reflect.ValueOf(&r.Commands[0]).Elem().FieldByIndex(field.Index))
		check(field.Name, r.hasOptionTLVs(), func(c *coder) { c.optionTLVs(r) })
	}
	for field := range reflect.TypeFor[Response]().Fields() {
		r := new(Response)
		setNonZero(reflect.ValueOf(r).Elem().FieldByIndex(field.Index))
		check(field.Name, r.hasTLVs(), func(c *coder) { c.resultTLVs(r, 0) })
	}
}

func setNonZero(v reflect.Value) {
	switch {
	case !v.CanSet():
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.CanInt(), v.CanUint(), v.CanFloat():
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case v.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.Zero(v.Type().Key()), reflect.Zero(v.Type().Elem()))
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			setNonZero(field)
		}
	}
}
