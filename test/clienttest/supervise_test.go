package clienttest_test

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// worker returns the command of the script worker.
func (l language) worker() *exec.Cmd { return l.script("worker") }

// workerPool is a node with supervised workers in one language.
type workerPool struct {
	t      *testing.T
	s      *mpreg.Server
	log    *testkit.Journal
	stop   func() error
	client *mpreg.Client // waits for the workers
	prefix string        // of their functions
}

func supervised(t *testing.T, n int, cfg mpreg.Config, all ...language) workerPool {
	t.Helper()
	c := workerPool{t: t, log: &testkit.Journal{All: true}, prefix: strings.ToLower(all[0].name) + "_"}
	c.s = nodetest.NewServer(t, cfg, mpreg.WithLogger(c.log.Logger()))
	for _, l := range all {
		testkit.Must(t, c.s.Supervise(n, l.worker, "supervised"))
	}
	c.stop = nodetest.Run(t, c.s)
	c.client = c.s.Client().With(mpreg.WaitForRoute(), mpreg.Timeout(testkit.Patience))
	return c
}

func call[T any](c workerPool, fn string, args ...any) T {
	c.t.Helper()
	v, err := mpreg.Call[T](c.t.Context(), c.client, c.prefix+fn, args...)
	testkit.Must(c.t, err)
	return v
}

// logs waits until the log has a line.
func (c workerPool) logs(want string) {
	c.t.Helper()
	testkit.Eventually(c.t, "the log has "+want, func() bool { return slices.Contains(c.log.Take(), want) })
}

// TestSupervised: a node runs workers in each language, and they can do all that a worker can.
func TestSupervised(t *testing.T) {
	eachLanguage(t, func(t *testing.T, l language) {
		c := supervised(t, 1, mpreg.Config{}, l)
		if got := call[[]string](c, "letters", "abc"); !slices.Equal(got, []string{"a", "b", "c"}) {
			t.Errorf("a list: %q", got)
		}
		next := 0
		for n, err := range mpreg.Stream[int](t.Context(), c.client, c.prefix+"count") {
			testkit.Must(t, err)
			if n != next {
				t.Fatalf("got %d, want %d", n, next)
			}
			if next++; next == 100 {
				break
			}
		}
		c.logs("INFO closed")
		if l.name == "Python" {
			for _, err := range mpreg.Stream[string](t.Context(), c.client, "python_letters", strings.Repeat("x", 1000)) {
				testkit.Must(t, err)
				break
			}
			c.logs("INFO no more letters")
		}
		if got := call[[]int](c, "count", 3); !slices.Equal(got, []int{0, 1, 2}) {
			t.Errorf("a stream as a list: %v", got)
		}
		_, err := c.s.Client().Call(t.Context(), c.prefix+"busy")
		if e := nodetest.AsError(t, err); e.Code != mpreg.ResourceExhausted || e.Executed != mpreg.ExecutedNo || e.Message != "the GPU is taken" {
			t.Errorf("got %v, want resource_exhausted, executed no and Message %q", e, "the GPU is taken")
		}
		for _, size := range []string{"small", "large"} {
			got, err := mpreg.Call[string](t.Context(), c.client.With(mpreg.At(size, "supervised")), c.prefix+"size")
			if got != size || err != nil {
				t.Errorf("at %s: %q, %v", size, got, err)
			}
		}
		var started atomic.Bool
		c.s.Observe(func(context.Context, mpreg.Event) { started.Store(true) }, mpreg.CommandStarted)
		last := testkit.Later(func() (float64, error) { return mpreg.Call[float64](t.Context(), c.client, c.prefix+"sleep", 0.5) })
		testkit.Eventually(t, "the call runs", started.Load)
		testkit.Must(t, c.stop())
		if got := testkit.Within(t, "the last answer", last); got.Value != 0.5 || got.Err != nil {
			t.Errorf("a call when the node drains: %v", got)
		}
		for _, line := range c.log.Final(t) {
			if strings.HasPrefix(line, "WARN") {
				t.Errorf("the workers did not end in peace: %s", line)
			}
		}
	})
}

