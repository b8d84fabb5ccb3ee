package clustertest_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// A chainFault makes a command fail or be rejected on node 1, given its name.
type chainFault struct {
	setup func(c *chainRig, name string)
	runs  bool // the command's function is called
}

func chainFaults() map[string]chainFault {
	return map[string]chainFault{
		"error": {runs: true, setup: func(c *chainRig, name string) { c.provide(1, name, failingStep) }},
		"panic": {runs: true, setup: func(c *chainRig, name string) {
			c.provide(1, name, func(context.Context, string) (string, error) { panic("out of order") })
		}},
		"denied": {setup: func(c *chainRig, name string) {
			c.provide(1, name, nil)
			c.client = c.client.With(mpreg.Header("deny", name))
		}},
		"argument mismatch": {setup: func(c *chainRig, name string) {
			c.Node(1).Server().MustRegister(name, func(s struct{ N int }) int { return s.N })
			c.WaitConverged()
		}},
		"busy": {setup: func(c *chainRig, name string) {
			s := c.Node(1).Server()
			s.MustRegister(name, mpreg.Func(func(ctx context.Context, _ string) { <-ctx.Done() }, mpreg.MaxConcurrent(1), mpreg.MaxQueued(1)))
			for range 2 { // they fill the slot and the queue until the test ends
				testkit.Later(func() (mpreg.Value, error) { return s.Client().Call(c.t.Context(), name, "") })
			}
			c.WaitConverged()
			testkit.Pass(time.Second)
			c.mu.Lock()
			defer c.mu.Unlock()
			c.requests = 0
		}},
	}
}

func denyByHeader() mpregtest.Option {
	return mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
		return []mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet), mpreg.WithAuthorizer(func(_ context.Context, inv *mpreg.Invocation) error {
			if inv.Headers["deny"] == inv.Function {
				return errors.New("not today")
			}
			return nil
		})}
	})
}

// wantSameError checks that a request fails alike with and without chains, and returns the error.
func (c *chainRig) wantSameError(r *mpreg.Request, runs string) *mpreg.Error {
	c.t.Helper()
	_, err := c.client.Do(c.t.Context(), r)
	chained := nodetest.AsError(c.t, err)
	c.wantRuns(runs, 1)
	c.disableChains()
	_, err = c.client.Do(c.t.Context(), r)
	describe := func(e *mpreg.Error) []any {
		return []any{e.Code, e.Message, e.Command, e.Function, e.Node, e.Executed, maps.Clone(e.Details)}
	}
	if diff := cmp.Diff(describe(nodetest.AsError(c.t, err)), describe(chained)); diff != "" {
		c.t.Errorf("the error differs (-separate +chained):\n%s", diff)
	}
	return chained
}

// TestChainFails checks that a chain stops at a failed command, with the error that the command has by itself.
func TestChainFails(t *testing.T) {
	names := []string{"a", "b", "c"}
	for kind, fault := range chainFaults() {
		for i, name := range names {
			inBubble(t, kind+"/"+name, func(t *testing.T) {
				c := newChainRig(t, denyByHeader())
				c.provide(1, strings.Join(slices.Delete(slices.Clone(names), i, i+1), " "), nil)
				fault.setup(c, name)
				runs, executed := []string{"a@1", "b@1", "c@1"}[:i], mpreg.ExecutedNo
				if fault.runs {
					runs, executed = runs[:i+1], mpreg.ExecutedYes
				}
				r, _ := abc()
				if e := c.wantSameError(r, strings.Join(runs, " ")); e.Command != name || e.Executed != executed {
					t.Errorf("got %v for command %q, executed %v", e, e.Command, e.Executed)
				}
			})
		}
	}
	inBubble(t, "missing field", func(t *testing.T) {
		c := newChainRig(t)
		c.provide(1, "a b c", nil)
		r := mpreg.NewRequest()
		r.Add("c", r.Add("b", r.Add("a", "").Field("missing")))
		if e := c.wantSameError(r, "a@1"); e.Function != "b" || e.Executed != mpreg.ExecutedNo {
			t.Errorf("got %v, executed %v", e, e.Executed)
		}
	})
}

