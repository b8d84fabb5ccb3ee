package gofunc

import (
	"encoding/json"
	"iter"
	"reflect"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/typemap"
)

// A call through package reflect costs as much as encoding a small item, so iterators of common types avoid it.

// An adapter converts between iterators of one item type and those that this package works with.
type adapter interface {
	// rangeOver runs seq, and reports false instead if that has an unusual type.
	rangeOver(seq reflect.Value, yield func(any, error) bool) bool
	// newIterator returns an iterator that yields the values of items.
	newIterator(items iter.Seq2[reflect.Value, error]) reflect.Value
}

// adapters holds the adapters by item type.
var adapters typemap.Map[adapter]

func init() { //nolint:gochecknoinits // a typemap has no literal
	Adapt[string]()
	Adapt[[]byte]()
	Adapt[int]()
	Adapt[int64]()
	Adapt[float64]()
	Adapt[any]()
	Adapt[map[string]any]()
	Adapt[json.RawMessage]()
	Adapt[codec.Value]()
}

// Adapt makes the iterators of T avoid reflective calls.
func Adapt[T any]() { adapters.Add(reflect.TypeFor[T](), adapterFor[T]{}) }

type adapterFor[T any] struct{}

func (adapterFor[T]) rangeOver(seq reflect.Value, yield func(any, error) bool) bool {
	if pairs, ok := convert[iter.Seq2[T, error]](seq); ok {
		pairs(func(item T, err error) bool { return yield(item, err) })
		return true
	}
	if items, ok := convert[iter.Seq[T]](seq); ok {
		items(func(item T) bool { return yield(item, nil) })
		return true
	}
	return false
}

func (adapterFor[T]) newIterator(items iter.Seq2[reflect.Value, error]) reflect.Value {
	return reflect.ValueOf(func(yield func(T, error) bool) {
		items(func(v reflect.Value, err error) bool {
			item, _ := reflect.TypeAssert[T](v) // fails only for a nil interface
			return yield(item, err)
		})
	})
}

// convert returns v as a T, if Go allows that conversion.
func convert[T any](v reflect.Value) (x T, ok bool) {
	if t := reflect.TypeFor[T](); v.CanConvert(t) {
		return reflect.TypeAssert[T](v.Convert(t))
	}
	return x, false
}

// Preallocated arguments and results of yield.
var (
	noError    = reflect.Zero(errorType)
	wantMore   = []reflect.Value{reflect.ValueOf(true)}
	wantNoMore = []reflect.Value{reflect.ValueOf(false)}
)

// RangeOver runs seq, which has the shape of an iter.Seq2[T, error] or an iter.Seq[T]. A nil one is empty. Unlike a
// range statement, it leaves an iterator that misuses yield to the caller.
func RangeOver(seq reflect.Value, yield func(item any, err error) bool) {
	if seq.IsNil() {
		return
	}
	yieldType := seq.Type().In(0)
	if a, ok := adapters.Load(yieldType.In(0)); ok && a.rangeOver(seq, yield) {
		return
	}
	seq.Call([]reflect.Value{reflect.MakeFunc(yieldType, func(args []reflect.Value) []reflect.Value {
		var err error
		if len(args) == 2 && !args[1].IsNil() {
			err, _ = reflect.TypeAssert[error](args[1])
		}
		if yield(args[0].Interface(), err) {
			return wantMore
		}
		return wantNoMore
	})})
}

// NewIterator returns an iterator that yields the values of items. It is assignable to t, which has the shape
// of an iter.Seq2[T, error].
func NewIterator(t reflect.Type, items iter.Seq2[reflect.Value, error]) reflect.Value {
	if a, ok := adapters.Load(t.In(0).In(0)); ok {
		if seq := a.newIterator(items); seq.Type().AssignableTo(t) {
			return seq
		}
	}
	return reflect.MakeFunc(t, func(args []reflect.Value) []reflect.Value {
		yield := args[0]
		items(func(item reflect.Value, err error) bool {
			failure := noError
			if err != nil {
				failure = reflect.ValueOf(err)
			}
			return yield.Call([]reflect.Value{item, failure})[0].Bool()
		})
		return nil
	})
}
