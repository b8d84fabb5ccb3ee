package gofunc_test

import (
	"context"
	"reflect"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/mirror"
	"github.com/mpreg/mpreg/internal/testkit"
)

// A memory limit must see a large result before it is encoded, although its own JSON would hide it.
func TestGuessOfAMethodsResultIsThatOfItsMirror(t *testing.T) {
	type (
		own struct {
			Local  string `mpreg:"-"`
			Hidden string `json:"-"`
			Boxed  *[]byte
		}
		sent struct {
			Hidden string
			Boxed  *struct{ Value []byte }
		}
	)
	plan, err := mirror.PlanFor(reflect.TypeFor[own](), reflect.TypeFor[sent]())
	testkit.Must(t, err)
	result := own{Local: "a", Hidden: strings.Repeat("b", 20), Boxed: new(make([]byte, 300))}
	f := newFunc(t, gofunc.Mirrored{
		Func: func(context.Context) sent { return sent{} }, Result: plan,
		Run: func(*gofunc.MirroredCall) (reflect.Value, error) { return reflect.ValueOf(result), nil },
	})
	c := new(guessingCaller)
	if _, err := f.Call(t.Context(), nil, nil, c); err != nil || c.guess != 320 {
		t.Errorf("got %v and the guess %d, want 320", err, c.guess)
	}
}
