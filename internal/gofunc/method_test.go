package gofunc_test

import (
	"context"
	"reflect"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/generated"
	"github.com/mpreg/mpreg/internal/gofunc"
)

// A memory limit must see a large result before it is encoded, although its own JSON would hide it.
func TestGuessOfAMethodsResultHasItsHiddenFields(t *testing.T) {
	type own struct {
		Local  string `mpreg:"-"`
		Hidden string `json:"-"`
		Boxed  *[]byte
	}
	m := &generated.Method{Type: reflect.TypeFor[func(context.Context) own]()}
	m.Complete(generated.NewForm([]string{"gofunc_test.own.Hidden"}, nil))
	result := own{Local: "a", Hidden: strings.Repeat("b", 20), Boxed: new(make([]byte, 300))}
	f := newFunc(t, gofunc.Method{Method: m, Run: func(*gofunc.MethodCall) (reflect.Value, error) { return reflect.ValueOf(result), nil }})
	c := new(guessingCaller)
	if _, err := f.Call(t.Context(), nil, nil, c); err != nil || c.guess != 320 {
		t.Errorf("got %v and the guess %d, want 320", err, c.guess)
	}
}
