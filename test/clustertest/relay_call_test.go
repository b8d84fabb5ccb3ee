package clustertest_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// These tests cover calls to functions that only other nodes offer. The read loop of the
// caller's link relays them.

// TestRelayedCallEnds checks that the function's context is canceled with the caller's, and
// that the relaying node retains no state.
func TestRelayedCallEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := make(chan error, 1)
		c := mpregtest.NewCluster(t, 2, onRemoteNodes("wait", func(ctx context.Context) { <-ctx.Done(); ended <- ctx.Err() }))
		client := c.Node(0).Client()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		e := nodetest.AsError(t, failureOf(client.Call(ctx, "wait")))
		if err := <-ended; e.Code != mpreg.DeadlineExceeded || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("after the deadline the caller got %v, the function %v", e, err)
		}
		ctx, cancel = context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		e = nodetest.AsError(t, failureOf(client.Call(ctx, "wait")))
		if err := <-ended; e.Code != mpreg.Canceled || !errors.Is(err, context.Canceled) {
			t.Errorf("after cancel the caller got %v, the function %v", e, err)
		}
		synctest.Wait()
		if n := nodetest.Status(t, c.Node(0).Server()).InFlight; n > 1 { // the call of mpreg.status counts
			t.Errorf("%d requests run at the node between", n)
		}
	})
}

func failureOf(_ mpreg.Value, err error) error { return err }

// TestRelayedCallOfFullNode checks that a call rejected by one node runs on another.
func TestRelayedCallOfFullNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hold := make(chan struct{})
		c := mpregtest.NewCluster(t, 3, onRemoteNodes("work", func() { <-hold }, mpreg.MaxConcurrent(1), mpreg.MaxQueued(-1)))
		client := c.Node(0).Client()
		call := func() (mpreg.Value, error) { return client.Call(t.Context(), "work") }
		first, second := testkit.Later(call), testkit.Later(call)
		synctest.Wait()
		if e := nodetest.AsError(t, failureOf(call())); e.Code != mpreg.ResourceExhausted || e.Executed != mpreg.ExecutedNo {
			t.Errorf("a third call: %v", e)
		}
		close(hold)
		if a, b := <-first, <-second; a.Err != nil || b.Err != nil {
			t.Errorf("calls for which there is room: %v, %v", a.Err, b.Err)
		}
	})
}

// gated is a connection whose owner stops reading for a while.
type gated struct {
	net.Conn
	open *sync.RWMutex
}

func (g gated) Read(p []byte) (int, error) {
	n, err := g.Conn.Read(p)
	g.open.RLock()
	defer g.open.RUnlock()
	return n, err
}

// TestRelayedCallsOfSlowReader checks that responses of any size reach a caller that pauses
// reading, without blocking other callers.
func TestRelayedCallsOfSlowReader(t *testing.T) {
	network := nodetest.Serve(t, mpreg.Config{Name: "far"})
	testkit.Must(t, network.Register("text", func(n int) string { return strings.Repeat("x", n) }))
	near := nodetest.Serve(t, mpreg.Config{Name: "near", Peers: []string{network.URL()}, MaxQueueBytes: 128 << 10})
	nodetest.Acquainted(t, network, near)
	var open sync.RWMutex
	slow := nodetest.Connect(t, near.URL(), mpreg.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return gated{conn, &open}, err
	}))
	testkit.Must(t, slow.Ready(t.Context()))
	open.Lock()
	const calls = 400
	var results []<-chan testkit.Outcome[string]
	size := func(i int) int { return []int{10, 15 << 10, 60 << 10, 100 << 10}[i%4] }
	for i := range calls {
		results = append(results, testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), slow, "text", size(i)) }))
	}
	other := nodetest.Connect(t, near.URL())
	for range calls {
		if got, err := mpreg.Call[string](t.Context(), other, "text", 10); err != nil || len(got) != 10 {
			t.Fatalf("another client: %d bytes, %v", len(got), err)
		}
	}
	open.Unlock()
	for i, result := range results {
		if r := testkit.Within(t, "an answer", result); r.Err != nil || len(r.Value) != size(i) {
			t.Errorf("call %d: %d bytes, %v", i, len(r.Value), r.Err)
		}
	}
}

