package mpreg_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestStoredValuesAreStable checks that later requests do not overwrite a Value that a function
// has stored, wherever in its parameters the function received it.
func TestStoredValuesAreStable(t *testing.T) {
	type Entry struct {
		Doc mpreg.Value `json:"doc"`
	}
	type embedded struct{ Entry }
	type pointer struct {
		Doc *mpreg.Value `json:"doc"`
	}
	const calls = 40
	stored := make(chan mpreg.Value, calls)
	bare := func(doc string) any { return doc }
	keyword := func(doc string) any { return mpreg.Kwargs{"doc": doc} }
	object := func(doc string) any { return map[string]string{"doc": doc} }
	s := nodetest.Serve(t, mpreg.Config{})

	for _, row := range []struct {
		name string
		fn   any
		arg  func(doc string) any
	}{
		{"positional", func(v mpreg.Value) { stored <- v }, bare},
		{"with a context", func(_ context.Context, v mpreg.Value) { stored <- v }, bare},
		{"variadic", func(v ...mpreg.Value) { stored <- v[0] }, bare},
		{"pointer", func(v *mpreg.Value) { stored <- *v }, bare},
		{"field", func(e Entry) { stored <- e.Doc }, object},
		{"map", func(m map[string]mpreg.Value) { stored <- m["doc"] }, object},
		{"keyword", func(e Entry) { stored <- e.Doc }, keyword},
		{"keyword of a pointer", func(e *Entry) { stored <- e.Doc }, keyword},
		{"embedded keyword", func(e embedded) { stored <- e.Doc }, keyword},
		{"pointer keyword", func(e pointer) { stored <- *e.Doc }, keyword},
	} {
		s.MustRegister(row.name, row.fn)
		for _, enc := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
			t.Run(row.name+"/"+enc.Name(), func(t *testing.T) {
				c := nodetest.Connect(t, s.URL(), mpreg.WithCodec(enc))
				var values []mpreg.Value
				for i := range calls {
					_, err := c.Call(t.Context(), row.name, row.arg(fmt.Sprintf("document %02d", i)))
					testkit.Must(t, err)
					values = append(values, <-stored)
				}
				for i, v := range values {
					var got string
					if err := v.Decode(&got); err != nil || got != fmt.Sprintf("document %02d", i) {
						t.Fatalf("document %02d is now %q (%v)", i, got, err)
					}
				}
			})
		}
	}
}

// TestCancelDuringNestedWorkerCall cancels a worker's call just as its nested call returns. The
// cancellation must not reach the request that reuses the nested call's memory.
func TestCancelDuringNestedWorkerCall(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	cancels := make(chan context.CancelFunc, 1)
	s.MustRegister("cancel", func() { (<-cancels)() })
	s.MustRegister("cancel with context", func(context.Context) { (<-cancels)() })
	s.MustRegister("double", func(n int) int { return 2 * n })
	other := nodetest.Connect(t, s.URL())

	worker := testkit.RegisterWorker(t, s.URL(), `{"fun":"report"}`)
	next := func(role string) (u string) {
		for {
			var m struct{ Role, U string }
			testkit.Must(t, json.Unmarshal([]byte(worker.Next()), &m))
			if m.Role == role {
				return m.U
			}
		}
	}

	for i := range 300 {
		ctx, cancel := context.WithCancel(t.Context())
		cancels <- cancel
		report := testkit.Later(func() (mpreg.Value, error) { return s.Client().Call(ctx, "report") })
		worker.Send(fmt.Sprintf(`{"role":"rpc","u":"n%d","on_behalf_of":%q,"cmds":[{"name":"a","fun":%q}]}`,
			i, next("internal-rpc"), []string{"cancel", "cancel with context"}[i%2]))
		if e := nodetest.AsError(t, testkit.Within(t, "the canceled call", report).Err); e.Code != mpreg.Canceled {
			t.Fatalf("canceled call %d: %v", i, e)
		}
		if got, err := mpreg.Call[int](t.Context(), other, "double", i); err != nil || got != 2*i {
			t.Fatalf("call %d of another client = %d, %v", i, got, err)
		}
	}
}

// zeroCopy keeps what its decoding method is given: the input, and a pointer into itself.
type zeroCopy struct {
	input  []byte
	inline [32]byte
	view   []byte
}

func (z *zeroCopy) UnmarshalJSON(data []byte) error {
	z.input, z.view = data, append(z.inline[:0], data...)
	return nil
}

// TestDecodersMayKeepMemory checks that neither a node nor a client reuses memory that it has shown
// to an application's UnmarshalJSON.
func TestDecodersMayKeepMemory(t *testing.T) {
	const calls = 40
	stored := make(chan zeroCopy, 2*calls)
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("store", func(z zeroCopy) mpreg.Value {
		stored <- z
		return codec.Raw(codec.JSON{}, z.input)
	})
	c := nodetest.Connect(t, s.URL())
	for i := range calls {
		z, err := mpreg.Call[zeroCopy](t.Context(), c, "store", i)
		testkit.Must(t, err)
		stored <- z
	}
	for i := range 2 * calls {
		if z, want := <-stored, strconv.Itoa(i/2); string(z.input) != want || string(z.view) != want {
			t.Fatalf("kept value %d is now %q and %q, want %s", i, z.input, z.view, want)
		}
	}
}

// contextLog is a log handler that passes on the context of each record of a panic.
type contextLog struct {
	slog.Handler
	keep func(context.Context)
}

