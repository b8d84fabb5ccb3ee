package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// The two versions of an order have the same name, and so the functions have the same signature.
func oldOrder() any {
	type order struct{ Cents int }
	return func(order) {}
}

func newOrder() any {
	type order struct{ Amount string }
	return func(order) {}
}

func TestDescribeListsVersions(t *testing.T) {
	one, two := func(string) {}, func(string, int) {}
	for name, c := range map[string]struct {
		functions []any // by node
		want      []string
	}{
		"agreement":  {[]any{nil, one, one, one}, []string{"(string) []"}},
		"signatures": {[]any{nil, two, one, two}, []string{"(string) [node-2]", "(string, int) [node-1 node-3]"}},
		"own first":  {[]any{two, one, two, one}, []string{"(string, int) [node-0 node-2]", "(string) [node-1 node-3]"}},
		"fields": {
			[]any{oldOrder(), newOrder(), newOrder(), oldOrder()},
			[]string{"(clustertest_test.order) [node-0 node-3]", "(clustertest_test.order) [node-1 node-2]"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				list, err := mpreg.Call[[]mpreg.Description](t.Context(), providing(t, c.functions), "mpreg.describe", "f")
				testkit.Must(t, err)
				var got []string
				for _, d := range list {
					got = append(got, fmt.Sprint(d.Signature, " ", d.Nodes))
				}
				if diff := cmp.Diff(c.want, got); diff != "" {
					t.Errorf("(-want +got):\n%s", diff)
				}
			})
		})
	}
}

// TestCheckBlamesOnlyTheOtherVersion: the entry node describes both versions, and Check must pick its own.
func TestCheckBlamesOnlyTheOtherVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := providing(t, []any{func(string, int) {}, func(string) {}})
		err := mpreg.Def[func(context.Context, string, int) error]("f").Check(t.Context(), client)
		e, ok := errors.AsType[*mpreg.Error](err)
		if !ok || !cmp.Equal(e.Details["nodes"], []string{"node-1"}) {
			t.Errorf("got %v, want a difference on node-1 only", err)
		}
	})
}

// providing starts a node for each function, which it provides as f, and returns a client of the first.
func providing(t *testing.T, functions []any) *mpreg.Client {
	t.Helper()
	return mpregtest.NewCluster(t, len(functions), mpregtest.Setup(func(i int, s *mpreg.Server) error {
		if functions[i] == nil {
			return nil
		}
		return s.Register("f", functions[i])
	})).ClientOf([]int{0})
}
