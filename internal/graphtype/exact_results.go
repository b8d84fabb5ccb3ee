package graphtype

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/mirror"
	"github.com/mpreg/mpreg/internal/plan"
)

// Result decodes v, the result of an exact command, into out. It reports false if out is meant for what the definition returns.
// cmd.Encoded need not be set.
func (cmd *Command) Result(v codec.Value, fansOut bool, out reflect.Value) (ok bool, err error) {
	t := out.Type()
	if fansOut {
		if t.Kind() != reflect.Slice {
			return false, nil
		}
		t = t.Elem()
	}
	read := cmd.readerFor(t)
	switch {
	case read == nil:
		return false, nil
	case !fansOut:
		return true, read(v, out)
	}
	var elements []codec.Value
	err = v.Decode(&elements)
	out.Set(reflect.MakeSlice(out.Type(), len(elements), len(elements)))
	for i := 0; i < len(elements) && err == nil; i++ {
		if err = read(elements[i], out.Index(i)); elements[i].IsNull() && !isNullable(t) {
			err = fmt.Errorf("element [%d] is null, which a %s cannot be", i, t)
		}
	}
	return true, err
}

// A reader decodes the result of one call.
type reader func(v codec.Value, out reflect.Value) error

// readerFor returns nil if t is meant for what the definition returns.
func (cmd *Command) readerFor(t reflect.Type) reader {
	var own reflect.Type
	result := cmd.planOf(resultKey)
	if result != nil {
		own = counterpart(t, result.Original(), result.Mirror())
	}
	switch {
	case !cmd.hasOutput():
		return fromMirror(own)
	case result == nil || readsOutput(t, cmd.result(), own != nil):
		return fromMirror(cmd.outputFor(t))
	}
	return func(v codec.Value, out reflect.Value) (err error) {
		part := plan.PartAt(v, []string{resultKey})
		switch {
		case !part.OK && v.DecodeResult(reflect.New(cmd.result()).Interface()) != nil: // a fallback may be null or empty
			return errors.New("it is not the output of an exact function")
		case !part.OK:
			return nil
		case own != nil:
			return fromMirror(own)(part.Value, out)
		}
		// Another type reads the public form, as it would from any other function.
		original := reflect.New(result.Original())
		if err = fromMirror(result.Mirror())(part.Value, original.Elem()); err == nil {
			v, err = codec.Encode(codec.JSON{}, original.Interface())
		}
		if err != nil {
			return err
		}
		return v.DecodeResult(out.Addr().Interface())
	}
}

// readsOutput reports whether a variable of type t is meant for an output. isOriginal says whether t fits the method's result too.
func readsOutput(t, output reflect.Type, isOriginal bool) bool {
	switch t = carried(t); {
	case t == nil, t.Kind() == reflect.Map && carried(t.Elem()) == nil && (!isOriginal || t.Name() == ""):
		return true
	case isOriginal:
		return false
	case t.Kind() == reflect.Struct && !isOpaque(t) && mirror.Origin(t) == "":
		return t.NumField() == 0 ||
			slices.ContainsFunc(codec.Fields(t), func(f codec.Field) bool { return hasKey(output, strings.ToLower(f.Key)) })
	}
	return t.Kind() == reflect.Map || t.Kind() == reflect.Struct && isOpaque(t)
}

// outputFor returns the mirror of t if that is a struct with some fields of the output, in the types of the method. Otherwise it
// returns nil.
func (cmd *Command) outputFor(t reflect.Type) reflect.Type {
	if t.Kind() != reflect.Struct || isOpaque(t) || t.NumField() == 0 || len(codec.Fields(t)) != t.NumField() {
		return nil
	}
	var fields []reflect.StructField
	for _, f := range codec.Fields(t) {
		key := strings.ToLower(f.Key)
		field := reflect.StructField{Name: f.Name, Tag: reflect.StructTag(`json:"` + key + `,omitzero"`)}
		if part := cmd.planOf(key); part != nil && !f.Anonymous && len(f.Index) == 1 {
			field.Type = counterpart(f.Type, part.Original(), part.Mirror())
		}
		if fields = append(fields, field); field.Type == nil {
			return nil
		}
	}
	if form := reflect.StructOf(fields); planFor(t, form) != nil {
		return form
	}
	return nil
}

// fromMirror returns a reader for originals whose mirror type is form. It returns nil if that is nil.
func fromMirror(form reflect.Type) reader {
	if form == nil {
		return nil
	}
	return func(v codec.Value, out reflect.Value) error {
		m := reflect.New(form)
		p, err := mirror.PlanFor(out.Type(), form)
		if err == nil {
			err = v.DecodeResult(m.Interface())
		}
		if err != nil {
			return err
		}
		return p.FromMirror(out, m.Elem())
	}
}
