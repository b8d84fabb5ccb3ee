package outputtest_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/mpregtest"
)

// treeLimit is the limit nested_calls of a node with littleMemory.
const treeLimit = 4096

func littleMemory(_ int, cfg *mpreg.Config) { cfg.MaxInFlightBytes = 128 << 20 }

// twice has the ways in which a function calls another twice.
var twice = map[string]func(ctx context.Context, function string, args ...any) error{
	"graph": func(ctx context.Context, function string, args ...any) error {
		r := mpreg.NewRequest()
		r.Add(function, args...)
		r.Add(function, args...)
		_, err := mpreg.FromContext(ctx).Do(ctx, r)
		return err
	},
	"sequence": func(ctx context.Context, function string, args ...any) error {
		_, first := mpreg.FromContext(ctx).Call(ctx, function, args...)
		_, second := mpreg.FromContext(ctx).Call(ctx, function, args...)
		return errors.Join(first, second)
	},
}

// pingPong starts nodes on which ping and pong call each other twice, and fails the test if that goes on for too long.
func pingPong(t *testing.T, nodes int, mode string, configure func(int, *mpreg.Config)) *mpregtest.Cluster {
	t.Helper()
	const maxRuns = 10 * treeLimit
	var runs atomic.Int64
	cluster := mpregtest.NewCluster(t, nodes, mpregtest.Config(configure))
	names := []string{"ping", "pong"}
	for i, name := range names {
		cluster.Node(i%nodes).Server().MustRegister(name, func(ctx context.Context) error {
			if runs.Add(1) > maxRuns {
				return errors.New("the cycle was not stopped")
			}
			return twice[mode](ctx, names[1-i])
		})
	}
	cluster.WaitConverged()
	t.Cleanup(func() {
		if runs.Load() > maxRuns {
			t.Errorf("the cycle made %d calls", runs.Load())
		}
	})
	return cluster
}

func wantCycleError(t *testing.T, err error) {
	t.Helper()
	if err == nil {
		t.Fatal("the cycle succeeded")
	}
	e := rpcerr.From(err)
	if !e.ExceedsFixedLimit() || !strings.Contains(e.Message, `"ping", "pong"`) && !strings.Contains(e.Message, `"pong", "ping"`) {
		t.Errorf("got %.500v", err)
	}
}

func TestBranchingCycleUnwindsFromDepthLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := pingPong(t, 2, "sequence", littleMemory)
		cluster.Node(0).Server().MustRegister("descend", descend)
		_, err := cluster.Node(0).Client().Call(t.Context(), "descend", wire.MaxCallDepth-cycleDepth)
		wantCycleError(t, err)
	})
}

func TestBranchingCycleFailsAcrossNodes(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		_, err := pingPong(t, 2, "graph", littleMemory).Client().Call(t.Context(), "ping")
		wantCycleError(t, err)
	})
}

func TestCycleThatFillsNodeIsNotOverload(t *testing.T) {
	for _, nodes := range []int{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			cluster := pingPong(t, nodes, "sequence", func(_ int, cfg *mpreg.Config) { cfg.MaxInFlight = 8 })
			_, err := cluster.Client().Call(t.Context(), "ping")
			wantCycleError(t, err)
		})
	}
}

func TestRecursionBeyondSlots(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxInFlight: 8})
	arrived, release := make(chan struct{}), make(chan struct{})
	s.MustRegister("descend", descend)
	s.MustRegister("ping", func() {
		arrived <- struct{}{}
		<-release
	})
	status, _, body := post(t, s, "/call/descend", 100)
	if status != http.StatusRequestEntityTooLarge || !strings.Contains(body, `\"descend\" fill this node with 32 requests`) {
		t.Errorf("on an idle node: status %d: %.300s", status, body)
	}

	var other sync.WaitGroup
	defer other.Wait()
	defer close(release)
	other.Go(func() { _, _ = s.Client().Call(t.Context(), "descend", 4) })
	<-arrived
	status, _, body = post(t, s, "/call/descend", 28)
	if status != http.StatusTooManyRequests || !strings.Contains(body, "(32 requests") {
		t.Errorf("beside another call: status %d: %.300s", status, body)
	}
}

// The leaves of a tree do not count, and its inner calls only until they return.
func TestTreeLimit(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		s := mpregtest.NewCluster(t, 1, mpregtest.Config(littleMemory)).Node(0).Server()
		release := make(chan struct{})
		s.MustRegister("split", func(ctx context.Context, depth int) error {
			if depth > 0 {
				return twice["graph"](ctx, "split", depth-1)
			}
			select {
			case <-release:
			case <-ctx.Done():
			}
			return nil
		})
		s.MustRegister("main", func(ctx context.Context) {
			call := func(depth int) error {
				_, err := mpreg.FromContext(ctx).Call(ctx, "split", depth)
				return err
			}
			go func() {
				synctest.Wait()
				close(release)
			}()
			if err := errors.Join(call(12), call(3)); err != nil { // treeLimit-1 inner calls at once
				t.Errorf("within the limit: %.500v", err)
			}
			release = make(chan struct{})
			if err := call(13); err == nil || rpcerr.From(err).Limit() != "nested_calls" {
				t.Errorf("beyond the limit: %.500v", err)
			}
			if _, err := mpreg.FromContext(ctx).Call(ctx, "echo", 1); err != nil {
				t.Errorf("the outermost call cannot go on: %v", err)
			}
		})
		_, err := s.Client().Call(t.Context(), "main")
		testkit.Must(t, err)
	})
}

func TestDeepMessageShowsOmission(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("walk", walker("walk", wrappers["wrapped"]))
	_, err := s.Client().Call(t.Context(), "walk", 200)
	const mark = "(outer calls omitted)"
	if message := nodetest.AsError(t, err).Message; !strings.HasPrefix(message, mark) || strings.Count(message, mark) != 1 {
		t.Errorf("got %.300s", message)
	}
}