func (contextLog) Enabled(context.Context, slog.Level) bool { return true }
func (h contextLog) WithAttrs([]slog.Attr) slog.Handler     { return h }
func (h contextLog) Handle(ctx context.Context, r slog.Record) error {
	if r.Message == "function panicked" {
		h.keep(ctx)
	}
	return nil
}

// TestKeptContextsAreStable checks that a context describes its own call for as long as any kind of
// application code keeps it.
func TestKeptContextsAreStable(t *testing.T) {
	const calls = 20
	kept := make(chan context.Context, calls)
	keep := func(ctx context.Context) { kept <- ctx }
	observer := func(kind mpreg.EventKind) func(*mpreg.Server) {
		return func(s *mpreg.Server) { s.Observe(func(ctx context.Context, _ mpreg.Event) { keep(ctx) }, kind) }
	}
	for name, row := range map[string]struct {
		function string
		option   mpreg.ServerOption
		setup    func(*mpreg.Server)
	}{
		"function":           {function: "keep"},
		"logger":             {function: "panic", option: mpreg.WithLogger(slog.New(contextLog{slog.DiscardHandler, keep}))},
		"rejection observer": {function: "busy", setup: observer(mpreg.RequestRefused)},
		"authorizer": {function: "echo", option: mpreg.WithAuthorizer(func(ctx context.Context, inv *mpreg.Invocation) error {
			if inv.Function != "busy" {
				keep(ctx)
			}
			return nil
		})},
	} {
		t.Run(name, func(t *testing.T) {
			s := nodetest.Serve(t, mpreg.Config{}, row.option)
			busy := make(chan struct{})
			s.MustRegister("keep", keep)
			s.MustRegister("panic", func(...int) { panic("bug") })
			s.MustRegister("busy", mpreg.Func(func() { busy <- struct{}{}; <-busy }, mpreg.MaxConcurrent(1), mpreg.MaxQueued(-1)))
			if row.setup != nil {
				row.setup(s)
			}
			c := nodetest.Connect(t, s.URL())
			blocked := testkit.Later(func() (mpreg.Value, error) { return c.Call(t.Context(), "busy") })
			<-busy
			var contexts []context.Context
			for i := range calls {
				_, _ = c.With(mpreg.Header("call", strconv.Itoa(i))).Call(t.Context(), row.function) // most are meant to fail
				contexts = append(contexts, testkit.Within(t, "the context", kept))
			}
			close(busy)
			testkit.Must(t, (<-blocked).Err)
			for i, ctx := range contexts {
				<-ctx.Done()
				if info := mpreg.InfoFromContext(ctx); info.Headers["call"] != strconv.Itoa(i) || ctx.Value(t) != nil {
					t.Errorf("the context of call %d describes %+v", i, info)
				}
			}
		})
	}
}

// TestInterceptorCallsNextLate checks that an interceptor can respond first and run the function
// afterwards, as a cache does to refresh an entry.
func TestInterceptorCallsNextLate(t *testing.T) {
	const calls = 20
	refreshes := make(chan func() (mpreg.Value, error), calls)
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			refreshes <- func() (mpreg.Value, error) { return next(context.WithoutCancel(ctx), inv) }
			return mpreg.Value{}, nil
		}
	}))
	c := nodetest.Connect(t, s.URL())
	for i := range calls {
		_, err := c.Call(t.Context(), "echo", i)
		testkit.Must(t, err)
	}
	for i := range calls {
		if v, err := (<-refreshes)(); err != nil || v.String() != strconv.Itoa(i) {
			t.Errorf("refresh %d = %v, %v", i, v, err)
		}
	}
}

// TestAbandonedLocalCallKeepsRequest checks that a call in the node's own process can outlive its caller, whose client
// goes on to make others.
func TestAbandonedLocalCallKeepsRequest(t *testing.T) {
	const calls = 20
	started := make(chan struct{})
	proceed := make(chan struct{})
	seen := make(chan string, calls)
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithInterceptors(func(mpreg.Invoker) mpreg.Invoker {
		return func(_ context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			started <- struct{}{}
			<-proceed
			seen <- fmt.Sprint(inv.Function, " ", inv.Args)
			return mpreg.Value{}, nil
		}
	}))
	c := s.Client()
	want := make(map[string]bool)
	for i := range calls {
		ctx, cancel := context.WithCancel(t.Context())
		call := testkit.Later(func() (mpreg.Value, error) { return c.Call(ctx, "echo", i) })
		<-started
		cancel()
		testkit.Within(t, "the canceled call", call)
		want[fmt.Sprintf("echo [%d]", i)] = true
	}
	close(proceed)
	for range calls {
		got := testkit.Within(t, "an abandoned call", seen)
		if !want[got] {
			t.Errorf("an abandoned call is now %q", got)
		}
		delete(want, got)
	}
}

// TestBuffersFitEverySize makes calls whose messages and results are around the sizes up to which a node reuses memory.
func TestBuffersFitEverySize(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("upper", func(_ context.Context, text string) string { return strings.ToUpper(text) })
	c := nodetest.Connect(t, s.URL()).With(mpreg.Timeout(time.Hour))
	var callers sync.WaitGroup
	for _, letter := range []string{"a", "b", "c", "d"} {
		callers.Go(func() {
			for i := range 60 {
				text := strings.Repeat(letter, i*i*7%9000)
				want := strings.ToUpper(text)
				if got, err := mpreg.Call[string](t.Context(), c, "upper", text); err != nil || got != want {
					t.Errorf("%d bytes became %.20q (%d bytes), %v", len(text), got, len(got), err)
				}
			}
		})
	}
	callers.Wait()
}
