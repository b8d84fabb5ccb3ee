package mpreg_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// traceID is the id of a trace, and span returns the traceparent of one of its spans.
const traceID = "0af7651916cd43dd8448eb211c80319c"

func span(n int) string { return fmt.Sprintf("00-%s-%016x-01", traceID, n) }

// seen is what a function finds of the trace of its call.
func seen(ctx context.Context) []string {
	parent, state := mpreg.TraceFromContext(ctx)
	info := mpreg.InfoFromContext(ctx)
	if parent != info.Trace || state != info.Headers["tracestate"] {
		return []string{"context and Info differ", parent, info.Trace, state, info.Headers["tracestate"]}
	}
	for key := range info.Headers {
		if strings.EqualFold(key, "traceparent") {
			return []string{"it is a header too"}
		}
	}
	return []string{parent, state}
}

// TestTraceparent checks which traceparents a context takes: those of W3C Trace Context, also of
// later versions, and nothing malformed.
func TestTraceparent(t *testing.T) {
	const good = "00-" + traceID + "-b7ad6b7169203331-01"
	for text, valid := range map[string]bool{
		good: true, "00-" + traceID + "-b7ad6b7169203331-00": true,
		"cc" + good[2:]: true, "cc" + good[2:] + "-more": true, "cc" + good[2:] + "more": false, "ff" + good[2:]: false,
		"": false, "hello": false, good[:54]: false, good + "-more": false, strings.ToUpper(good): false,
		"cc" + good[2:] + "-" + strings.Repeat("a", 256): false,
		strings.Replace(good, "-b", "_b", 1):             false, "00-" + strings.Repeat("x", 32) + good[35:]: false,
		"00-" + strings.Repeat("0", 32) + good[35:]: false, good[:36] + strings.Repeat("0", 16) + "-01": false,
	} {
		got, _ := mpreg.TraceFromContext(mpreg.ContextWithTrace(t.Context(), text))
		if valid && got != text || !valid && got != "" {
			t.Errorf("%q became %q", text, got)
		}
	}
}

// TestTracestate checks when a context keeps the tracestate: within one trace, unless there is
// another.
func TestTracestate(t *testing.T) {
	outer := mpreg.ContextWithTrace(t.Context(), span(1), "a=1", "b=2")
	for _, row := range []struct {
		parent, state, want string
	}{
		{span(2), "", "a=1,b=2"},
		{span(2), "c=3", "c=3"},
		{span(2), "c=\n", "a=1,b=2"},
		{strings.Replace(span(2), "0af", "1af", 1), "", ""},
		{"malformed", "c=3", ""},
	} {
		if _, got := mpreg.TraceFromContext(mpreg.ContextWithTrace(outer, row.parent, row.state)); got != row.want {
			t.Errorf("%q, %q: %q, want %q", row.parent, row.state, got, row.want)
		}
	}
}

// TestTraceOfCallers checks that a trace gets from a Go caller to the function, whatever way it
// takes, and that a malformed one does not.
func TestTraceOfCallers(t *testing.T) {
	nodes := nodetest.Trio(t, func(i int, s *mpreg.Server) {
		if i == 2 {
			testkit.Must(t, s.Register("seen", seen))
		}
	})
	c := nodetest.Connect(t, nodes[0].URL())
	ctx := mpreg.ContextWithTrace(t.Context(), span(1), "a=1")
	parsed, err := mpreg.ParseRequest([]byte(`{"u":"1","traceparent":"` + span(3) + `","cmds":[{"name":"seen","fun":"seen"}]}`))
	testkit.Must(t, err)
	for _, row := range []struct {
		name string
		ctx  context.Context
		opts []mpreg.CallOption
		want []string
	}{
		{"none", t.Context(), nil, []string{"", ""}},
		{"context", ctx, nil, []string{span(1), "a=1"}},
		{"header", t.Context(), []mpreg.CallOption{mpreg.Header("TraceParent", span(2)), mpreg.Header("k", "v")}, []string{span(2), ""}},
		{"headers", t.Context(), []mpreg.CallOption{mpreg.Header("traceparent", span(2)), mpreg.Header("Tracestate", "b=2")}, []string{span(2), "b=2"}},
		{"both", ctx, []mpreg.CallOption{mpreg.Header("traceparent", span(2))}, []string{span(2), "a=1"}},
		{"state", ctx, []mpreg.CallOption{mpreg.Header("tracestate", "b=2")}, []string{span(1), "b=2"}},
		{"malformed", t.Context(), []mpreg.CallOption{mpreg.Header("traceparent", "00-1-2-01")}, []string{"", ""}},
	} {
		for where, client := range map[string]*mpreg.Client{"client": c, "node": nodes[1].Client()} {
			got, err := mpreg.Call[[]string](row.ctx, client.With(row.opts...), "seen")
			testkit.Must(t, err)
			if diff := cmp.Diff(row.want, got); diff != "" {
				t.Errorf("%s, %s (-want +got):\n%s", row.name, where, diff)
			}
		}
	}
	response, err := c.Do(t.Context(), parsed)
	testkit.Must(t, err)
	if got := response.Results["seen"].String(); got != fmt.Sprintf("[%q,%q]", span(3), "") {
		t.Errorf("of a parsed request: %s", got)
	}
	ws := testkit.Dial(t, nodes[0].URL(), websocket.Dialer{})
	if got := ws.Results(`{"role":"rpc","u":"1","traceparent":"00-1-2-01","cmds":[{"name":"x","fun":"seen"}]}`); got != `{"x":["",""]}` {
		t.Errorf("a malformed one of a JSON client: %s", got)
	}
}

