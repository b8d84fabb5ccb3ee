package mpreg_test

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/memlimit"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// tinyLimit is less memory than any process uses, so a node has room for only one request.
const tinyLimit = 1 << 20

// An opaque value has a size that is known only once it is encoded.
type opaque struct{ size int }

func (o opaque) MarshalText() ([]byte, error) { return []byte(strings.Repeat("x", o.size)), nil }

func (*opaque) UnmarshalText([]byte) error { return nil }

// An unencodable value fails a call that encodes it with another error than resource_exhausted.
type unencodable struct {
	Text  string
	Fails failsToEncode
}

type failsToEncode struct{}

func (failsToEncode) MarshalText() ([]byte, error) { return nil, errors.New("encoded") }

func (*failsToEncode) UnmarshalText([]byte) error { return nil }

func oneItem[T any](item T) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) { yield(item, nil) }
}

// newLimitedNode returns a node whose function "nested" calls another of its functions, so that two requests are running.
func newLimitedNode(t *testing.T, cfg mpreg.Config, log *slog.Logger) *mpregtest.Cluster {
	debug.FreeOSMemory() // the untouched buffers of earlier tests would count as free memory, even under tinyLimit
	large := strings.Repeat("x", 100<<10)
	return mpregtest.NewCluster(t, 1,
		mpregtest.Config(func(_ int, c *mpreg.Config) {
			c.MemoryLimitBytes = cfg.MemoryLimitBytes
			c.MaxInFlightBytes = cfg.MaxInFlightBytes
		}),
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{mpreg.WithLogger(log)} }),
		mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			s.MustRegister("block", func(ctx context.Context) { <-ctx.Done() })
			s.MustRegister("small", func(string) string { return "small" })
			s.MustRegister("result", func(string) unencodable { return unencodable{Text: large} })
			s.MustRegister("opaque result", func(string) opaque { return opaque{len(large)} })
			s.MustRegister("item", func(string) iter.Seq2[unencodable, error] { return oneItem(unencodable{Text: large}) })
			s.MustRegister("opaque item", func(string) iter.Seq2[opaque, error] { return oneItem(opaque{len(large)}) })
			s.MustRegister("nested", func(ctx context.Context, function string, size int) (executed string, err error) {
				for _, failure := range mpreg.Stream[any](ctx, mpreg.FromContext(ctx), function, large[:size]) {
					err = failure
				}
				if e, ok := errors.AsType[*mpreg.Error](err); ok && e.Details["reason"] == "memory" {
					return e.Executed.String(), nil
				}
				return "served", err
			})
			return nil
		}))
}

func TestLargeValuesNeedMemory(t *testing.T) {
	for _, test := range []struct {
		function string
		size     int
		cfg      mpreg.Config
		want     string
	}{
		{"small", 10, mpreg.Config{MemoryLimitBytes: tinyLimit}, "served"},
		{"small", 100 << 10, mpreg.Config{MemoryLimitBytes: tinyLimit}, "no"},
		{"result", 0, mpreg.Config{MemoryLimitBytes: tinyLimit}, "yes"},
		{"item", 0, mpreg.Config{MemoryLimitBytes: tinyLimit}, "yes"},
		{"opaque result", 0, mpreg.Config{MemoryLimitBytes: tinyLimit}, "yes"},
		{"opaque item", 0, mpreg.Config{MemoryLimitBytes: tinyLimit}, "yes"},
		{"opaque item", 100 << 10, mpreg.Config{MemoryLimitBytes: tinyLimit, MaxInFlightBytes: 1 << 30}, "served"},
		{"opaque item", 100 << 10, mpreg.Config{MemoryLimitBytes: 1 << 40}, "served"},
		{"opaque item", 100 << 10, mpreg.Config{MemoryLimitBytes: -1}, "served"},
	} {
		synctest.Test(t, func(t *testing.T) {
			client := newLimitedNode(t, test.cfg, testkit.Quiet).Client()
			got, err := mpreg.Call[string](t.Context(), client, "nested", test.function, test.size)
			if got != test.want || err != nil {
				t.Errorf("%s with %d bytes, under a limit of %d: got %q, %v, want %q", test.function, test.size, test.cfg.MemoryLimitBytes, got, err, test.want)
			}
		})
	}
}

func TestOperatorsSeeRejectionsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log testkit.Journal
		cluster := newLimitedNode(t, mpreg.Config{MemoryLimitBytes: tinyLimit}, log.Logger())
		client := cluster.Client()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _, _ = client.Call(ctx, "block") }()
		synctest.Wait()
		const calls = 5
		for range calls {
			_, err := client.Call(ctx, "small", "")
			testkit.WantError(t, "a second call", err, mpreg.ResourceExhausted, mpreg.ExecutedNo)
		}
		synctest.Wait()

		status := cluster.Node(0).Server().Status()
		if status.MemoryRejections != calls || status.Refused["in_flight"] != calls {
			t.Errorf("got %d rejections for memory among %v, want %d", status.MemoryRejections, status.Refused, calls)
		}
		refused := slices.DeleteFunc(status.Symptoms, func(s mpreg.Symptom) bool { return s.Kind != "refused" })
		if len(refused) != 1 || refused[0].Subject != "memory" || !strings.Contains(refused[0].Cause, "limit of 1 MiB") {
			t.Errorf("got the symptoms %+v, want one that names the memory limit", refused)
		}
		if text := strings.Join(log.Take(), "\n"); strings.Count(text, "rejecting work near the memory limit") != 1 || !strings.Contains(text, "free_bytes=") {
			t.Errorf("got the log %s, want one warning with the figures", text)
		}
	})
}

func TestMemoryLimitInTheWrongUnit(t *testing.T) {
	_, err := mpreg.NewServer(mpreg.Config{MemoryLimitBytes: 512})
	if err == nil || !strings.Contains(err.Error(), "MemoryLimitBytes") {
		t.Errorf("got %v, want an error that names the setting", err)
	}
}

// A collectingGauge has room for a few results, unless a garbage collection is running.
type collectingGauge struct{ collecting atomic.Bool }

func (g *collectingGauge) Read(int64, int64) memlimit.Reading { return g.Measure() }

func (*collectingGauge) Recount() {}

func (g *collectingGauge) Measure() memlimit.Reading {
	r := memlimit.Reading{Available: 1 << 20, Free: 1 << 20}
	if g.collecting.Load() {
		r.Collection = make(chan struct{})
	}
	return r
}

func TestCallsThatWaitForMemoryAreAllServed(t *testing.T) {
	for name, options := range map[string][]mpreg.FuncOption{
		"unlimited":     nil,
		"MaxConcurrent": {mpreg.MaxConcurrent(2), mpreg.MaxQueued(1000)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var gauge collectingGauge
				var runs atomic.Int64
				client := mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
					controllerOf(s).SetHardLimit(&gauge, admission.ExplicitSettings{})
					s.MustRegister("small", func() {})
					return s.Register("large", mpreg.Func(func() []byte {
						runs.Add(1)
						testkit.Delay(2 * time.Millisecond)
						return make([]byte, 40<<10)
					}, options...))
				})).Client(mpreg.Timeout(20 * time.Second))
				call := func(function string) {
					if _, err := client.Call(t.Context(), function); err != nil {
						t.Errorf("%s: got %v, want a result", function, err)
					}
				}
				call("large")
				gauge.collecting.Store(true)
				var calls sync.WaitGroup
				for range 200 {
					calls.Go(func() { call("large") })
				}
				testkit.Pass(3 * time.Second) // so long that their reservations expire
				call("small")
				if runs.Load() != 1 {
					t.Errorf("%d calls have run during the collection, want none", runs.Load()-1)
				}
				gauge.collecting.Store(false)
				calls.Wait()
			})
		})
	}
}