// TestChainContinuesElsewhere checks that a rejected follower is retried by itself, with the result before it.
func TestChainContinuesElsewhere(t *testing.T) {
	inBubble(t, "busy", func(t *testing.T) {
		c := newChainRig(t)
		c.provide(1, "a c", nil)
		chainFaults()["busy"].setup(c, "b")
		c.provide(2, "b", nil)
		c.wantResult("abc")
		c.wantRuns("a@1 b@2 c@1", 2)
	})
	for name, result := range map[string]string{"unregistered": "", "unregistered after a large result": text(lostResultSize)()} {
		inBubble(t, name, func(t *testing.T) {
			c := newChainRig(t)
			c.provide(1, "a", func(context.Context, string) (string, error) {
				c.Node(1).Server().Unregister("b")
				return result, nil
			})
			c.provide(1, "b c", nil)
			c.provide(2, "b", func(context.Context, string) (string, error) { return "b", nil })
			before := c.Bytes(1, 0)
			c.wantResult("bc")
			c.wantRuns("a@1 b@2 c@1", 2)
			if n := c.Bytes(1, 0) - before; n >= lostResultSize {
				t.Errorf("%d bytes went to the coordinator", n)
			}
			holdsNothing(t, c.Cluster)
		})
	}
}

// TestChainFailureIsNotDenied checks that a follower that ran and failed is not reported as not executed if the
// request ends before the coordinator has handled that failure.
func TestChainFailureIsNotDenied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChainRig(t)
		c.provide(1, "a c", nil)
		c.provide(1, "b", failingStep)
		ctx, cancel := context.WithCancel(t.Context())
		c.Node(0).Server().Observe(func(context.Context, mpreg.Event) { cancel() }, mpreg.CommandFinished)
		events := c.record(0)
		_, err := c.run(ctx)
		for _, err := range []error{err, events()[1].Err} {
			if nodetest.AsError(t, err).Executed == mpreg.ExecutedNo {
				t.Errorf("reported as not executed: %v", err)
			}
		}
	})
}

func wantChainError(t *testing.T, err error, code mpreg.Code) {
	t.Helper()
	testkit.WantError(t, "chain", err, code, mpreg.ExecutedMaybe, "chain", "[a b c]")
}

func TestChainLost(t *testing.T) {
	// lose kills node 1 while it runs b, after the spare has registered the given functions.
	lose := func(t *testing.T, spare func(*chainRig), opts ...mpreg.FuncOption) (*chainRig, testkit.Outcome[string]) {
		c := newChainRig(t)
		c.provide(1, "a c", nil, opts...)
		c.provide(1, "b", gateStep(nil), opts...)
		done := c.start(t.Context())
		spare(c)
		c.Node(1).Kill()
		return c, <-done
	}
	inBubble(t, "not idempotent", func(t *testing.T) {
		c, got := lose(t, func(c *chainRig) { c.provide(2, "a b c", nil, mpreg.Idempotent()) })
		wantChainError(t, got.Err, mpreg.Unavailable)
		c.wantRuns("a@1 b@1", 1)
	})
	inBubble(t, "idempotent", func(t *testing.T) {
		c, got := lose(t, func(c *chainRig) { c.provide(2, "a b c", nil, mpreg.Idempotent()) }, mpreg.Idempotent())
		if got.Err != nil || got.Value != "abc" {
			t.Errorf("got %q, %v; want %q", got.Value, got.Err, "abc")
		}
		c.wantRuns("a@1 b@1 a@2 b@2 c@2", 1)
	})
	for name, others := range map[string]string{"the spare's follower is not idempotent": "b c", "the spare lacks the follower": ""} {
		inBubble(t, name, func(t *testing.T) {
			c, got := lose(t, func(c *chainRig) {
				c.provide(2, "a", nil, mpreg.Idempotent())
				c.provide(2, others, nil)
			}, mpreg.Idempotent())
			if e := nodetest.AsError(t, got.Err); e.Command != "b" || e.Executed != mpreg.ExecutedMaybe {
				t.Errorf("got %v for command %q, executed %v", e, e.Command, e.Executed)
			}
			c.wantRuns("a@1 b@1 a@2", 1)
		})
	}
}

