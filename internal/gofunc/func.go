// Package gofunc calls Go functions with encoded arguments: it checks their types once,
// decodes and validates arguments, encodes results, and describes all of them.
package gofunc

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"

	"github.com/mpreg/mpreg/codec"
)

// Func is a Go function whose type was checked once. It can be called with encoded
// arguments any number of times, concurrently.
type Func struct {
	fn         reflect.Value
	params     []reflect.Type // without the context; the last is []T of a variadic T
	result     reflect.Type   // nil: no result; of a stream: the type of its items
	lossless   bool           // results arrive as they are; see lossless
	kwargs     reflect.Type   // the map type that takes all keywords
	stream     bool           // it returns an iteration
	context    bool
	failing    bool // its last result is an error
	variadic   bool
	takesValue bool          // a parameter contains a codec.Value
	keywords   *keywordParam // nil: takes none
	checks     []check       // per parameter; nil: nothing to validate
	frames     sync.Pool     // of *frame

	direct func(argument any) reflect.Value // calls fn with what argument points to; nil: reflect does
}

// New prepares fn, a func([ctx,] A...) ([R,] [error]). kwargs is a map type: a last
// parameter of this type takes all keyword arguments. The error says why fn can't be
// called from elsewhere.
func New(fn any, kwargs reflect.Type) (*Func, error) {
	f := &Func{kwargs: kwargs}
	if err := f.compile(fn); err != nil {
		return nil, err
	}
	return f, nil
}

// Direct has f, which was made of fn, call it without reflection. It leaves f as it is if A is a context,
// or R an interface such as error: these have rules of their own.
func Direct[A, R any](f *Func, fn func(A) R) {
	if f.context || reflect.TypeFor[R]().Kind() == reflect.Interface {
		return
	}
	f.direct = func(argument any) reflect.Value {
		a, _ := argument.(*A)
		return reflect.ValueOf(fn(*a))
	}
}

// Retains reports what the function can retain after it returns: its context, and the memory of its
// encoded arguments. Only a [codec.Value] can share that memory; other types are decoded into their own.
func (f *Func) Retains() (context, arguments bool) { return f.context, f.takesValue }

// containsValue reports whether t has a [codec.Value] at any depth.
func containsValue(t reflect.Type, seen map[reflect.Type]bool) bool {
	if t == valueType || seen[t] {
		return t == valueType
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return containsValue(t.Elem(), seen)
	case reflect.Struct:
		for field := range t.Fields() {
			if containsValue(field.Type, seen) {
				return true
			}
		}
	}
	return false
}

// Streams reports whether the function returns a stream.
func (f *Func) Streams() bool { return f.stream }

var (
	contextType = reflect.TypeFor[context.Context]()
	errorType   = reflect.TypeFor[error]()
	valueType   = reflect.TypeFor[codec.Value]()
)

// compile does all that can be done for fn before a call.
func (f *Func) compile(fn any) error {
	f.fn = reflect.ValueOf(fn)
	if fn == nil || f.fn.Kind() != reflect.Func {
		return fmt.Errorf("want a function, got %T", fn)
	}
	if f.fn.IsNil() {
		return errors.New("the function is nil")
	}
	t := f.fn.Type()
	f.variadic = t.IsVariadic()
	for i := range t.NumIn() {
		in := t.In(i)
		if i == 0 && in == contextType {
			f.context = true
			continue
		}
		last := i == t.NumIn()-1
		optional := last && (f.variadic || newKeywordParam(in, f.kwargs).mayBeEmpty())
		if err := carriable(in, toDecode, optional); err != nil {
			return fmt.Errorf("parameter %d of %s: %w", i, t, err)
		}
		f.params = append(f.params, in)
		f.takesValue = f.takesValue || containsValue(in, map[reflect.Type]bool{})
	}
	if err := f.compileResults(t); err != nil {
		return err
	}
	if n := len(f.params); n > 0 && !f.variadic {
		f.keywords = newKeywordParam(f.params[n-1], f.kwargs)
	}
	f.lossless = f.result != nil && lossless(f.result)
	f.frames.New = func() any { return f.newFrame() }
	var err error
	f.checks, err = newChecks(f.params)
	return err
}

