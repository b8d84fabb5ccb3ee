package mpreg

import (
	"context"
	"fmt"
	"reflect"
)

// Bind sets *stub to a function that calls fn through c, so that the remote function can be
// called like a local one:
//
//	var add func(context.Context, int, int) (int, error)
//	err := mpreg.Bind(c, "add", &add)
//
// F must have one of these forms, and may be variadic; otherwise Bind returns an error:
//
//	func(context.Context, A...) (R, error)
//	func(context.Context, A...) error
//	func(context.Context, A...) iter.Seq2[R, error] // a stream; see Stream
//
// Bind does not contact the cluster. If fn does not exist or has different parameters,
// calls of *stub fail. To share a function's name and type with its provider, use a [Def].
func Bind[F any](c *Client, fn string, stub *F) error {
	t := reflect.TypeFor[F]()
	call := stubOf(t)
	if call == nil {
		return formError("binding", fn, t)
	}
	if stub == nil {
		return fmt.Errorf("mpreg: binding %q: stub is a nil pointer", fn)
	}
	reflect.ValueOf(stub).Elem().Set(reflect.MakeFunc(t, func(in []reflect.Value) []reflect.Value {
		ctx, _ := reflect.TypeAssert[context.Context](in[0])
		return call(ctx, c, fn, t, stubArgs(t, in[1:]))
	}))
	return nil
}

// formError reports that functions of type t cannot be bound.
func formError(action, fn string, t reflect.Type) error {
	return fmt.Errorf("mpreg: %s %q: want a func(context.Context, A...) ([R,] error) "+
		"or a func(context.Context, A...) iter.Seq2[R, error], got %s", action, fn, t)
}

var (
	contextType = reflect.TypeFor[context.Context]()
	errorType   = reflect.TypeFor[error]()
)

// stub is the body of a bound function of type t: it calls fn and returns the results.
type stub func(ctx context.Context, c *Client, fn string, t reflect.Type, args []any) []reflect.Value

// stubOf returns the stub for functions of type t, or nil if they cannot be bound.
func stubOf(t reflect.Type) stub {
	if t.Kind() != reflect.Func || t.NumIn() == 0 || t.In(0) != contextType {
		return nil
	}
	switch n := t.NumOut(); {
	case n == 1 && isSequence(t.Out(0)):
		return streamStub
	case (n == 1 || n == 2) && t.Out(n-1) == errorType:
		return callStub
	}
	return nil
}

// isSequence reports whether t is an iter.Seq2[R, error].
func isSequence(t reflect.Type) bool {
	if !t.CanSeq2() || t.Kind() != reflect.Func {
		return false
	}
	return t.In(0).In(1) == errorType
}

// callStub is the stub of functions that return an error, or a result and an error.
func callStub(ctx context.Context, c *Client, fn string, t reflect.Type, args []any) []reflect.Value {
	out := make([]reflect.Value, t.NumOut())
	var err error
	if t.NumOut() == 2 {
		result := reflect.New(t.Out(0))
		err = c.callInto(ctx, result.Interface(), fn, args)
		out[0] = result.Elem()
	} else {
		_, err = c.Call(ctx, fn, args...)
	}
	out[len(out)-1] = errorValue(err)
	return out
}

// streamStub is the stub of functions that return a sequence. The call is made when the
// sequence is ranged over.
func streamStub(ctx context.Context, c *Client, fn string, t reflect.Type, args []any) []reflect.Value {
	sequence := t.Out(0)
	item := sequence.In(0).In(0)
	iterate := func(in []reflect.Value) []reflect.Value {
		yield := in[0]
		for v, err := range c.Stream(ctx, fn, args...) {
			result := reflect.New(item)
			if err == nil {
				err = decodeResult(v, result.Interface(), fn, fn)
			}
			if err != nil {
				result.Elem().SetZero()
			}
			if more := yield.Call([]reflect.Value{result.Elem(), errorValue(err)})[0].Bool(); !more || err != nil {
				break
			}
		}
		return nil
	}
	return []reflect.Value{reflect.MakeFunc(sequence, iterate)}
}

// errorValue returns err, which may be nil, as a reflect.Value of type error.
func errorValue(err error) reflect.Value {
	v := reflect.New(errorType).Elem()
	if err != nil {
		v.Set(reflect.ValueOf(err))
	}
	return v
}

// stubArgs returns the arguments of a call of a bound function. If the function is
// variadic, the elements of its last parameter become single arguments.
func stubArgs(t reflect.Type, in []reflect.Value) []any {
	args := make([]any, 0, len(in))
	for i, v := range in {
		if t.IsVariadic() && i == len(in)-1 {
			for j := range v.Len() {
				args = append(args, v.Index(j).Interface())
			}
			continue
		}
		args = append(args, v.Interface())
	}
	return args
}