// TestChainLostWhileWaitingForRoute checks that a follower of a lost chain is not reported as unexecuted if its wait for
// a provider times out.
func TestChainLostWhileWaitingForRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChainRig(t)
		c.client = c.client.With(mpreg.WaitForRoute())
		c.provide(1, "a c", nil, mpreg.Idempotent())
		c.provide(1, "b", gateStep(nil), mpreg.Idempotent())
		done := c.start(t.Context())
		c.provide(2, "a", func(_ context.Context, s string) (string, error) { testkit.Pass(20 * time.Second); return s, nil }, mpreg.Idempotent())
		c.Node(1).Kill()
		if e := nodetest.AsError(t, (<-done).Err); e.Code != mpreg.DeadlineExceeded || e.Command != "b" || e.Executed != mpreg.ExecutedMaybe {
			t.Errorf("got %v, want deadline_exceeded, Command %q and executed maybe", e, "b")
		}
	})
}

// TestChainStops checks that the end of a request reaches the running command and starts no later one, even if
// that command succeeds.
func TestChainStops(t *testing.T) {
	setup := func(t *testing.T) *chainRig {
		c := newChainRig(t)
		c.provide(1, "a c", nil)
		c.provide(1, "b", func(ctx context.Context, s string) (string, error) { <-ctx.Done(); return s, nil })
		return c
	}
	wantStopped := func(c *chainRig) {
		c.t.Helper()
		c.wantRuns("a@1 b@1", 1)
		if n := nodetest.Status(c.t, c.Node(1).Server()).InFlight; n > 1 { // the status call counts
			c.t.Errorf("%d requests are in flight", n)
		}
	}
	inBubble(t, "canceled", func(t *testing.T) {
		c := setup(t)
		ctx, cancel := context.WithCancel(t.Context())
		done := c.start(ctx)
		cancel()
		wantChainError(t, (<-done).Err, mpreg.Canceled)
		wantStopped(c)
	})
	inBubble(t, "deadline", func(t *testing.T) {
		c := setup(t)
		c.client = c.client.With(mpreg.Timeout(time.Second))
		wantChainError(t, (<-c.start(t.Context())).Err, mpreg.DeadlineExceeded)
		wantStopped(c)
	})
	inBubble(t, "the client leaves", func(t *testing.T) {
		c := setup(t)
		c.client = c.Node(0).Client(mpreg.WithoutDiscovery())
		done := c.start(t.Context())
		testkit.Must(t, c.client.Close())
		<-done
		wantStopped(c)
	})
	inBubble(t, "the coordinator dies", func(t *testing.T) {
		c := setup(t)
		done := c.start(t.Context())
		c.Node(0).Kill()
		<-done
		wantStopped(c)
	})
	inBubble(t, "another command fails", func(t *testing.T) {
		c := setup(t)
		c.Node(0).Server().MustRegister("fail", func() error { testkit.Pass(time.Second); return errors.New("boom") })
		r, _ := abc()
		r.Add("fail")
		if _, err := c.client.Do(t.Context(), r); nodetest.AsError(t, err).Function != "fail" {
			t.Errorf("got %v, want Function %q", err, "fail")
		}
		wantStopped(c)
	})
}

func TestFollowerOfLostChainWaitsForRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := mpreg.Func(func(n int) int {
			testkit.Pass(time.Second)
			return n + 1
		}, mpreg.Idempotent())
		c := mpregtest.NewCluster(t, 3)
		c.Node(1).Server().MustRegister("a", slow)
		c.Node(1).Server().MustRegister("b", slow)
		c.WaitConverged()
		time.AfterFunc(100*time.Millisecond, func() { c.Node(2).Server().MustRegister("a", slow) })
		time.AfterFunc(500*time.Millisecond, c.Node(1).Kill)
		time.AfterFunc(10*time.Second, func() { c.Node(2).Server().MustRegister("b", slow) })

		r := mpreg.NewRequest()
		last := r.Add("b", r.Add("a", 0))
		response, err := c.Node(0).Server().Client().With(mpreg.WaitForRoute(), mpreg.Timeout(time.Minute)).Do(t.Context(), r)
		testkit.Must(t, err)
		if got, err := mpreg.Get[int](response, last); got != 2 {
			t.Errorf("got %d and error %v, want 2", got, err)
		}
	})
}