func (f *Func) compileResults(t reflect.Type) error {
	results := make([]reflect.Type, t.NumOut())
	for i := range results {
		results[i] = t.Out(i)
	}
	if n := len(results); n > 0 && results[n-1] == errorType {
		f.failing = true
		results = results[:n-1]
	}
	switch len(results) {
	case 0:
		return nil
	case 1:
		f.result = results[0]
		if item, ok := streamItem(f.result); ok {
			f.result, f.stream = item, true
		}
		if f.result.Implements(errorType) {
			return fmt.Errorf("%s returns a %s: declare it as error, or it would be sent as a result", t, f.result)
		}
		if err := carriable(f.result, toEncode, true); err != nil {
			return fmt.Errorf("result of %s: %w", t, err)
		}
		return nil
	default:
		return fmt.Errorf("%s has %d results: a function may have one, and an error; return a struct", t, len(results))
	}
}

// String returns the function's Go signature without its name and context. A
// stream is written as "(int) stream of string".
func (f *Func) String() string {
	var b strings.Builder
	b.WriteByte('(')
	for i, p := range f.params {
		if i > 0 {
			b.WriteString(", ")
		}
		if f.variadic && i == len(f.params)-1 {
			b.WriteString("..." + typeName(p.Elem()))
			continue
		}
		b.WriteString(typeName(p))
	}
	b.WriteByte(')')
	if f.stream {
		b.WriteString(" stream of")
	}
	if f.result != nil {
		b.WriteString(" " + typeName(f.result))
	}
	return b.String()
}

// typeName returns a type as people write it. To a caller, a Value is any value.
func typeName(t reflect.Type) string {
	switch {
	case t == valueType:
		return "any"
	case t.Name() != "":
	case t.Kind() == reflect.Pointer:
		return "*" + typeName(t.Elem())
	case t.Kind() == reflect.Slice:
		return "[]" + typeName(t.Elem())
	case t.Kind() == reflect.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), typeName(t.Elem()))
	case t.Kind() == reflect.Map:
		return "map[" + typeName(t.Key()) + "]" + typeName(t.Elem())
	}
	return strings.ReplaceAll(t.String(), "interface {}", "any")
}

// frame holds the arguments of one call. Frames are reused. A function may keep its
// arguments all the same: each call decodes into a zeroed frame, which allocates new
// memory, and reflect copies the rest into the call.
type frame struct {
	args   []reflect.Value // for Call, settable, one a parameter
	ptrs   []any           // pointers to params, for decoding
	params []reflect.Value // args without the context
	ctx    *context.Context
}

func (f *Func) newFrame() *frame {
	fr := &frame{}
	if f.context {
		ctx := reflect.New(contextType)
		fr.ctx, _ = reflect.TypeAssert[*context.Context](ctx)
		fr.args = append(fr.args, ctx.Elem())
	}
	for _, p := range f.params {
		ptr := reflect.New(p)
		fr.args = append(fr.args, ptr.Elem())
		fr.ptrs = append(fr.ptrs, ptr.Interface())
	}
	fr.params = fr.args[len(fr.args)-len(f.params):]
	return fr
}

func (f *Func) release(fr *frame) {
	for _, arg := range fr.args {
		arg.SetZero()
	}
	f.frames.Put(fr)
}

// call runs the function with the arguments in fr. A panic, or a function that
// ends its goroutine, is a *Panic.
func (f *Func) call(ctx context.Context, fr *frame) (result reflect.Value, err error) {
	if fr.ctx != nil {
		*fr.ctx = ctx
	}
	ended := false
	defer caught(&ended, &err)
	if f.direct != nil {
		result = f.direct(fr.ptrs[0])
		ended = true
		return result, nil
	}
	var out []reflect.Value
	if f.variadic {
		out = f.fn.CallSlice(fr.args)
	} else {
		out = f.fn.Call(fr.args)
	}
	ended = true
	if f.failing {
		// A nil error is a nil interface value.
		if e, _ := reflect.TypeAssert[error](out[len(out)-1]); e != nil {
			return reflect.Value{}, e
		}
	}
	if f.result == nil {
		return reflect.Value{}, nil
	}
	return out[0], nil
}

// caught is deferred around what is not ours: what has not ended then has
// panicked, or has ended its goroutine.
func caught(ended *bool, err *error) {
	if !*ended {
		*err = NewPanic(recover())
	}
}
