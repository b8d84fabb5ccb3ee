package servicetest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

type key string

const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

func TestContextIsTheSameEverywhere(t *testing.T) {
	var openSteps atomic.Int64
	tracer := func(ctx context.Context, _ mpreg.Step) (context.Context, func(error)) {
		openSteps.Add(1)
		return context.WithValue(ctx, key("span"), "span"), func(error) { openSteps.Add(-1) }
	}
	report := func(ctx context.Context) string {
		_, hasDeadline := ctx.Deadline()
		info := mpreg.InfoFromContext(ctx)
		return fmt.Sprintln(ctx.Value(key("caller")), ctx.Value(key("node")), ctx.Value(key("span")),
			hasDeadline, info.Headers["h"], info.Trace == traceparent)
	}
	server := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithTracer(tracer))
	testkit.Must(t, RegisterBilling(server, billingFunc(report)))
	server.MustRegister("plain", report)
	serve(context.WithValue(t.Context(), key("node"), "node"), t, server)

	const want = "<nil> node span true header true\n"
	ctx := mpreg.ContextWithTrace(context.WithValue(t.Context(), key("caller"), "caller"), traceparent)
	options := BillingClient{mpreg.Timeout(time.Minute), mpreg.Header("h", "header")}
	wantReceipt(mpreg.NewContext(ctx, server.Client()), t, options, want)
	wantReceipt(mpreg.NewContext(ctx, nodetest.Connect(t, server.URL())), t, options, want)

	r := mpreg.NewRequest()
	isolated := BillingCharge.Add(r, "ada", Money(1))
	plain := r.Add("plain").After(isolated)
	both := r.Add("echos", isolated.Field("Text"), plain)
	response, err := server.Client().With(options...).Do(ctx, r)
	testkit.Must(t, err)
	if got, err := mpreg.Get[[2]string](response, both); got[0] != want || got[1] != want {
		t.Errorf("in a graph: got %q, %v", got, err)
	}
	testkit.Eventually(t, "every step has ended", func() bool { return openSteps.Load() == 0 })
}

func TestFunctionDoesNotInheritClient(t *testing.T) {
	server := nodetest.Serve(t, mpreg.Config{})
	server.MustRegister("locs", func(ctx context.Context) []string { return mpreg.InfoFromContext(ctx).Locs }, "eu")
	nested := func(ctx context.Context) (int, error) {
		locs, err := mpreg.Call[[]string](ctx, mpreg.FromContext(ctx), "locs")
		return len(locs), err
	}
	server.MustRegister("plain", nested, "eu")
	server.MustRegister("own", func(ctx context.Context) (int, error) {
		return nested(mpreg.NewContext(ctx, mpreg.FromContext(ctx).With(mpreg.At("eu"))))
	}, "eu")
	ctx := mpreg.NewContext(t.Context(), server.Client().With(mpreg.At("eu")))
	for function, want := range map[string]int{"plain": 0, "own": 1} {
		if got, err := mpreg.Call[int](ctx, mpreg.FromContext(ctx), function); got != want || err != nil {
			t.Errorf("%s: its call had %d locs, %v; want %d", function, got, err, want)
		}
	}
	_, err := BillingClient{}.Charge(mpreg.NewContext(ctx, nil), "ada", 1)
	if !errors.Is(err, mpreg.Unavailable) || !strings.Contains(err.Error(), "mpreg.NewContext") {
		t.Errorf("without a client: got %v, want the remedy", err)
	}
}

// appending returns an interceptor that appends a letter to the header "path".
func appending(letter string) mpreg.Interceptor {
	return func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			changed := *inv
			changed.Headers = map[string]string{"path": inv.Headers["path"] + letter}
			return next(ctx, &changed)
		}
	}
}

func TestInterceptorOrder(t *testing.T) {
	shared := mpreg.Intercept(appending("a"), appending("b"))
	server := nodetest.Serve(t, mpreg.Config{}, shared, mpreg.Intercept(appending("c")))
	server.MustRegister("path", func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Headers["path"] })
	own := server.Client()
	for want, client := range map[string]*mpreg.Client{
		"abc":  own,
		"abcd": own.With(mpreg.Intercept(appending("d")), shared),
		"wab":  nodetest.Connect(t, server.URL(), shared, mpreg.WithInterceptors(appending("w"))),
		"":     nodetest.Connect(t, server.URL()),
	} {
		if got, err := mpreg.Call[string](t.Context(), client, "path"); got != want || err != nil {
			t.Errorf("a call: got %q, %v, want %q", got, err, want)
		}
		r := mpreg.NewRequest()
		path := r.Add("path")
		response, err := client.Do(t.Context(), r)
		testkit.Must(t, err)
		if got, err := mpreg.Get[string](response, path); got != want {
			t.Errorf("a graph: got %q, %v, want %q", got, err, want)
		}
	}
}

// BenchmarkCall compares a generated call with one through a handwritten definition. It alternates between them, so that
// noise affects both alike.
func BenchmarkCall(b *testing.B) {
	const handwritten mpreg.Def[func(context.Context, string, Money) (Receipt, error)] = "handwritten.Billing.Charge"
	impl := billingFunc(func(context.Context) string { return "paid" })
	server := nodetest.Serve(b, mpreg.Config{}, mpreg.WithLogger(testkit.Quiet))
	testkit.Must(b, errors.Join(RegisterBilling(server, impl), handwritten.Register(server, impl.Charge, nil)))
	for name, client := range map[string]*mpreg.Client{"in-process": server.Client(), "connected": nodetest.Connect(b, server.URL())} {
		b.Run(name, func(b *testing.B) {
			ctx := mpreg.NewContext(b.Context(), client)
			bindEachTime := func(ctx context.Context, customer string, total Money) (Receipt, error) {
				return handwritten.Bind(client)(ctx, customer, total)
			}
			calls := [...]func(context.Context, string, Money) (Receipt, error){BillingClient{}.Charge, bindEachTime, handwritten.Bind(client)}
			var took [len(calls)]time.Duration
			for b.Loop() {
				for i, call := range calls {
					start := time.Now()
					for range 100 {
						if _, err := call(ctx, "ada", 1); err != nil {
							b.Fatal(err)
						}
					}
					took[i] += time.Since(start)
				}
			}
			b.ReportMetric(float64(took[0])/float64(took[1]), "time/bind-each-time")
			b.ReportMetric(float64(took[0])/float64(took[2]), "time/bind-once")
		})
	}
}

func TestHandlerDoesNotInheritClientOfServe(t *testing.T) {
	server := nodetest.NewServer(t, mpreg.Config{})
	server.Handle("GET /careless", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, err := mpreg.FromContext(r.Context()).Call(r.Context(), "echo", 1)
		w.WriteHeader(mpreg.HTTPStatus(err))
	}))
	serve(mpreg.NewContext(t.Context(), server.Client()), t, server)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http"+strings.TrimPrefix(server.URL(), "ws")+"/careless", nil)
	testkit.Must(t, err)
	request.Close = true
	response, err := new(http.Client).Do(request)
	testkit.Must(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("got %s, want the error for a missing client", response.Status)
	}
}

// serve runs a node with ctx, which must end with the test.
func serve(ctx context.Context, t *testing.T, server *mpreg.Server) {
	served := make(chan error)
	go func() { served <- server.Serve(ctx) }()
	t.Cleanup(func() { testkit.Must(t, <-served) })
	testkit.Must(t, server.Ready(ctx))
}
