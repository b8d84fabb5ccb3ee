package graphtype

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/hook/mirrorhook"
	"github.com/mpreg/mpreg/internal/mirror"
)

// A Form says how a result may differ from the public JSON of the type that it is decoded into.
type Form struct {
	Method    *mirror.Method // nil unless the program has generated code for a function of that name
	FansOut   bool
	FromExact bool // the provider has said so, which it does not for a stream
}

// Decode is like [codec.Value.DecodeResult], but also takes the types of the method.
func (f Form) Decode(v codec.Value, dst any) (err error) {
	if f.Method == nil && !f.FromExact {
		return v.DecodeResult(dst)
	}
	if f.Method != nil {
		out := reflect.ValueOf(dst).Elem()
		if sent := f.Method.Function.Out(0); out.Type() == sent || sent.Kind() == reflect.Func && out.Type() == sent.In(0).In(0) {
			return v.DecodeResult(dst) // for a generated client
		}
		var done bool
		if done, err = f.decodeOwn(v, out); done && (err == nil || f.FromExact) {
			return err
		}
		out.SetZero() // a mock of that name may return the public JSON
	}
	if other := v.DecodeResult(mirrorhook.FromExact{Dst: dst}); other != nil {
		return cmp.Or(err, other)
	}
	return nil
}

// readers caches readerFor: readerKey → reader.
var readers sync.Map

type readerKey struct {
	method *mirror.Method
	into   reflect.Type
}

// decodeOwn reports false if out is meant for what the definition returns.
func (f Form) decodeOwn(v codec.Value, out reflect.Value) (done bool, err error) {
	t := out.Type()
	if f.FansOut {
		if t.Kind() != reflect.Slice {
			return false, nil
		}
		t = t.Elem()
	}
	cached, ok := readers.Load(readerKey{f.Method, t})
	if !ok {
		cached = (&Command{Signature: f.Method.Function, Method: f.Method}).readerFor(t)
		readers.Store(readerKey{f.Method, t}, cached)
	}
	read, _ := cached.(reader)
	switch {
	case read == nil:
		return false, nil
	case !f.FansOut:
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
	if t == cmd.result() {
		return nil
	}
	var own reflect.Type
	result := cmd.planOf(resultKey)
	if result != nil {
		own = counterpart(t, result.Original(), result.Mirror())
	}
	switch {
	case !cmd.hasOutput() && own == nil && result != nil: // t may be meant for one item
		return fromMirror(counterpart(t, carried(result.Original()).Elem(), carried(result.Mirror()).Elem()))
	case !cmd.hasOutput():
		return fromMirror(own)
	case result == nil || readsOutput(t, cmd.result(), own != nil):
		return fromMirror(cmd.outputFor(t))
	}
	if own == nil && fits(result.Mirror(), t) {
		own = t
	}
	if own != nil {
		return resultFromMirror(own)
	}
	read := resultFromMirror(result.Mirror())
	return func(v codec.Value, out reflect.Value) (err error) { // another type reads the public form, as from any other function
		original := reflect.New(result.Original())
		if err = read(v, original.Elem()); err == nil && !v.IsNull() {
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

// resultFromMirror is like fromMirror for the first result within an output.
func resultFromMirror(form reflect.Type) reader {
	return fromMirror(reflect.StructOf([]reflect.StructField{{Name: "Result", Type: form, Tag: `json:"result"`}}), 0)
}

// fromMirror returns a reader that decodes a value of type sent, and converts it, or its field at index, to the original. It returns
// nil if sent is nil.
func fromMirror(sent reflect.Type, index ...int) reader {
	if sent == nil {
		return nil
	}
	return func(v codec.Value, out reflect.Value) error {
		m := reflect.New(sent).Elem()
		if err := v.DecodeResult(m.Addr().Interface()); err != nil {
			return errors.New(mirror.OwnNames(err.Error()))
		}
		if len(index) > 0 {
			m = m.FieldByIndex(index)
		}
		if m.Type() == out.Type() {
			out.Set(m)
			return nil
		}
		p, err := mirror.PlanFor(out.Type(), m.Type())
		if err != nil {
			return err
		}
		return p.FromMirror(out, m)
	}
}
