package gofunc

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/mpreg/mpreg/codec"
)

// Dynamic is a function whose type is known only at run time. [New] accepts it in place of a Go function.
type Dynamic struct {
	Type reflect.Type
	Run  func(ctx context.Context, args []any, yield func(any) bool) (any, error)
}

// prepare makes f stand for d.
func (d Dynamic) prepare(f *Func) error {
	if d.Type == nil || d.Type.Kind() != reflect.Func {
		return fmt.Errorf("want the type of a function, got %v", d.Type)
	}
	if d.Run == nil {
		return errors.New("function is nil")
	}
	f.fn = reflect.Zero(d.Type)
	f.dynamic = d.Run
	return nil
}

// IsDynamic reports whether f was created from a [Dynamic].
func (f *Func) IsDynamic() bool { return f.dynamic != nil }

// runDynamic is like run, for a [Dynamic] function.
func (f *Func) runDynamic(ctx context.Context, fr *frame, caller Caller) (codec.Value, error) {
	args := make([]any, len(fr.params))
	for i, param := range fr.params {
		args[i] = param.Interface()
	}
	var result any
	var err error
	if f.stream || caller.TakesItems() {
		var items codec.Value
		items, err = f.iterate(ctx, caller, nil, func(yield func(any, error) bool) {
			var failure error
			result, failure = f.dynamic(ctx, args, func(item any) bool { return yield(item, nil) })
			if failure != nil {
				yield(nil, failure)
			}
		})
		if f.stream {
			return items, err
		}
	} else {
		result, err = f.callDynamic(ctx, args)
	}
	if err != nil || f.result == nil {
		return codec.Value{}, err
	}
	return encodeResult(result, f.sizeOf(result), caller)
}

// callDynamic runs the function for a caller that takes only its result. The error is a *[Failure].
func (f *Func) callDynamic(ctx context.Context, args []any) (result any, err error) {
	defer func() {
		if err != nil {
			err = &Failure{err}
		}
	}()
	returned := false
	defer recoverPanic(&returned, &err)
	result, err = f.dynamic(ctx, args, discardItem)
	returned = true
	return result, err
}

func discardItem(any) bool { return true }

// pullType is the type in which a dynamic function gets an input stream of items.
var pullType = reflect.TypeFor[func(into any) (any, error)]()

// pull returns the next item, or io.EOF at the end of the stream. If the items are pointers, and into is
// one, it decodes into that.
func (d *itemDecoder) pull(into any) (any, error) {
	defer d.release()
	if p := reflect.ValueOf(into); p.Kind() == reflect.Pointer && p.Type() == d.stream.f.input.item && !p.IsNil() {
		d.item.Elem().Set(p)
	}
	item, err := d.next()
	if err != nil {
		return nil, err
	}
	return item.Interface(), nil
}
