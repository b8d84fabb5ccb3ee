package mpreg_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// contextPrinter checks the contexts that application code receives.
type contextPrinter struct {
	t *testing.T

	mu   sync.Mutex
	kept map[string][]context.Context // by recipient
}

// see prints ctx while its call runs. The other verbs must wait, because with them a standard context reads its
// fields without its lock.
func (p *contextPrinter) see(recipient string, ctx context.Context) { //nolint:revive // ctx is data here
	testkit.NoSecret(p.t, recipient, map[string]string{"%v": fmt.Sprintf("%v %+v %s", ctx, ctx, ctx)})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.kept[recipient] = append(p.kept[recipient], ctx)
}

// checkEnded is check for a call that has ended. Until then, its cancellation would race with printing a child.
func (p *contextPrinter) checkEnded(ctx context.Context, recipient string) {
	p.check(ctx, recipient)
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	testkit.NoSecret(p.t, "WithCancel of "+recipient, testkit.Marshaled(canceled))
}

// check prints ctx, and values that contain it, in every form.
func (p *contextPrinter) check(ctx context.Context, recipient string) {
	type key struct{}
	for name, v := range map[string]any{
		"the context": ctx,
		"WithValue":   context.WithValue(ctx, key{}, 1),
		"a struct":    struct{ Context context.Context }{ctx},
	} {
		testkit.NoSecret(p.t, name+" of "+recipient, testkit.Marshaled(v))
	}
}

func (p *contextPrinter) options() []mpreg.ServerOption {
	authorizer := func(ctx context.Context, inv *mpreg.Invocation) error {
		p.see("an authorizer", ctx)
		checkPrinted(p.t, *inv)
		return nil
	}
	return []mpreg.ServerOption{
		mpreg.WithToken(testkit.Secret),
		mpreg.WithAuthenticator(func(ctx context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
			p.see("an authenticator", ctx)
			checkPrinted(p.t, c)
			return mpreg.Identity{Name: "alice", Node: true, Claims: secretValues()}, nil
		}),
		mpreg.WithAuthorizer(authorizer),
		mpreg.WithEntryAuthorizer(authorizer),
		mpreg.WithObserver(func(ctx context.Context, e mpreg.Event) {
			p.see("an observer", ctx)
			checkPrinted(p.t, e)
		}),
		mpreg.WithTracer(func(ctx context.Context, _ mpreg.Step) (context.Context, func(error)) {
			p.see("a tracer", ctx)
			return ctx, nil
		}),
	}
}

func TestPrintedContextsHideSecrets(t *testing.T) {
	const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	p := &contextPrinter{t: t, kept: make(map[string][]context.Context)}
	t.Run("calls", func(t *testing.T) {
		nodes := nodetest.Trio(t, func(i int, s *mpreg.Server) {
			s.Handle("GET /route", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { p.see("a route", r.Context()) }))
			testkit.Must(t, s.Register(fmt.Sprint("f", min(i, 1)), mpreg.Func(func(ctx context.Context) {
				p.check(ctx, "a function")
				p.see("a function", ctx)
				checkOpaque(t, ctx)
				checkOpaque(t, context.WithoutCancel(ctx))
				traced := mpreg.ContextWithTrace(ctx, traceparent, "a="+testkit.Secret)
				p.check(traced, "a trace")
				p.see("a trace", traced)
				checkPrinted(t, mpreg.InfoFromContext(ctx))
				checkOpaque(t, mpreg.FromContext(ctx))
			}, mpreg.Idempotent())))
		}, p.options()...)

		ctx := mpreg.ContextWithTrace(t.Context(), traceparent, "a="+testkit.Secret)
		for _, client := range []*mpreg.Client{nodes[0].Client(), nodetest.Connect(t, nodes[0].URL(), mpreg.WithToken(testkit.Secret))} {
			for _, option := range []mpreg.CallOption{nil, mpreg.Prefer("a"), mpreg.Hedge(time.Nanosecond)} {
				view := client.With(mpreg.Header("api-key", testkit.Secret), mpreg.WaitForRoute(), option)
				graph := mpreg.NewRequest()
				for _, function := range []string{"f0", "f1"} { // local and relayed
					_, err := view.Call(ctx, function)
					testkit.Must(t, err)
					graph.Add(function)
				}
				_, err := view.Do(ctx, graph)
				testkit.Must(t, err)
			}
		}
		for path, method := range map[string]string{"/call/f0": http.MethodPost, "/call/f1": http.MethodPost, "/route": http.MethodGet} {
			r := httptest.NewRequestWithContext(t.Context(), method, path, http.NoBody)
			r.Header.Set("Authorization", "Bearer "+testkit.Secret)
			r.Header.Set("Traceparent", traceparent)
			r.Header.Set("Tracestate", "a="+testkit.Secret)
			w := httptest.NewRecorder()
			nodes[0].HTTP().ServeHTTP(w, r)
			if w.Code != http.StatusOK {
				t.Errorf("%s: got status %d: %s", path, w.Code, w.Body)
			}
		}
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, recipient := range []string{"an authenticator", "an authorizer", "an observer", "a tracer", "a route", "a function", "a trace"} {
		if len(p.kept[recipient]) == 0 {
			t.Errorf("%s was never called", recipient)
		}
		for _, ctx := range p.kept[recipient] {
			p.checkEnded(ctx, recipient)
		}
	}
}

func TestPrintedInterceptorContextHidesSecrets(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			checkOpaque(t, ctx)
			return next(ctx, inv)
		}
	}))
	_, err := s.Client().With(mpreg.Header("api-key", testkit.Secret)).Call(t.Context(), "echos")
	testkit.Must(t, err)
}
