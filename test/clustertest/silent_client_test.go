package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// A silentRig has a client whose node, the first of three, is about to freeze.
type silentRig struct {
	*mpregtest.Cluster
	client   *mpreg.Client
	runs     atomic.Int32
	finished atomic.Int32 // runs that were not canceled
}

// newSilentRig registers f on the providers. f waits for a number of seconds, and fails if that is negative.
func newSilentRig(t *testing.T, urls, providers []int) *silentRig {
	t.Helper()
	r := &silentRig{Cluster: mpregtest.NewCluster(t, 3, mpregtest.Latency(time.Millisecond))}
	for _, i := range providers {
		r.Node(i).Server().MustRegister("f", func(ctx context.Context, seconds int) (int, error) {
			r.runs.Add(1)
			if seconds < 0 {
				return 0, errors.New("negative")
			}
			select {
			case <-time.After(time.Duration(seconds) * time.Second):
				r.finished.Add(1)
				return i, nil
			case <-ctx.Done():
				return 0, ctx.Err()
			}
		})
	}
	r.WaitConverged()
	r.client = r.ClientOf(urls, mpreg.WithoutDiscovery())
	testkit.Must(t, r.client.Ready(t.Context()))
	return r
}

func (r *silentRig) start(t *testing.T, seconds int, options ...mpreg.CallOption) <-chan testkit.Outcome[int] {
	return testkit.Later(func() (int, error) {
		var node int
		v, err := r.client.With(options...).Call(t.Context(), "f", seconds)
		if err == nil {
			err = v.Decode(&node)
		}
		return node, err
	})
}

// pause freezes the client's node shortly after the calls have begun, and thaws it again.
func (r *silentRig) pause(d time.Duration) {
	testkit.Pass(100 * time.Millisecond)
	r.Node(0).Freeze()
	testkit.Pass(d)
	r.Node(0).Thaw()
}

func TestSilentNodeDoesNotHoldIdempotentCalls(t *testing.T) {
	limit := mpreg.Timeout(5 * time.Second)
	inBubble(t, "more calls than the retry budget allows", func(t *testing.T) {
		r := newSilentRig(t, []int{0, 1}, []int{1})
		r.Node(0).Freeze()
		var calls sync.WaitGroup
		for range 300 {
			calls.Go(func() {
				if got := <-r.start(t, 0, mpreg.Idempotent(), limit); got.Err != nil || got.Value != 1 {
					t.Errorf("got %v, %v", got.Value, got.Err)
				}
			})
		}
		calls.Wait()
	})
	inBubble(t, "a call that outlasts the first connection", func(t *testing.T) {
		r := newSilentRig(t, []int{0, 1}, []int{1})
		r.Node(0).Freeze()
		testkit.Must(t, (<-r.start(t, 60, mpreg.Idempotent(), mpreg.Timeout(66*time.Second))).Err)
		if runs := r.runs.Load(); runs != 1 {
			t.Errorf("the function ran %d times, want once", runs)
		}
	})
}

// TestHedgeAvoidsSilentProvider has two nodes, so the second holds a call that it forwards to the first for 25 s. The
// frozen node has just sent it data, and the client probes at once, so the client notices the silence first.
func TestHedgeAvoidsSilentProvider(t *testing.T) {
	for trial := range 5 {
		inBubble(t, fmt.Sprint(trial), func(t *testing.T) {
			c := mpregtest.NewCluster(t, 2, mpregtest.Latency(time.Millisecond), mpregtest.Setup(func(_ int, s *mpreg.Server) error {
				return s.Register("f", func() {})
			}))
			client := c.ClientOf([]int{0, 1}).With(mpreg.Idempotent(), mpreg.Timeout(5*time.Second))
			testkit.Must(t, client.Ready(t.Context()))
			testkit.Pass(700 * time.Millisecond)
			_, err := c.Node(0).Server().Client().With(mpreg.OnNode("node-1")).Call(t.Context(), "f")
			testkit.Must(t, err)
			c.Node(0).Freeze()
			var calls sync.WaitGroup
			for key := range 20 { // the second node would otherwise prefer itself
				calls.Go(func() {
					if _, err := client.With(mpreg.Key(fmt.Sprint(key))).Call(t.Context(), "f"); err != nil {
						t.Error(err)
					}
				})
			}
			calls.Wait()
		})
	}
}