// A fillingGauge has plenty of room, until the process is full.
type fillingGauge struct{ full atomic.Bool }

func (g *fillingGauge) Read(int64, int64) memlimit.Reading { return g.Measure() }

func (*fillingGauge) Recount() {}

func (g *fillingGauge) Measure() memlimit.Reading {
	if g.full.Load() {
		return memlimit.Reading{}
	}
	return memlimit.Reading{Available: 1 << 30, Free: 1 << 30, Unused: 1 << 30}
}

// The JSON protocol copies a result into its response, whereas the binary protocol sends the result's own bytes.
func TestOnlyAJSONResponseNeedsMemoryOfItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gauge fillingGauge
		fillAfterCall := mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
			return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
				v, err := next(ctx, inv)
				gauge.full.Store(inv.Function == "large")
				return v, err
			}
		})
		cluster := mpregtest.NewCluster(t, 1,
			mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{fillAfterCall} }),
			mpregtest.Setup(func(_ int, s *mpreg.Server) error {
				controllerOf(s).SetHardLimit(&gauge, admission.ExplicitSettings{})
				s.MustRegister("block", func(ctx context.Context) { <-ctx.Done() })
				return s.Register("large", func() string { return strings.Repeat("x", 100<<10) })
			}))
		client := cluster.Client()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _, _ = client.Call(ctx, "block") }() // a request that has the node to itself always fits
		synctest.Wait()

		_, err := client.Call(ctx, "large")
		testkit.Must(t, err)

		gauge.full.Store(false)
		socket := testkit.Dial(t, cluster.Node(0).URL(), websocket.Dialer{NetDialContext: cluster.Dial})
		socket.Send(testkit.Request(`{"name":"a","fun":"large"}`))
		got := testkit.ReadAnswer(t, socket.Next())
		if got.Error == nil || got.Error.Details["reason"] != "memory" || got.Error.Details["executed"] != "yes" {
			t.Errorf("got %.200s, want an error for a lack of memory, after the function has run", got.Text)
		}
	})
}

// A settableGauge has the free memory that a test gives it.
type settableGauge struct{ free atomic.Int64 }

func (g *settableGauge) Read(int64, int64) memlimit.Reading { return g.Measure() }

func (*settableGauge) Recount() {}

func (g *settableGauge) Measure() memlimit.Reading {
	free := g.free.Load()
	return memlimit.Reading{Available: 1 << 30, Free: free, Unused: free}
}

func TestResultInAGraphMayUseMoreOfTheMargin(t *testing.T) {
	const held, halfOfMargin = 15 << 20, 5 << 20 // the margin is a third of two copies of what the node holds
	synctest.Test(t, func(t *testing.T) {
		var gauge settableGauge
		gauge.free.Store(1 << 30)
		node := mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			controllerOf(s).SetHardLimit(&gauge, admission.ExplicitSettings{})
			s.MustRegister("block", func(ctx context.Context) { <-ctx.Done() })
			return s.Register("large", func(int) string {
				gauge.free.Store(halfOfMargin)
				return strings.Repeat("x", 100<<10)
			})
		})).Node(0)
		controllerOf(node.Server()).AddBytes(nil, held)
		defer controllerOf(node.Server()).AddBytes(nil, -held)
		client := node.Client()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _, _ = client.Call(ctx, "block") }() // a request that has the node to itself always fits
		synctest.Wait()

		_, err := client.Call(ctx, "large", 1)
		if e, ok := errors.AsType[*mpreg.Error](err); !ok || e.Details["reason"] != "memory" {
			t.Errorf("a single call got %v, want an error for a lack of memory", err)
		}

		gauge.free.Store(1 << 30)
		r := mpreg.NewRequest()
		r.Add("large", r.Add("echo", 1))
		_, err = client.Do(ctx, r)
		testkit.Must(t, err)
	})
}
