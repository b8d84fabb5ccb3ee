package clustertest_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// forwardingHooks are the hooks of a node that forwards a call.
var forwardingHooks = []string{
	"authorizer", "tracer", string(mpreg.RequestStarted), string(mpreg.CommandStarted), string(mpreg.CommandFinished), string(mpreg.RequestEnded),
}

// A hookRig is a cluster whose node 0 has one hook, and forwards calls of f to node 1.
type hookRig struct {
	*mpregtest.Cluster
	client *mpreg.Client
	action atomic.Pointer[func(context.Context)] // what the hook does; may be nil
}

// newHookRig returns a cluster whose hook has proved fast, so that it may run on a read goroutine.
func newHookRig(t *testing.T, hook string) *hookRig {
	t.Helper()
	c := new(hookRig)
	act := func(ctx context.Context) {
		if action := c.action.Load(); action != nil {
			(*action)(ctx)
		}
	}
	c.Cluster = mpregtest.NewCluster(t, 2, onRemoteNodes("f", echo), mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
		switch {
		case i == 0 && hook == "authorizer":
			return []mpreg.ServerOption{mpreg.WithEntryAuthorizer(func(ctx context.Context, _ *mpreg.Invocation) error { act(ctx); return nil })}
		case i == 0 && hook == "tracer":
			return []mpreg.ServerOption{mpreg.WithTracer(func(ctx context.Context, step mpreg.Step) (context.Context, func(error)) {
				if step.Kind == mpreg.StepHop {
					act(ctx)
				}
				return ctx, nil
			})}
		}
		return nil
	}))
	if hook != "authorizer" && hook != "tracer" {
		c.Node(0).Server().Observe(func(ctx context.Context, _ mpreg.Event) { act(ctx) }, mpreg.EventKind(hook))
	}
	c.client = c.Node(0).Client(mpreg.WithoutDiscovery(), mpreg.Timeout(time.Minute))
	for range 100 {
		c.call(t)
	}
	testkit.Pass(time.Second)
	return c
}

func (c *hookRig) call(t *testing.T) {
	if n, err := mpreg.Call[int](t.Context(), c.client, "f", 7); n != 7 || err != nil {
		t.Errorf("got %d, %v; want 7", n, err)
	}
}

// once makes the hook perform an action on its next call.
func (c *hookRig) once(action func(context.Context)) {
	c.action.Store(new(func(ctx context.Context) {
		if c.action.Swap(nil) != nil {
			action(ctx)
		}
	}))
}

// overlap makes the hook take d, and returns the peak number of its concurrent calls.
func (c *hookRig) overlap(d time.Duration) (peak func() int) {
	var mu sync.Mutex
	var running, most int
	add := func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		running += n
		most = max(most, running)
		return most
	}
	c.action.Store(new(func(context.Context) {
		add(1)
		testkit.Pass(d)
		add(-1)
	}))
	return func() int { return add(0) }
}

func forEachHook(t *testing.T, test func(*testing.T, *hookRig)) {
	for _, hook := range forwardingHooks {
		inBubble(t, hook, func(t *testing.T) { test(t, newHookRig(t, hook)) })
	}
}

func TestBlockedHookStallsNoOtherCall(t *testing.T) {
	forEachHook(t, func(t *testing.T, c *hookRig) {
		entered, gate := make(chan struct{}), make(chan struct{})
		c.once(func(context.Context) { close(entered); <-gate })
		var wg sync.WaitGroup
		wg.Go(func() { c.call(t) })
		<-entered
		c.call(t)
		close(gate)
		wg.Wait()
	})
}

// TestSlowHooksOverlap uses a hook that is too fast for a link's watchdog, but would limit its throughput.
func TestSlowHooksOverlap(t *testing.T) {
	forEachHook(t, func(t *testing.T, c *hookRig) {
		const calls = 20
		peak := c.overlap(300 * time.Microsecond)
		for range 4 { // the node notices
			c.call(t)
			testkit.Pass(time.Second)
		}
		var wg sync.WaitGroup
		for range calls {
			wg.Go(func() { c.call(t) })
		}
		wg.Wait()
		if testkit.Pass(time.Second); peak() != calls {
			t.Errorf("%d of %d calls of the hook overlapped", peak(), calls)
		}
	})
}

