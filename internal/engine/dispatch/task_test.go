package dispatch

import (
	"context"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestCancelFlights(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		silent := n.connect("silent", func(*wire.Request) *wire.Response { return nil }, offer(true))
		ctx, cancel := context.WithCancel(t.Context())
		r := n.request(ctx, enginetest.NewJob(t, n.Env, callOfF()))
		ended := start(ctx, r, Spec{})
		wantRequests(t, silent, 1)
		r.CancelFlights()
		synctest.Wait()
		if len(ended) > 0 || silent.InFlight() != 1 {
			t.Fatalf("the call has ended early, or %d are in flight", silent.InFlight())
		}
		cancel()
		r.CancelFlights()
		testkit.WantError(t, "call", (<-ended).Err, rpcerr.Canceled, rpcerr.ExecutedMaybe)
		synctest.Wait()
		if got := silent.Notices(); !slices.Equal(got, []string{"cancel"}) {
			t.Errorf("the node got %q, want a cancellation", got)
		}
	})
}

func TestWaitForRoute(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		testkit.WantError(t, "call", n.call(callOfF()).Err, rpcerr.Unavailable, rpcerr.ExecutedNo)
		r := callOfF()
		r.WaitForRoute = true
		time.AfterFunc(time.Hour, func() { enginetest.Register(t, n.Env, "f", func() int { return 1 }) })
		wantValue(t, n.call(r), "1", "self")
	})
}

// TestGoexitEndsPick has each hook that sees an attempt exit. The fixture checks that nothing stays in flight.
func TestGoexitEndsPick(t *testing.T) {
	for name, install := range map[string]func(*node){
		"authorizer": func(n *node) {
			n.Node.Options.AuthorizeEntry = func(context.Context, *hook.Invocation) error {
				runtime.Goexit()
				return nil
			}
		},
		"observer": func(n *node) {
			n.Node.Observers.Add(func(context.Context, hook.Event) { runtime.Goexit() }, hook.CommandStarted)
		},
	} {
		for _, where := range []string{"local", "remote", "hedged"} {
			t.Run(name+"/"+where, func(t *testing.T) {
				withNode(t, func(t *testing.T, n *node) {
					install(n)
					if where == "local" {
						enginetest.Register(t, n.Env, "f", func() {})
					} else {
						n.connect("remote", enginetest.Returns("1"), offer(true))
					}
					r := callOfF()
					r.Hedge = where == "hedged"
					r.HedgeMS = 10
					testkit.WantError(t, "call", n.call(r).Err, rpcerr.Internal, rpcerr.ExecutedYes)
				})
			})
		}
	}
}

// line is a [Graph] in which each command is the only consumer of the one before.
type line struct {
	length    int
	recovered *int // lost inputs; nil if none can be recovered
}

func (l line) Follower(index int) (next int, intermediate, ok bool) {
	return index + 1, index+2 < l.length, index+1 < l.length
}

func (l line) Recover(_ context.Context, _ []wire.Splice, err error) error {
	if l.recovered == nil || rpcerr.From(err).Details[rpcerr.DetailLostResult] == nil {
		return err
	}
	*l.recovered++
	return nil
}

// threeInLine returns a request for three calls of f, and the spec of the one with the given index.
func threeInLine(n *node) (*Request, func(index int) Spec) {
	request := enginetest.Request(enginetest.Command("a", "f"), enginetest.Command("b", "f", "a"), enginetest.Command("c", "f", "b"))
	return n.request(n.t.Context(), enginetest.NewJob(n.t, n.Env, request)), func(index int) Spec {
		return Spec{Graph: line{length: 3}, Index: index, Intermediate: index < 2}
	}
}

// chainStops is the script of a node on which some commands of a chain succeed, and the next fails.
func chainStops(succeeded int, failure *rpcerr.Error) enginetest.Script {
	return func(*wire.Request) *wire.Response {
		response := enginetest.Result(enginetest.JSON("1"))
		response.Chain = &wire.ChainProgress{Runs: make([]wire.ChainRun, succeeded), Error: failure}
		return response
	}
}

func TestChainIsOneRequest(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		remote := n.connect("remote", chainStops(3, nil), offer(false))
		r, spec := threeInLine(n)
		got := <-start(t.Context(), r, spec(0))
		wantValue(t, got, "1", "remote")
		sent := wantRequests(t, remote, 1)[0]
		if got.Followers != 2 || !sent.Chain || len(sent.Commands) != 3 || !slices.Equal(sent.Return, []string{"c"}) {
			t.Errorf("%d followers succeeded after the request %+v", got.Followers, sent)
		}
	})
}

func TestFailedFollowerIsRetriedElsewhere(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		first := n.connect("first", chainStops(2, errDraining), offer(false))
		n.connect("second", enginetest.Returns("2"), offer(false, "x"))
		r, spec := threeInLine(n)
		if got := <-start(t.Context(), r, spec(0)); got.Err != nil || got.Followers != 1 {
			t.Fatalf("got %d followers, %v; want 1", got.Followers, got.Err)
		}
		wantValue(t, <-start(t.Context(), r, spec(2)), "2", "second")
		wantRequests(t, first, 1)
	})
}

func TestFollowersOfLostChainMayHaveRun(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		remote := n.connect("remote", enginetest.Fails(errLost), offer(false))
		r, spec := threeInLine(n)
		failure := (<-start(t.Context(), r, spec(0))).Err
		if names, _ := failure.Details[detailChain].([]any); !slices.Equal(names, []any{"a", "b", "c"}) {
			t.Errorf("got %v with %v, want the whole chain", failure, failure.Details)
		}
		testkit.WantError(t, "call", (<-start(t.Context(), r, spec(1))).Err, rpcerr.Unavailable, rpcerr.ExecutedMaybe)
		wantRequests(t, remote, 1)
	})
}

func TestDispatchAgainAfterLostInput(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		recovered := 0
		failures := make(chan *rpcerr.Error, 1)
		failures <- errDraining.WithDetail(rpcerr.DetailLostResult, "b")
		close(failures)
		n.connect("remote", func(*wire.Request) *wire.Response {
			if failure := <-failures; failure != nil {
				return &wire.Response{Error: failure}
			}
			return enginetest.Result(enginetest.JSON("1"))
		}, offer(false))
		r, _ := threeInLine(n)
		wantValue(t, <-start(t.Context(), r, Spec{Graph: line{3, &recovered}, Index: 2}), "1", "remote")
		if recovered != 1 {
			t.Errorf("recovered %d inputs, want 1", recovered)
		}
	})
}
