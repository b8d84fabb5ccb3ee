package mpreg_test

import (
	"context"
	"fmt"
	"io"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// onBothPaths runs test in fake time with functions on the node that clients connect to, and on
// another node.
func onBothPaths(t *testing.T, test func(t *testing.T, executor *mpreg.Server, connect func() *mpreg.Client)) {
	t.Helper()
	for executor, name := range []string{"local", "remote"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 2, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxInFlightBytes = 16 << 20 }))
				test(t, c.Node(executor).Server(), func() *mpreg.Client {
					c.WaitConverged()
					return c.Node(0).Client()
				})
			})
		})
	}
}

// TestFastFunctionsStartToBlock checks that calls of functions that were fast enough to run inline do
// not each stall the link.
func TestFastFunctionsStartToBlock(t *testing.T) {
	onBothPaths(t, func(t *testing.T, s *mpreg.Server, connect func() *mpreg.Client) {
		const functions, calls = 10, 400
		var blocking atomic.Bool
		var blocked atomic.Int64
		release := make(chan struct{})
		for i := range functions {
			s.MustRegister(fmt.Sprint("lookup", i), func() {
				if blocking.Load() {
					blocked.Add(1)
					<-release
				}
			})
		}
		c := connect()
		call := func(i int) {
			if _, err := c.Call(t.Context(), fmt.Sprint("lookup", i%functions)); err != nil {
				t.Error(err)
			}
		}
		for i := range calls {
			call(i)
		}
		blocking.Store(true)
		var callers sync.WaitGroup
		for i := range calls {
			callers.Go(func() { call(i) })
		}
		testkit.Pass(5 * time.Millisecond) // a stall takes 1 or 2 ms
		if n := blocked.Load(); n != calls {
			t.Errorf("%d of %d calls have started", n, calls)
		}
		close(release)
		callers.Wait()
	})
}

// TestLargeResultOfAnotherClient checks that one large result holds back other calls of the function
// only until the first of them has returned, and never for more than a second.
func TestLargeResultOfAnotherClient(t *testing.T) {
	const calls = 50
	for _, tt := range []struct {
		name            string
		duration, delay time.Duration
		stream          bool
	}{
		{name: "short calls", duration: 200 * time.Millisecond, delay: 200 * time.Millisecond},
		{name: "long polls", duration: time.Hour, delay: time.Second},
		{name: "streams", duration: time.Hour, stream: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			onBothPaths(t, func(t *testing.T, s *mpreg.Server, connect func() *mpreg.Client) {
				var started atomic.Int64
				s.MustRegister("query", func(ctx context.Context, size int, d time.Duration) iter.Seq2[string, error] {
					return func(yield func(string, error) bool) {
						started.Add(1)
						select {
						case <-time.After(d):
						case <-ctx.Done():
						}
						yield(strings.Repeat("x", size), nil)
					}
				})
				_, err := connect().Call(t.Context(), "query", 3<<20, 0)
				testkit.Must(t, err)
				c := connect()
				for range calls {
					go func() {
						if !tt.stream {
							_, _ = c.Call(t.Context(), "query", 1, tt.duration)
							return
						}
						for range mpreg.Stream[string](t.Context(), c, "query", 1, tt.duration) {
							break
						}
					}()
				}
				testkit.Pass(tt.delay + 10*time.Millisecond)
				if n := started.Load() - 1; n != calls {
					t.Errorf("%d of %d calls have started", n, calls)
				}
			})
		})
	}
}

// TestClientOverItsQuota checks that a client that has got far more memory than its share is rejected
// itself, and delays no other client.
func TestClientOverItsQuota(t *testing.T) {
	onBothPaths(t, func(t *testing.T, s *mpreg.Server, connect func() *mpreg.Client) {
		const streams, size = 10, 2 << 20
		start := make(chan struct{})
		s.MustRegister("items", func() iter.Seq2[[]byte, error] {
			return func(yield func([]byte, error) bool) {
				for <-start; yield(make([]byte, size), nil); {
					continue
				}
			}
		})
		s.MustRegister("export", func() []byte { return make([]byte, size) })
		greedy, other := connect(), connect()
		for range streams {
			go func() {
				for range mpreg.Stream[mpreg.Value](t.Context(), greedy, "items") {
					<-t.Context().Done()
				}
			}()
		}
		testkit.Pass(time.Second)
		close(start)
		testkit.Pass(time.Second)
		if _, err := greedy.Call(t.Context(), "export"); nodetest.AsError(t, err).Details["limit"] != "in_flight_bytes" {
			t.Errorf("the client with paused streams: %v", err)
		}
		for range 2 {
			_, err := other.With(mpreg.Timeout(50*time.Millisecond)).Call(t.Context(), "export")
			testkit.Must(t, err)
		}
	})
}

// TestQueuedItemsOfWorker checks that the items that a worker has sent ahead count for their caller
// until the stream ends.
func TestQueuedItemsOfWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const items, size = 12, 1 << 20
		network := testkit.NewNetwork("node")
		s := nodetest.Serve(t, mpreg.Config{MaxInFlightBytes: 16 << 20}, mpreg.WithListener(network["node"]))
		s.MustRegister("wait", func(ctx context.Context) { <-ctx.Done() })
		worker := testkit.DialWorker(t, "ws://node", websocket.Dialer{NetDialContext: network.Dial})
		worker.Register(`{"fun":"items"}`)
		c := nodetest.Connect(t, "ws://node", mpreg.WithDialer(network.Dial))
		go func() { _, _ = c.Call(t.Context(), "wait") }() // an idle node admits anything
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			for range mpreg.Stream[mpreg.Value](ctx, c, "items") {
				<-ctx.Done()
			}
		}()
		call := worker.NextCall()
		go func() { _, _ = io.Copy(io.Discard, worker.NetConn()) }()
		for range items {
			worker.SendItem(call, `"`+strings.Repeat("x", size)+`"`)
		}
		synctest.Wait()
		if _, err := c.Call(t.Context(), "echo", 1); nodetest.AsError(t, err).Details["limit"] != "in_flight_bytes" {
			t.Errorf("during the stream: %v", err)
		}
		cancel()
		testkit.Pass(time.Second)
		_, err := c.Call(t.Context(), "echo", 1)
		testkit.Must(t, err)
	})
}