// TestRelayedCallsWithMixedOutcomes mixes calls that succeed, fail, end early and lose their node.
func TestRelayedCallsWithMixedOutcomes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, onRemoteNodes("half", func(n int) (int, error) {
			switch {
			case n%7 == 0:
				testkit.Pass(time.Duration(n%5) * 20 * time.Millisecond)
			case n%2 == 1:
				return 0, errors.New("odd")
			}
			return n / 2, nil
		}, mpreg.Idempotent()))
		client := c.Node(0).Client()
		const callers, calls = 16, 200
		var group sync.WaitGroup
		for caller := range callers {
			group.Go(func() {
				for i := range calls {
					n := caller*calls + i
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(n%3+2)*20*time.Millisecond)
					got, err := mpreg.Call[int](ctx, client, "half", n)
					cancel()
					switch {
					case err == nil && got == n/2:
					case errors.Is(err, mpreg.DeadlineExceeded) && (n%7 == 0 || i > calls/4):
					case errors.Is(err, mpreg.Failed) && n%2 == 1:
					default:
						t.Errorf("half of %d: %d, %v", n, got, err)
					}
				}
			})
		}
		testkit.Pass(time.Second)
		c.Node(1).Kill()
		group.Wait()
		synctest.Wait()
		if n := nodetest.Status(t, c.Node(0).Server()).InFlight; n > 1 {
			t.Errorf("%d requests run at the node between", n)
		}
	})
}

// onBothRelayPaths runs a test with calls that the read loop relays, and with calls that a
// goroutine forwards because the caller requests events.
func onBothRelayPaths(t *testing.T, test func(*testing.T, ...mpreg.CallOption)) {
	for way, options := range map[string][]mpreg.CallOption{"passed on": nil, "forwarded": {mpreg.OnEvent(func(mpreg.Event) {})}} {
		t.Run(way, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, options...) }) })
	}
}

// TestAttemptsOfOneCall checks that a call is tried at four nodes, and not at all that have its function.
func TestAttemptsOfOneCall(t *testing.T) {
	onBothRelayPaths(t, func(t *testing.T, options ...mpreg.CallOption) {
		const full = 6
		hold := make(chan struct{})
		defer close(hold)
		c := mpregtest.NewCluster(t, 1+full, onRemoteNodes("work", func() { <-hold }, mpreg.MaxConcurrent(1), mpreg.MaxQueued(-1)))
		client := c.Node(0).Client()
		for i := range full {
			there := client.With(mpreg.OnNode(c.Node(1 + i).Name()))
			testkit.Later(func() (mpreg.Value, error) { return there.Call(t.Context(), "work") })
		}
		testkit.Pass(time.Second)
		if _, err := client.With(options...).Call(t.Context(), "work"); !errors.Is(err, mpreg.ResourceExhausted) {
			t.Errorf("all nodes are full: %v", err)
		}
		if n := c.Node(0).Server().Status().Retries; n != 3 {
			t.Errorf("the call was tried again %d times, want 3", n)
		}
	})
}

// TestLostCallerEjectsNoNode checks that a node is not blamed for the calls of a client that goes away.
func TestLostCallerEjectsNoNode(t *testing.T) {
	onBothRelayPaths(t, func(t *testing.T, options ...mpreg.CallOption) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			where := func(ctx context.Context, wait bool) int {
				if wait {
					<-ctx.Done()
				}
				return i
			}
			switch i {
			case 1:
				return s.Register("where", where) // fits best, and gets all calls while it is sound
			case 2:
				return s.Register("where", where, "spare")
			}
			return nil
		}))
		leaving := c.Node(0).Client()
		for range 10 {
			testkit.Later(func() (mpreg.Value, error) { return leaving.With(options...).Call(t.Context(), "where", true) })
		}
		synctest.Wait()
		testkit.Must(t, leaving.Close())
		testkit.Pass(time.Millisecond)
		if at, err := mpreg.Call[int](t.Context(), c.Node(0).Server().Client(), "where", false); at != 1 || err != nil {
			t.Errorf("the next call ran at node %d: %v", at, err)
		}
	})
}
