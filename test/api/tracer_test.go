package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// spans makes a span of each step of nodes and clients, and keeps them.
type spans struct {
	mu    sync.Mutex
	steps []followed
}

// followed is a step with its parent and its end.
type followed struct {
	mpreg.Step
	parent string
	ended  int
	err    error
}

// follow is a Tracer. The number of a span is one more than its index in steps.
func (s *spans) follow(ctx context.Context, step mpreg.Step) (context.Context, func(error)) {
	parent, _ := mpreg.TraceFromContext(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.steps = append(s.steps, followed{Step: step, parent: parent})
	n := len(s.steps)
	return mpreg.ContextWithTrace(ctx, span(n)), func(err error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.steps[n-1].ended++
		s.steps[n-1].err = err
	}
}

// tree returns the spans in a sorted list, each with those above it, when all have ended.
func (s *spans) tree(t *testing.T) []string {
	t.Helper()
	testkit.Eventually(t, "all spans end", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return !slices.ContainsFunc(s.steps, func(f followed) bool { return f.ended == 0 })
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	path := func(traceparent string) (text string) {
		for traceparent != "" {
			var n int
			if _, err := fmt.Sscanf(traceparent[36:52], "%x", &n); err != nil || n > len(s.steps) {
				return "? " + text
			}
			f := s.steps[n-1]
			text = fmt.Sprintf("/%s %s@%s", f.Kind, f.Function, strings.TrimPrefix(f.Node, "node-")) + text
			traceparent = f.parent
		}
		return text
	}
	var list []string
	for i, f := range s.steps {
		text := path(span(i + 1))
		for _, used := range f.Uses {
			text += " uses " + path(used)
		}
		if f.err != nil {
			e := new(mpreg.Error)
			errors.As(f.err, &e)
			text += " " + e.Code.String()
		}
		if f.ended != 1 {
			text += fmt.Sprintf(" ended %d times", f.ended)
		}
		list = append(list, text)
	}
	s.steps = nil
	slices.Sort(list)
	return list
}

// TestTracer checks that a Tracer is told of each step once, and that its spans are each other's
// parents over all nodes: those of a call that another node runs, of a request whose commands use
// each other's results, of calls that a function makes, and of failures.
func TestTracer(t *testing.T) {
	var s spans
	nodes := nodetest.Trio(t, func(i int, n *mpreg.Server) {
		switch i {
		case 1:
			testkit.Must(t, n.Register("one", func(int) int { return 1 }))
		case 2:
			testkit.Must(t, n.Register("two", func(int) int { return 2 }))
			testkit.Must(t, n.Register("fails", func() error { return errors.New("no") }))
			testkit.Must(t, n.Register("calls", func(ctx context.Context) error {
				_, err := mpreg.FromContext(ctx).Call(ctx, "two", 1)
				return err
			}))
		}
	}, mpreg.WithTracer(s.follow))
	c := nodetest.Connect(t, nodes[0].URL(), mpreg.WithTracer(s.follow))

	_, err := c.Call(t.Context(), "one", 1)
	testkit.Must(t, err)
	call := "/call one@/request one@0"
	if diff := cmp.Diff([]string{"/call one@", call, call + "/hop one@0", call + "/hop one@0/request one@1"}, s.tree(t)); diff != "" {
		t.Errorf("a call (-want +got):\n%s", diff)
	}

	r := mpreg.NewRequest()
	r.Add("two", r.Add("one", r.Add("echo", 1)))
	_, err = c.Do(t.Context(), r)
	testkit.Must(t, err)
	do := "/call @/request @0"
	want := []string{
		"/call @", do,
		do + "/command echo@0",
		do + "/command one@0 uses " + do + "/command echo@0", do + "/command one@0/hop one@0", do + "/command one@0/hop one@0/request one@1",
		do + "/command two@0 uses " + do + "/command one@0", do + "/command two@0/hop two@0", do + "/command two@0/hop two@0/request two@2",
	}
	if diff := cmp.Diff(want, s.tree(t)); diff != "" {
		t.Errorf("a request (-want +got):\n%s", diff)
	}

	_, err = nodes[2].Client().Call(t.Context(), "calls")
	testkit.Must(t, err)
	const outer = "/request calls@2/command calls@2"
	want = []string{"/request calls@2", outer, outer + "/request two@2", outer + "/request two@2/command two@2"}
	if diff := cmp.Diff(want, s.tree(t)); diff != "" {
		t.Errorf("from within a node (-want +got):\n%s", diff)
	}

	if _, err = nodes[0].Client().Call(t.Context(), "fails"); err == nil {
		t.Error("no error")
	}
	failed := "/request fails@0"
	if diff := cmp.Diff([]string{failed + " failed", failed + "/hop fails@0 failed", failed + "/hop fails@0/request fails@2 failed"}, s.tree(t)); diff != "" {
		t.Errorf("a failure (-want +got):\n%s", diff)
	}

	refusing := mpreg.WithInterceptors(func(mpreg.Invoker) mpreg.Invoker {
		return func(context.Context, *mpreg.Invocation) (mpreg.Value, error) { return mpreg.Value{}, errors.New("no") }
	})
	if _, err = nodetest.Connect(t, nodes[0].URL(), mpreg.WithTracer(s.follow), refusing).Call(t.Context(), "one", 1); err == nil {
		t.Error("no error")
	}
	if diff := cmp.Diff([]string{"/call one@ failed"}, s.tree(t)); diff != "" {
		t.Errorf("an interceptor's error (-want +got):\n%s", diff)
	}

	for _, err := range nodetest.Connect(t, nodes[0].URL(), mpreg.WithTracer(s.follow)).Stream(t.Context(), "echo", 1) {
		testkit.Must(t, err)
		break
	}
	if got := s.tree(t); len(got) != 2 || got[0] != "/call echo@" {
		t.Errorf("a stream that was left: %q", got)
	}
}

// TestTracerSteps checks what a Tracer is told of a step besides its place in the tree, and that a
// Tracer need make no span.
func TestTracerSteps(t *testing.T) {
	var s spans
	opt := mpreg.WithTracer(func(ctx context.Context, step mpreg.Step) (context.Context, func(error)) {
		if step.Kind == mpreg.StepRequest {
			return ctx, nil
		}
		return s.follow(ctx, step)
	})
	far := nodetest.Serve(t, mpreg.Config{Name: "far"})
	testkit.Must(t, far.Register("f", seen))
	near := nodetest.Serve(t, mpreg.Config{Name: "near", Peers: []string{far.URL()}}, opt)
	nodetest.Acquainted(t, near, far)
	got, err := mpreg.Call[[]string](t.Context(), nodetest.Connect(t, near.URL(), opt), "f")
	testkit.Must(t, err)
	if got[0] != span(2) {
		t.Errorf("the function has the parent %q", got)
	}
	if url := s.steps[0].URL; url != near.URL() {
		t.Errorf("the client calls %q", url)
	}
	s.tree(t)
	_, err = mpreg.Call[[]string](t.Context(), nodetest.Connect(t, near.URL()+","+testkit.Nowhere, opt), "f")
	testkit.Must(t, err)
	for i, want := range []mpreg.Step{
		{Kind: mpreg.StepCall, Command: "f", Function: "f"},
		{Kind: mpreg.StepHop, Command: "f", Function: "f", Node: "near", NodeID: near.ID(), To: "far", URL: far.URL()},
	} {
		step := s.steps[i].Step
		step.Request = ""
		if diff := cmp.Diff(want, step); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
}
