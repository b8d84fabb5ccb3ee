package gofunc_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
)

type kwargs map[string]any

type options struct {
	N int `json:"n" validate:"lte=9"`
}

// caller encodes results as JSON and collects streams in a list.
type caller struct{ started bool }

func (c *caller) Started()                              { c.started = true }
func (*caller) BeginCopy(int64) error                   { return nil }
func (*caller) EndCopy(int64)                           {}
func (*caller) Returned(int64) error                    { return nil }
func (*caller) Encode(x any) (codec.Value, error)       { return codec.Encode(codec.JSON{}, x) }
func (*caller) Opened()                                 {}
func (*caller) TakesItems() bool                        { return false }
func (*caller) FromExact() bool                         { return false }
func (*caller) TakesPatch() bool                        { return false }
func (*caller) Emit(context.Context, codec.Value) error { return errors.ErrUnsupported }
func (*caller) ListOf() (codec.Codec, int64)            { return codec.JSON{}, 100 }

func newFunc(t *testing.T, fn any) *gofunc.Func {
	t.Helper()
	f, err := gofunc.New(fn, reflect.TypeFor[kwargs]())
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestFuncCall(t *testing.T) {
	raw := func(text string) codec.Value { return codec.Raw(codec.JSON{}, []byte(text)) }
	withOptions := func(o *options) int { return o.N }
	pair := func(n int) iter.Seq2[int, error] {
		return func(yield func(int, error) bool) { _ = yield(n, nil) && yield(n+1, nil) }
	}
	for _, tt := range []struct {
		name    string
		fn      any
		args    string
		started bool
		want    string
	}{
		{"positional", func(_ context.Context, a, b int) int { return a - b }, "5 3", true, "2"},
		{"variadic", func(n ...int) []int { return n }, "", true, "[]"},
		{"keyword", withOptions, "n=7", true, "7"},
		{"no keywords", withOptions, "", true, "0"},
		{"keyword map", func(k kwargs) any { return k }, "x=true", true, `{"x":true}`},
		{"stream", pair, "4", true, "[4,5]"},
		{"error", func() error { return errors.New("x") }, "", true, "failure: x"},
		{"panic", func() { panic("x") }, "", true, "failure: panic: x"},
		{"arity", pair, "", false, "want 1 argument, got 0; signature is (int) stream of int"},
		{"validation", withOptions, "n=10", false, `invalid keyword arguments: n fails rule "lte=9"`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var args []codec.Value
			keywords := make(map[string]codec.Value)
			for arg := range strings.FieldsSeq(tt.args) {
				if key, value, ok := strings.Cut(arg, "="); ok {
					keywords[key] = raw(value)
				} else {
					args = append(args, raw(arg))
				}
			}
			var c caller
			v, err := newFunc(t, tt.fn).Call(t.Context(), args, keywords, &c)
			got := string(v.Bytes())
			if f, ok := errors.AsType[*gofunc.Failure](err); ok {
				got = "failure: " + f.Error()
			} else if e, ok := errors.AsType[*gofunc.ValueError](err); ok {
				got = e.Err.Message
			}
			if got != tt.want || c.started != tt.started {
				t.Errorf("got %q, started %t (%v); want %q, %t", got, c.started, err, tt.want, tt.started)
			}
		})
	}
}

func TestNewRejectsSignature(t *testing.T) {
	for want, fn := range map[string]any{
		"want a function, got int":                           1,
		"function is nil":                                    (func())(nil),
		"args[0] of func(uintptr): unsupported type uintptr": func(uintptr) {},
	} {
		if _, err := gofunc.New(fn, reflect.TypeFor[kwargs]()); err == nil || err.Error() != want {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestVariadicSchemas(t *testing.T) {
	s := newFunc(t, func(...string) bool { return true }).Schemas()
	got := fmt.Sprintf("%s %t %s %s", s.Params, s.Variadic, s.Keywords, s.Result)
	if want := `[{"type":"string"}] true null {"type":"boolean"}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