// TestTraceOfInterceptors checks that an interceptor, of a client or a node, can make its own span
// the parent of what follows: of the function, and of the calls that the function makes, wherever
// they run.
func TestTraceOfInterceptors(t *testing.T) {
	under := func(add int) mpreg.Interceptor {
		return func(next mpreg.Invoker) mpreg.Invoker {
			return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
				parent, _ := mpreg.TraceFromContext(ctx)
				var n int
				_, err := fmt.Sscanf(parent[36:52], "%x", &n)
				testkit.Must(t, err)
				return next(mpreg.ContextWithTrace(ctx, span(n+add)), inv)
			}
		}
	}
	nodes := nodetest.Trio(t, func(i int, s *mpreg.Server) {
		switch i {
		case 1:
			testkit.Must(t, s.Register("seen", seen))
		case 2:
			testkit.Must(t, s.Register("calls", func(ctx context.Context) ([][]string, error) {
				inner, err := mpreg.Call[[]string](ctx, mpreg.FromContext(ctx), "seen")
				if err != nil {
					return nil, err
				}
				other, err := mpreg.Call[[]string](context.WithoutCancel(ctx), mpreg.FromContext(mpreg.ContextWithTrace(ctx, span(0x5000))), "seen")
				if err != nil {
					return nil, err
				}
				elsewhere, err := mpreg.Call[[]string](t.Context(), mpreg.FromContext(mpreg.ContextWithTrace(ctx, span(0x5000))), "seen")
				return [][]string{seen(ctx), inner, other, elsewhere}, err
			}))
		}
	}, mpreg.WithInterceptors(under(0x10)))
	c := nodetest.Connect(t, nodes[0].URL(), mpreg.WithInterceptors(under(1)))
	got, err := mpreg.Call[[][]string](mpreg.ContextWithTrace(t.Context(), span(0x100), "a=1"), c, "calls")
	testkit.Must(t, err)
	want := [][]string{
		{span(0x111), "a=1"},
		{span(0x121), "a=1"},
		{span(0x121), "a=1"},  // the context of the call counts
		{span(0x5010), "a=1"}, // it says nothing of traces, so that of FromContext counts
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestTraceOfWorkers checks that a worker gets the trace that the interceptors of its node have
// left, and that its own calls have theirs.
func TestTraceOfWorkers(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			return next(mpreg.ContextWithTrace(ctx, span(2), "b=2"), inv)
		}
	}))
	worker := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	asked := make(chan error, 1)
	go func() {
		_, err := nodetest.Connect(t, s.URL()).Call(mpreg.ContextWithTrace(t.Context(), span(1)), "f")
		asked <- err
	}()
	call := worker.NextCall()
	if got := call.Text; !strings.Contains(got, `"traceparent":"`+span(2)+`"`) || !strings.Contains(got, `"tracestate":"b=2"`) {
		t.Errorf("the worker got %s", got)
	}
	worker.Respond(call, "1")
	testkit.Must(t, <-asked)
}
