package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// occupy makes n calls through c that run until leave is called.
func occupy(t *testing.T, s *mpreg.Server, c *mpreg.Client, n int) (leave func()) {
	name := fmt.Sprintf("gate %p", &n)
	entered, open := make(chan struct{}), make(chan struct{})
	testkit.Must(t, s.Register(name, func() {
		entered <- struct{}{}
		<-open
	}))
	var calls sync.WaitGroup
	for range n {
		calls.Go(func() {
			if _, err := c.Call(context.Background(), name); err != nil {
				t.Error(err)
			}
		})
		<-entered
	}
	return func() {
		close(open)
		calls.Wait()
	}
}

// refusedFor checks that a call of c is refused because of a limit, whose value is most.
func refusedFor(t *testing.T, c *mpreg.Client, limit string, most int) {
	t.Helper()
	_, err := c.Call(t.Context(), "echo", 1)
	testkit.WantError(t, "call beyond the limit", err, mpreg.ResourceExhausted, mpreg.ExecutedNo, "limit", limit, "max", most)
}

// fine checks that a call of c succeeds.
func fine(t *testing.T, c *mpreg.Client) {
	t.Helper()
	if got, err := mpreg.Call[int](t.Context(), c, "echo", 1); err != nil || got != 1 {
		t.Errorf("got %v, %v; want 1", got, err)
	}
}

// TestInFlightPerLink checks that a link with too many calls is refused further ones at
// once, while other links are served, and that the link is served again when its calls
// have ended.
func TestInFlightPerLink(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxInFlightPerLink: 3})
	full, other := nodetest.Connect(t, s.URL()), nodetest.Connect(t, s.URL())
	leave := occupy(t, s, full, 3)
	refusedFor(t, full, "in_flight_per_link", 3)
	fine(t, other)
	fine(t, s.Client())
	leave()
	fine(t, full)
}

func TestOpenStreamsLeaveRoomForCalls(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxInFlightPerLink: 3})
	s.MustRegister("watch", func(ctx context.Context) iter.Seq2[int, error] {
		return func(yield func(int, error) bool) {
			yield(1, nil)
			<-ctx.Done()
		}
	})
	c := nodetest.Connect(t, s.URL())
	open := func() (stop func(), err error) {
		next, stop := iter.Pull2(c.Stream(t.Context(), "watch"))
		t.Cleanup(stop)
		_, err, _ = next()
		return stop, err
	}
	stop, _ := open()
	for i := 1; i < 6; i++ {
		if _, err := open(); errors.Is(err, mpreg.ResourceExhausted) != (i >= 3) {
			t.Errorf("stream %d: %v", i, err)
		}
	}
	leave := occupy(t, s, c, 3)
	refusedFor(t, c, "in_flight_per_link", 3)
	leave()
	stop()
	testkit.Eventually(t, "room for another stream", func() bool {
		_, err := open()
		return err == nil
	})
}

// TestInFlightPerNode checks that a node with too many calls refuses further calls of all
// clients.
func TestInFlightPerNode(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxInFlight: 3})
	a, b := nodetest.Connect(t, s.URL()), nodetest.Connect(t, s.URL())
	leaveA, leaveB := occupy(t, s, a, 2), occupy(t, s, b, 1)
	for _, c := range []*mpreg.Client{a, b, s.Client()} {
		refusedFor(t, c, "in_flight", 3)
	}
	leaveB()
	fine(t, a)
	fine(t, b)
	leaveA()
}

// TestNestedWhenFull checks that functions that run can call others while the node is full: they would
// fail half done. Only functions that call each other without end are refused.
func TestNestedWhenFull(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxInFlight: 3})
	testkit.Must(t, s.Register("down", func(ctx context.Context, n int) (int, error) {
		if n == 0 {
			return 0, nil
		}
		below, err := mpreg.Call[int](ctx, mpreg.FromContext(ctx), "down", n-1)
		return below + 1, err
	}))
	c := nodetest.Connect(t, s.URL())
	leave := occupy(t, s, c, 2)
	if n, err := mpreg.Call[int](t.Context(), c, "down", 9); n != 9 || err != nil {
		t.Errorf("got %d, %v; want 9", n, err)
	}
	if _, err := mpreg.Call[int](t.Context(), c, "down", 10); !errors.Is(err, mpreg.ResourceExhausted) {
		t.Errorf("without end: %v", err)
	}
	leave()
}

// TestInFlightOfOne checks that a request no longer counts when its answer arrives: a
// client that makes one call after the other never exceeds a limit of one.
func TestInFlightOfOne(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxInFlight: 1, MaxInFlightPerLink: 1})
	for name, c := range bothWays(t, s) {
		for i := range 1000 {
			if _, err := c.Call(t.Context(), "echo", i); err != nil {
				t.Fatalf("%s: call %d: %v", name, i, err)
			}
		}
	}
}