// TestPausedNodeKeepsItsCalls checks that a second attempt does no harm if the node was only paused.
func TestPausedNodeKeepsItsCalls(t *testing.T) {
	for name, test := range map[string]struct {
		urls, providers []int
		options         []mpreg.CallOption
		runs            int32
	}{
		"not idempotent":  {[]int{0, 1}, []int{0, 1}, nil, 1},
		"only URL":        {[]int{0}, []int{0}, []mpreg.CallOption{mpreg.Idempotent()}, 1},
		"only provider":   {[]int{0, 1}, []int{0}, []mpreg.CallOption{mpreg.Idempotent()}, 0},
		"other providers": {[]int{0, 1}, []int{1}, []mpreg.CallOption{mpreg.Idempotent()}, 2},
	} {
		inBubble(t, name, func(t *testing.T) {
			r := newSilentRig(t, test.urls, test.providers)
			done := r.start(t, 30, append(test.options, mpreg.Timeout(31*time.Second))...)
			r.pause(5500 * time.Millisecond)
			testkit.Must(t, (<-done).Err)
			testkit.Pass(time.Minute)
			if runs := r.runs.Load(); test.runs > 0 && runs != test.runs {
				t.Errorf("the function ran %d times, want %d", runs, test.runs)
			}
			if finished := r.finished.Load(); finished != 1 {
				t.Errorf("the function finished %d times, want once", finished)
			}
		})
	}
}

// TestRequestsThatAreNotHedged makes idempotent requests that must wait for their paused node.
func TestRequestsThatAreNotHedged(t *testing.T) {
	for name, request := range map[string]func(context.Context, *mpreg.Client) error{
		"large": func(ctx context.Context, c *mpreg.Client) error {
			_, err := c.Call(ctx, "echo", strings.Repeat("x", 100_000))
			return err
		},
		"about the node": func(ctx context.Context, c *mpreg.Client) error {
			_, err := c.Call(ctx, "mpreg.status")
			return err
		},
		"stream": func(ctx context.Context, c *mpreg.Client) error {
			for _, err := range c.Stream(ctx, "items") {
				return err
			}
			return errors.New("no items")
		},
	} {
		inBubble(t, name, func(t *testing.T) {
			r := newSilentRig(t, []int{0, 1}, nil)
			var streams atomic.Int32
			r.Node(1).Server().MustRegister("items", func() iter.Seq2[int, error] {
				streams.Add(1)
				return func(yield func(int, error) bool) { yield(1, nil) }
			})
			r.WaitConverged()
			r.Node(0).Freeze()
			done := make(chan error, 1)
			go func() { done <- request(t.Context(), r.client.With(mpreg.Idempotent())) }()
			testkit.Pass(5500 * time.Millisecond)
			if len(done) > 0 || streams.Load() > 0 {
				t.Error("the request was also sent to another node")
			}
			r.Node(0).Thaw()
			testkit.Must(t, <-done)
		})
	}
}

// TestFailedAttemptLetsTheOtherFinish calls a function that fails while another run holds its lock.
func TestFailedAttemptLetsTheOtherFinish(t *testing.T) {
	for name, beforePause := range map[string]time.Duration{"second fails": time.Second, "first fails": 0} {
		inBubble(t, name, func(t *testing.T) {
			r := newSilentRig(t, []int{0, 1}, nil)
			var running sync.Mutex
			r.Node(2).Server().MustRegister("f", func(int) (int, error) {
				if !running.TryLock() {
					return 0, errors.New("already running")
				}
				defer running.Unlock()
				testkit.Pass(8 * time.Second)
				return 2, nil
			})
			r.WaitConverged()
			done := r.start(t, 0, mpreg.Idempotent())
			testkit.Pass(beforePause)
			r.Node(0).Freeze()
			testkit.Pass(5500 * time.Millisecond)
			r.Node(0).Thaw()
			testkit.Must(t, (<-done).Err)
		})
	}
	inBubble(t, "both fail", func(t *testing.T) {
		r := newSilentRig(t, []int{0, 1}, []int{1})
		r.Node(0).Freeze()
		done := r.start(t, -1, mpreg.Idempotent())
		r.pause(5500 * time.Millisecond)
		err := (<-done).Err
		if e, ok := errors.AsType[*mpreg.Error](err); !ok || e.Executed != mpreg.ExecutedYes {
			t.Errorf("got %v, want the error of the function", err)
		}
	})
}

// TestHedgeOfSilentNodeMayHaveRun lets the first attempt fail as not executed, after the second has lost its provider.
func TestHedgeOfSilentNodeMayHaveRun(t *testing.T) {
	inBubble(t, "not found", func(t *testing.T) {
		r := newSilentRig(t, []int{0, 1}, []int{2})
		r.Node(0).Freeze()
		done := r.start(t, 30, mpreg.Idempotent())
		testkit.Pass(5500 * time.Millisecond)
		r.Node(2).Kill()
		r.Node(0).Thaw()
		err := (<-done).Err
		if e, ok := errors.AsType[*mpreg.Error](err); !ok || e.Executed != mpreg.ExecutedMaybe || r.runs.Load() != 1 {
			t.Errorf("got %v after %d runs, want an error that says that the function may have run", err, r.runs.Load())
		}
	})
}