// TestLargeAndLongCalls: neither a large call nor one that is longer than a node waits for a sign of life ends a
// worker.
func TestLargeAndLongCalls(t *testing.T) {
	eachLanguage(t, func(t *testing.T, l language) {
		// Workers are real processes, so the timeout must allow for a busy machine.
		c := supervised(t, 1, mpreg.Config{PingInterval: 500 * time.Millisecond, PingTimeout: 4 * time.Second}, l)
		before := call[int](c, "pid")
		const size = 3 << 20
		if got := call[int](c, "length", strings.Repeat("x", size)); got != size {
			t.Errorf("%d characters came", got)
		}
		if got := call[float64](c, "sleep", 6); got != 6 {
			t.Errorf("got %v, want 6", got)
		}
		if after := call[int](c, "pid"); after != before {
			t.Errorf("the worker is another: %d, and was %d", after, before)
		}
	})
}

// TestWorkersKilled: when one of two workers is killed under load, every idempotent call has its result.
func TestWorkersKilled(t *testing.T) {
	const kills, callers = 3, 8
	eachLanguage(t, func(t *testing.T, l language) {
		c := supervised(t, 2, mpreg.Config{}, l)
		over := make(chan struct{})
		var running sync.WaitGroup
		var total atomic.Int64
		for caller := range callers {
			running.Go(func() {
				for n := 0; ; n++ {
					select {
					case <-over:
						return
					default:
					}
					if got, err := mpreg.Call[int](t.Context(), c.client, c.prefix+"sum", []int{caller, n}); got != caller+n || err != nil {
						t.Errorf("call %d of %d: %d, %v", n, caller, got, err)
						return
					}
					total.Add(1)
				}
			})
		}
		for range kills {
			testkit.Eventually(t, "both work", func() bool { return nodetest.Status(t, c.s).LinkKinds.Workers == 2 })
			p, err := os.FindProcess(call[int](c, "pid"))
			testkit.Must(t, err)
			testkit.Must(t, p.Kill())
			testkit.Eventually(t, "one is gone", func() bool { return nodetest.Status(t, c.s).LinkKinds.Workers == 1 })
		}
		close(over)
		running.Wait()
		t.Logf("%d calls, of which %d were retried", total.Load(), nodetest.Status(t, c.s).Retries)
	})
}

// TestLanguages: one request has functions in Go and in each other language, and no command says where it
// runs.
func TestLanguages(t *testing.T) {
	c := supervised(t, 1, mpreg.Config{}, inPython(t), inJavaScript(t))
	testkit.Must(t, c.s.Register("halves", func(text string) []string { return []string{text[:len(text)/2], text[len(text)/2:]} }))
	r := mpreg.NewRequest()
	halves := r.Add("halves", "mississippi")
	letters := r.Add("javascript_letters", halves.Field("1"))
	sum := r.Add("python_sum", []any{r.Add("python_length", halves.Field("0")), r.Add("javascript_length", letters)})
	response, err := c.client.Do(t.Context(), r)
	testkit.Must(t, err)
	if got, err := mpreg.Get[int](response, sum); got != len("mississippi") || err != nil {
		t.Errorf("got %d, %v", got, err)
	}
}

// TestThreads: functions of JavaScript that compute for long run beside the event loop.
func TestThreads(t *testing.T) {
	c := supervised(t, 1, mpreg.Config{}, inJavaScript(t))
	ctx, cancel := context.WithCancel(t.Context())
	endless := testkit.Later(func() (mpreg.Value, error) { return c.client.Call(ctx, "javascript_forever") })
	for n, want := range map[int]bool{7919: true, 7917: false} {
		if got := call[bool](c, "prime", n); got != want {
			t.Errorf("%d: %t, want %v", n, got, want)
		}
	}
	cancel() // which ends its thread; otherwise the process could not end in peace
	testkit.Within(t, "the canceled call", endless)
	_, err := c.s.Client().Call(t.Context(), "javascript_prime", 1)
	if e := nodetest.AsError(t, err); e.Code != 2001 || e.Message != "1 is too small" {
		t.Errorf("got %v, want 2001 and Message %q", e, "1 is too small")
	}
	testkit.Must(t, c.stop())
	if lines := strings.Join(c.log.Final(t), "\n"); strings.Contains(lines, "WARN") {
		t.Errorf("the log has\n%s", lines)
	}
}