// TestMaxLinks checks that a node with MaxLinks links refuses a further one in the
// handshake.
func TestMaxLinks(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxLinks: 2})
	a, b := testkit.Dial(t, s.URL(), websocket.Dialer{}), testkit.Dial(t, s.URL(), websocket.Dialer{})
	_, response, err := websocket.DefaultDialer.DialContext(t.Context(), s.URL(), nil)
	if err == nil || response == nil || response.StatusCode != http.StatusServiceUnavailable {
		t.Fatalf("the third: %v, %v", response, err)
	}
	_ = response.Body.Close()
	c := nodetest.Connect(t, s.URL())
	if _, err := c.Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.Unavailable) {
		t.Errorf("a client: %v", err)
	}
	testkit.Must(t, c.Close()) // otherwise it would take the next free place
	testkit.Must(t, a.Close())
	testkit.Eventually(t, "a link is gone", func() bool { return nodetest.Status(t, s).Links < 2 })
	testkit.Dial(t, s.URL(), websocket.Dialer{}).Alive()
	b.Alive()
}

// narrow is a function that runs only a few calls at a time. It records the calls that
// have begun.
type narrow struct {
	client *mpreg.Client
	open   chan struct{} // each receive lets one call end

	mu    sync.Mutex
	began []int
}

// newNarrow starts a node that offers the function under two names. It must be called in
// a synctest bubble.
func newNarrow(t *testing.T, opts ...mpreg.FuncOption) *narrow {
	n := &narrow{open: make(chan struct{})}
	fn := mpreg.Func(func(i int) int {
		n.mu.Lock()
		n.began = append(n.began, i)
		n.mu.Unlock()
		n.open <- struct{}{}
		return i
	}, opts...)
	c := mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
		return errors.Join(s.Register("narrow", fn), s.Register("same", fn, "elsewhere"))
	}))
	n.client = c.Node(0).Server().Client()
	return n
}

// refused checks that calls are refused under both names: the bounds belong to the
// Function, not to a name.
func (n *narrow) refused(t *testing.T, running, waiting int) {
	t.Helper()
	for _, name := range []string{"narrow", "same"} {
		_, err := n.client.Call(t.Context(), name, -1)
		var e *mpreg.Error
		if !errors.As(err, &e) || e.Code != mpreg.ResourceExhausted || e.Executed != mpreg.ExecutedNo || e.Function != name {
			t.Fatalf("%s is not refused: %v", name, err)
		}
		want := map[string]any{"limit": "max_concurrent", "max": int64(running), "queued": int64(waiting)}
		if diff := cmp.Diff(want, e.Details); diff != "" {
			t.Errorf("%s: details (-want +got):\n%s", name, diff)
		}
	}
}

// TestMaxConcurrent checks how many calls run at a time and how many wait, that waiting
// calls run in the order in which they came, and that a further call is refused as not
// executed.
func TestMaxConcurrent(t *testing.T) {
	for name, row := range map[string]struct {
		opts             []mpreg.FuncOption
		running, waiting int
	}{
		"as many wait as is the default": {[]mpreg.FuncOption{mpreg.MaxConcurrent(2)}, 2, 8},
		"a queue":                        {[]mpreg.FuncOption{mpreg.MaxQueued(3), mpreg.MaxConcurrent(2)}, 2, 3},
		"no queue":                       {[]mpreg.FuncOption{mpreg.MaxConcurrent(2), mpreg.MaxQueued(-1)}, 2, 0},
		"one at a time":                  {[]mpreg.FuncOption{mpreg.MaxConcurrent(1), mpreg.MaxQueued(1)}, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNarrow(t, row.opts...)
				var calls sync.WaitGroup
				var want []int
				for i := range row.running + row.waiting {
					calls.Go(func() {
						if got, err := mpreg.Call[int](t.Context(), n.client, "narrow", i); err != nil || got != i {
							t.Errorf("call %d: %d, %v", i, got, err)
						}
					})
					synctest.Wait()
					want = append(want, i)
				}
				if diff := cmp.Diff(want[:row.running], n.began); diff != "" {
					t.Errorf("running (-want +got):\n%s", diff)
				}
				n.refused(t, row.running, row.waiting)
				for range want {
					<-n.open
					synctest.Wait()
				}
				calls.Wait()
				if diff := cmp.Diff(want, n.began); diff != "" {
					t.Errorf("the order (-want +got):\n%s", diff)
				}
			})
		})
	}
}

// TestMaxConcurrentGivesUp checks that a waiting call whose caller gives up is not
// executed, and that its place in the queue becomes free.
func TestMaxConcurrentGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNarrow(t, mpreg.MaxConcurrent(1), mpreg.MaxQueued(1))
		var first sync.WaitGroup
		first.Go(func() {
			if _, err := n.client.Call(t.Context(), "narrow", 1); err != nil {
				t.Error(err)
			}
		})
		synctest.Wait()
		for range 3 {
			_, err := n.client.With(mpreg.Timeout(time.Second)).Call(t.Context(), "narrow", 2)
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("by its deadline: %v", err)
			}
			synctest.Wait() // the caller gets its error before the place in the queue is free
			ctx, cancel := context.WithCancel(t.Context())
			var call sync.WaitGroup
			call.Go(func() { _, err = n.client.Call(ctx, "narrow", 3) })
			synctest.Wait()
			cancel()
			call.Wait()
			if !errors.Is(err, context.Canceled) {
				t.Errorf("canceled: %v", err)
			}
			synctest.Wait()
		}
		<-n.open
		first.Wait()
		if diff := cmp.Diff([]int{1}, n.began); diff != "" {
			t.Errorf("what ran (-want +got):\n%s", diff)
		}
	})
}