func TestHooksOfParallelCommandsOverlap(t *testing.T) {
	for _, hook := range []string{"authorizer", "tracer", string(mpreg.CommandStarted)} {
		inBubble(t, hook, func(t *testing.T) {
			const commands = 20
			c, r := newHookRig(t, hook), mpreg.NewRequest()
			peak := c.overlap(300 * time.Microsecond)
			for i := range commands {
				r.Add("f", i)
			}
			if _, err := c.client.Do(t.Context(), r); err != nil || peak() != commands {
				t.Errorf("%d of %d calls of the hook overlapped: %v", peak(), commands, err)
			}
		})
	}
}

// TestHookMakesCall checks a hook that needs the connection whose read goroutine it may occupy.
func TestHookMakesCall(t *testing.T) {
	forEachHook(t, func(t *testing.T, c *hookRig) {
		for _, client := range []*mpreg.Client{c.client, c.Node(0).Server().Client()} {
			nested := make(chan error, 1)
			c.once(func(ctx context.Context) {
				_, err := client.Call(context.WithoutCancel(ctx), "f", 1)
				nested <- err
			})
			c.call(t)
			testkit.Must(t, <-nested)
		}
	})
}

func TestHookCallsGoexit(t *testing.T) {
	forEachHook(t, func(t *testing.T, c *hookRig) {
		single, sequence, parallel := mpreg.NewRequest(), mpreg.NewRequest(), mpreg.NewRequest()
		single.Add("f", 1)
		sequence.Add("f", sequence.Add("f", 1))
		parallel.Add("f", 1)
		parallel.Add("f", 2)
		for _, r := range []*mpreg.Request{single, sequence, parallel} {
			c.once(func(context.Context) { runtime.Goexit() })
			if _, err := c.client.Do(t.Context(), r); err != nil && !errors.Is(err, mpreg.Internal) {
				t.Errorf("got %v", err)
			}
			testkit.Pass(time.Second)
			c.call(t)
		}
		if testkit.Pass(time.Second); nodetest.Status(t, c.Node(0).Server()).InFlight > 1 { // the status call counts
			t.Error("a request is still in flight")
		}
	})
}

func TestRelayedCallsNeedNoGoroutines(t *testing.T) {
	const calls, token = 2000, "0123456789abcdef0123456789abcdef"
	name := filepath.Join(t.TempDir(), "access.toml")
	rules := fmt.Sprintf("[[caller]]\nname = \"all\"\ntoken = \"sha256:%x\"\ncall = [\"*\"]\nnode = true\n", sha256.Sum256([]byte(token)))
	testkit.Must(t, os.WriteFile(name, []byte(rules), 0o600))
	for _, secured := range []bool{false, true} {
		inBubble(t, fmt.Sprint("secured=", secured), func(t *testing.T) {
			file, err := access.Open(name)
			testkit.Must(t, err)
			c := mpregtest.NewCluster(t, 2, onRemoteNodes("f", echo), mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
				if !secured {
					return nil
				}
				return append(file.Options(testkit.Quiet), mpreg.WithToken(token))
			}))
			if secured { // as mpregprom does
				c.Node(0).Server().Observe(func(context.Context, mpreg.Event) {}, mpreg.CommandFinished, mpreg.CommandFailed)
			}
			ws, response, err := (&websocket.Dialer{NetDialContext: c.Dial}).Dial(c.Node(0).URL(), http.Header{"Authorization": {"Bearer " + token}})
			testkit.Must(t, err)
			testkit.Must(t, response.Body.Close())
			defer ws.Close()
			send := func(n int) {
				for i := range n {
					testkit.Must(t, ws.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, `{"role":"rpc","u":"%d","cmds":[{"name":"f","fun":"f","args":[1]}]}`, i)))
				}
			}
			receive := func(n int) {
				for range n {
					var answer testkit.Answer
					if testkit.Must(t, ws.ReadJSON(&answer)); answer.Error != nil {
						t.Fatal(answer.Error.Message)
					}
				}
			}
			for range 100 { // until the hooks have proved fast
				send(1)
				receive(1)
			}
			before := runtime.NumGoroutine()
			c.Node(1).Freeze()
			send(calls)
			testkit.Pass(10 * time.Millisecond)
			added := runtime.NumGoroutine() - before
			if inFlight := nodetest.Status(t, c.Node(0).Server()).InFlight; added > calls/20 || inFlight < calls {
				t.Errorf("%d calls in flight use %d goroutines", inFlight, added)
			}
			c.Node(1).Thaw()
			receive(calls)
		})
	}
}
