package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"runtime"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func funcAndTyped[A, R any](fn func(A) R) []*mpreg.Function {
	return []*mpreg.Function{mpreg.Func(fn), mpreg.Typed(fn)}
}

// TestTyped: a caller can't tell Typed from Func.
func TestTyped(t *testing.T) {
	type options struct {
		N int `json:"n" validate:"gt=0"`
	}
	once := func(n int) iter.Seq2[int, error] { return func(yield func(int, error) bool) { yield(n, nil) } }
	s := nodetest.Serve(t, mpreg.Config{})
	client := nodetest.Connect(t, s.URL())
	for name, row := range map[string]struct {
		functions []*mpreg.Function
		args      []any
		want      string
	}{
		"result":        {funcAndTyped(strings.ToUpper), []any{"a"}, `"A" <nil>`},
		"wrong type":    {funcAndTyped(strings.ToUpper), []any{1}, "invalid_argument"},
		"keywords":      {funcAndTyped(func(o options) int { return o.N }), []any{mpreg.Kwargs{"n": 2}}, "2 <nil>"},
		"not valid":     {funcAndTyped(func(o options) int { return o.N }), []any{mpreg.Kwargs{"n": -1}}, "not executed"},
		"nil pointer":   {funcAndTyped(func(p *int) *int { return p }), []any{nil}, "null <nil>"},
		"nil interface": {funcAndTyped(func(x any) any { return x }), []any{nil}, "null <nil>"},
		"error":         {funcAndTyped(errors.New), []any{"no ink"}, "failed: no ink"},
		"context":       {funcAndTyped(func(ctx context.Context) bool { return ctx != nil }), nil, "true <nil>"},
		"stream":        {funcAndTyped(once), []any{7}, "[7] <nil>"},
		"panic":         {funcAndTyped(func(n int) int { return 1 / n }), []any{0}, "function panicked"},
		"Goexit":        {funcAndTyped(func(int) int { runtime.Goexit(); return 0 }), []any{0}, "called runtime.Goexit"},
	} {
		var got [2]string
		for i, f := range row.functions {
			testkit.Must(t, s.Register(name, f, fmt.Sprint(i)))
			v, err := client.With(mpreg.At(fmt.Sprint(i))).Call(t.Context(), name, row.args...)
			got[i] = fmt.Sprintf("%s %v", v.Bytes(), err)
		}
		if got[0] != got[1] || !strings.Contains(got[1], row.want) {
			t.Errorf("%s: Func gives %s, Typed %s, want %s", name, got[0], got[1], row.want)
		}
	}
	if err := s.Register("nil", mpreg.Typed[int, int](nil)); err == nil {
		t.Error("a nil function was registered")
	}
}
