package dispatch

import (
	"context"
	"reflect"
	"testing"

	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/invoke"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/wire"
)

// fullEndToEnd returns a value for every field, and fails the test if a field has been added without one.
func fullEndToEnd(t *testing.T) wire.EndToEnd {
	t.Helper()
	nesting := (*wire.Nesting)(nil).Enter("outer")
	nesting.Tree = 7
	full := wire.EndToEnd{Headers: wire.Headers{"tenant": "a"}, Nesting: nesting, Crashes: wire.Crashes{Count: 1}}
	for field, value := range reflect.ValueOf(full).Fields() {
		if value.IsZero() {
			t.Fatalf("give EndToEnd.%s a value here, so that the tests notice if it is lost", field.Name)
		}
	}
	return full
}

func TestEndToEndFieldsAreRelayed(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		remote := n.connect("remote", enginetest.Returns("1"), offer(true))
		r := callOfF()
		r.EndToEnd = fullEndToEnd(t)
		wantValue(t, n.call(r), "1", "remote")
		if got, want := remote.Requests()[0].EndToEnd, fullEndToEnd(t); !reflect.DeepEqual(got, want) {
			t.Errorf("the other node decoded %+v, want %+v", got, want)
		}
	})
}

func TestEndToEndFieldsAreInherited(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		var nested wire.Request
		enginetest.Register(t, n.Env, "f", func(ctx context.Context) int {
			invoke.ScopeOf(ctx).Nest(new(job.Origin), &nested)
			return 1
		})
		r := callOfF()
		r.EndToEnd = fullEndToEnd(t)
		wantValue(t, n.call(r), "1", "self")
		want := fullEndToEnd(t)
		want.Nesting = want.Nesting.Enter("f")
		if !reflect.DeepEqual(nested.EndToEnd, want) {
			t.Errorf("the nested request has %+v, want %+v", nested.EndToEnd, want)
		}
	})
}
