package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestCallAll checks that every node that offers the function with the locs answers once,
// with a result or an error.
func TestCallAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 4, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				return nil
			}
			return s.Register("where", func(ctx context.Context) (string, error) {
				if i == 2 {
					return "", mpreg.Errorf(2001, "node %d does not know", i)
				}
				return fmt.Sprint("at ", i), nil
			}, "everywhere", []string{"odd", "even"}[1-i%2])
		}))
		c.WaitConverged()
		for name, client := range map[string]*mpreg.Client{"link": c.Client(), "node": c.Node(0).Client()} {
			all := func(opts ...mpreg.CallOption) []string {
				var got []string
				for r, err := range mpreg.CallAll[string](t.Context(), client.With(opts...), "where") {
					id := ""
					for _, n := range c.Nodes() {
						if n.Name() == r.Node {
							id = n.Server().ID()
						}
					}
					if r.NodeID != id {
						t.Errorf("%s: the id of %q is %q", name, r.Node, r.NodeID)
					}
					if err != nil {
						e := nodetest.AsError(t, err)
						r.Value += fmt.Sprintf("%v at %q", e.Code, e.Node)
					}
					got = append(got, r.Node+": "+r.Value)
				}
				slices.Sort(got)
				return got
			}
			for _, row := range []struct {
				opts []mpreg.CallOption
				want []string
			}{
				{nil, []string{"node-1: at 1", `node-2: mpreg: code 2001 at "node-2"`, "node-3: at 3"}},
				{[]mpreg.CallOption{mpreg.At("odd")}, []string{"node-1: at 1", "node-3: at 3"}},
				{[]mpreg.CallOption{mpreg.At("even", "everywhere")}, []string{`node-2: mpreg: code 2001 at "node-2"`}},
				{[]mpreg.CallOption{mpreg.OnNode("node-3")}, []string{"node-3: at 3"}},
				{[]mpreg.CallOption{mpreg.At("none")}, []string{`: mpreg: unavailable at ""`}},
				{[]mpreg.CallOption{mpreg.OnNode("node-0")}, []string{`: mpreg: unavailable at ""`}},
			} {
				if diff := cmp.Diff(row.want, all(row.opts...)); diff != "" {
					t.Errorf("%s: want -, got +:\n%s", name, diff)
				}
			}
		}
	})
}

// TestCallAllIsConcurrent checks that each reply comes as soon as its node has answered,
// and that leaving the loop cancels the running calls and waits for them.
func TestCallAllIsConcurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int64
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			return s.Register("wait", func(ctx context.Context) (int, error) {
				running.Add(1)
				defer running.Add(-1)
				select {
				case <-time.After(time.Duration(3-i) * time.Second):
					return i, nil
				case <-ctx.Done():
					return 0, ctx.Err()
				}
			})
		}))
		c.WaitConverged()
		client := c.Client()
		start := time.Now()
		var got []int
		for r, err := range mpreg.CallAll[int](t.Context(), client, "wait") {
			testkit.Must(t, err)
			got = append(got, r.Value)
			if took := time.Since(start).Round(100 * time.Millisecond); took != time.Duration(3-r.Value)*time.Second {
				t.Errorf("the reply of %s took %v of fake time", r.Node, took)
			}
		}
		if !slices.Equal(got, []int{2, 1, 0}) {
			t.Errorf("got %v", got)
		}
		for r, err := range mpreg.CallAll[int](t.Context(), client, "wait") {
			if err != nil || r.Value != 2 {
				t.Errorf("got %v, %v; want 2", r, err)
			}
			break
		}
		synctest.Wait()
		if n := running.Load(); n != 0 {
			t.Errorf("%d calls run on", n)
		}
	})
}

// TestCallAllFails checks that there is one pair if no call can be made, and that the
// error of a single node has this node in its Reply.
func TestCallAllFails(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{Name: "n"})
	testkit.Must(t, s.Register("word", func() string { return "seven" }))
	c := nodetest.Connect(t, s.URL())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, row := range []struct {
		name   string
		ctx    context.Context
		client *mpreg.Client
		fn     string
		node   string
		code   mpreg.Code
		says   string
	}{
		{"an unknown function", t.Context(), c, "nope", "", mpreg.Unavailable, "no node provides"},
		{"a context that has ended", ctx, c, "word", "", mpreg.Canceled, ""},
		{"no node", t.Context(), nodetest.Connect(t, testkit.Nowhere), "word", "", mpreg.Unavailable, "cannot connect to"},
		{"a value that does not fit", t.Context(), c, "word", "n", mpreg.InvalidArgument, "cannot decode result into int"},
	} {
		t.Run(row.name, func(t *testing.T) {
			pairs := 0
			for r, err := range mpreg.CallAll[int](row.ctx, row.client, row.fn) {
				pairs++
				if !errors.Is(err, row.code) || r.Node != row.node || r.Value != 0 || !strings.Contains(err.Error(), row.says) {
					t.Errorf("got %+v, %v; want %v, Node %v, 0 and the text %v", r, err, row.code, row.node, row.says)
				}
			}
			if pairs != 1 {
				t.Errorf("%d pairs", pairs)
			}
		})
	}
}

// TestCallAllLocs: every offer is called once, also if a node has several, and locs choose among them.
func TestCallAllLocs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			var all error
			for _, locs := range [][]string{{"red"}, {"red", "large"}, {"blue"}}[i:] {
				all = errors.Join(all, s.Register("f", func() string { return fmt.Sprintf("node-%d%v", i, slices.Sorted(slices.Values(locs))) }, locs...))
			}
			return all
		}))
		for _, row := range []struct {
			opts []mpreg.CallOption
			want []string
		}{
			{nil, []string{"0[blue]", "0[large red]", "0[red]", "1[blue]", "1[large red]", "2[blue]"}},
			{[]mpreg.CallOption{mpreg.At("red")}, []string{"0[large red]", "0[red]", "1[large red]"}},
			{[]mpreg.CallOption{mpreg.At("blue"), mpreg.OnNode("node-1")}, []string{"1[blue]"}},
		} {
			var got []string
			for r, err := range mpreg.CallAll[string](t.Context(), c.Client().With(mpreg.AllLocs()).With(row.opts...), "f") {
				testkit.Must(t, err)
				if want := fmt.Sprint(r.Node, r.Locs); r.Value != want {
					t.Errorf("%s was called instead of %s", r.Value, want)
				}
				got = append(got, strings.TrimPrefix(r.Value, "node-"))
			}
			slices.Sort(got)
			if diff := cmp.Diff(row.want, got); diff != "" {
				t.Error(diff)
			}
		}
	})
}

func TestAllLocsBehindACache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := mpregtest.NewCluster(t, 1).Node(0)
		node.Server().MustRegister("a", func() {})
		node.Server().MustRegister("b", func() {})
		var results sync.Map
		client := node.Client(mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
			return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
				v, err := next(ctx, inv)
				first, _ := results.LoadOrStore(fmt.Sprint(inv.Function, inv.Args), v)
				return first.(mpreg.Value), err
			}
		}))
		for _, function := range []string{"a", "b"} {
			for _, err := range client.With(mpreg.AllLocs()).CallAll(t.Context(), function) {
				testkit.Must(t, err)
			}
		}
	})
}
