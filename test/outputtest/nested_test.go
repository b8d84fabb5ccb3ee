package outputtest_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/mpregtest"
)

// wrappers are the ways in which a function passes on the error of its nested call.
var wrappers = map[string]func(error) error{
	"unchanged": func(err error) error { return err },
	"wrapped":   func(err error) error { return fmt.Errorf("walking up: %w", err) },
	"recoded":   func(err error) error { return mpreg.Errorf(3001, "walking up: %w", err) },
}

// walker returns a function that calls next until depth is 0, and then fails.
func walker(next string, wrap func(error) error) func(context.Context, int) error {
	return func(ctx context.Context, depth int) error {
		if depth == 0 {
			return errors.Join(errPrivate, &stockError{"tea"})
		}
		_, err := mpreg.FromContext(ctx).Call(ctx, next, depth-1)
		return wrap(err)
	}
}

// wantOrigin checks that err still says what the innermost call returned.
func wantOrigin(tb testing.TB, err error) {
	tb.Helper()
	stock, ok := errors.AsType[*stockError](err)
	if !ok || stock.Item != "tea" || !strings.Contains(err.Error(), errPrivate.Error()) || len(err.Error()) > 8<<10 {
		tb.Fatalf("got %.10000v", err)
	}
}

func deepError(wrap func(error) error) workload {
	return func(tb testing.TB, depth int) func() {
		s := nodetest.Serve(tb, mpreg.Config{})
		s.MustRegister("walk", walker("walk", wrap))
		return func() {
			_, err := s.Client().Call(tb.Context(), "walk", depth)
			wantOrigin(tb, err)
			if errors.Is(err, errPrivate) {
				tb.Fatal("an unregistered error matches in its own process")
			}
		}
	}
}

func TestDeepErrorIsLinear(t *testing.T) {
	for name, wrap := range wrappers {
		t.Run(name, func(t *testing.T) { wantLinear(t, deepError(wrap), 80) })
	}
}

func BenchmarkDeepError(b *testing.B) {
	for name, wrap := range wrappers {
		b.Run(name, func(b *testing.B) { benchmark(b, deepError(wrap), 70) })
	}
}

func TestDeepErrorCrossesNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const depth = 60
		names := []string{"ping", "pong"}
		c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			return s.Register(names[i], walker(names[1-i], wrappers["wrapped"]))
		}))
		_, err := c.Client().Call(t.Context(), "ping", depth)
		wantOrigin(t, err)
		var listed, omitted int64
		for details := nodetest.AsError(t, err).Details; details["cause"] != nil; listed++ {
			cause, _ := details["cause"].(object)
			details, _ = cause["details"].(object)
			n, _ := details["causes_omitted"].(int64)
			omitted += n
		}
		if listed != 16 || listed+omitted != depth {
			t.Errorf("%d causes are listed and %d omitted", listed, omitted)
		}
	})
}

// cycleDepth is how many calls of a cycle run before the limit. The levels above are in process, which is cheaper.
const cycleDepth = 40

// descend calls ping from below the given number of further calls.
func descend(ctx context.Context, depth int) (mpreg.Value, error) {
	if depth == 0 {
		return mpreg.FromContext(ctx).Call(ctx, "ping")
	}
	return mpreg.FromContext(ctx).Call(ctx, "descend", depth-1)
}

func TestCycleFails(t *testing.T) {
	testkit.Slow(t)
	for name, tt := range map[string]struct {
		nodes  int
		client func(context.Context, *mpreg.Server, *mpreg.Client) *mpreg.Client
	}{
		"FromContext": {1, func(ctx context.Context, _ *mpreg.Server, _ *mpreg.Client) *mpreg.Client {
			return mpreg.FromContext(ctx)
		}},
		"Server.Client": {2, func(_ context.Context, s *mpreg.Server, _ *mpreg.Client) *mpreg.Client { return s.Client() }},
		"NewClient":     {1, func(_ context.Context, _ *mpreg.Server, c *mpreg.Client) *mpreg.Client { return c }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var runs atomic.Int64
				cluster := mpregtest.NewCluster(t, tt.nodes)
				client := cluster.Client()
				names := []string{"ping", "pong"}
				for i, name := range names {
					s := cluster.Node(i % tt.nodes).Server()
					s.MustRegister(name, mpreg.Func(func(ctx context.Context) error {
						runs.Add(1)
						_, err := tt.client(ctx, s, client).Call(ctx, names[1-i])
						return err
					}, mpreg.Idempotent()))
				}
				cluster.Node(0).Server().MustRegister("descend", descend)
				cluster.WaitConverged()
				_, err := client.Call(t.Context(), "descend", wire.MaxCallDepth-cycleDepth)
				e := nodetest.AsError(t, err)
				const want = `nested calls of "ping", "pong" exceed the depth limit of 2000; check for a cycle`
				if e.Code != mpreg.ResourceExhausted || e.Message != want || runs.Load() != cycleDepth {
					t.Errorf("after %d runs: %v", runs.Load(), err)
				}
			})
		})
	}
}

func TestDepthStartsAnewAfterFunctionReturns(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	deepest := make(chan context.Context, 1)
	s.MustRegister("descend", descend)
	s.MustRegister("ping", func(ctx context.Context) { deepest <- context.WithoutCancel(ctx) })
	_, err := s.Client().Call(t.Context(), "descend", wire.MaxCallDepth-1)
	testkit.Must(t, err)
	ctx := <-deepest
	_, err = mpreg.FromContext(ctx).Call(ctx, "ping")
	testkit.Must(t, err)
}

func TestFixedLimitIsNotRetryableOverHTTP(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("again", func(ctx context.Context) (mpreg.Value, error) { return mpreg.FromContext(ctx).Call(ctx, "again") })
	s.MustRegister("relay", func(ctx context.Context) (mpreg.Value, error) {
		return mpreg.FromContext(ctx).With(mpreg.At(numbered("%d", 257)...)).Call(ctx, "echo")
	})
	long := strings.Repeat("x", 5000)
	run := func(request, command object) object {
		command["name"] = "a"
		command["fun"] = "echo"
		request["cmds"] = []object{command}
		request["refs"] = "strict"
		return request
	}
	for _, tt := range []struct {
		limit, path string
		body        any
	}{
		{"call_depth", "/call/again", []any{}},
		{"locs_entries", "/call/relay", []any{}},
		{"key_characters", "/call/echo?key=" + long, 1},
		{"locs_characters", "/call/echo?at=" + long, 1},
		{"prefer_characters", "/call/echo?prefer=" + long, 1},
		{"at_each_entries", "/run", run(object{}, object{"at_each": numbered("%d", 10001)})},
		{"at_each_characters", "/run", run(object{}, object{"at_each": []string{long}})},
		{"cluster_id_characters", "/run", run(object{"cluster_id": long}, object{})},
		{"at_each_characters", "/call/mpreg.explain", []any{run(object{}, object{"at_each": []string{long}})}},
	} {
		status, header, body := post(t, s, tt.path, tt.body)
		if status != http.StatusRequestEntityTooLarge || header.Get("Retry-After") != "" || !strings.Contains(body, `"limit":"`+tt.limit) {
			t.Errorf("%s: status %d, Retry-After %q: %.500s", tt.limit, status, header.Get("Retry-After"), body)
		}
	}
}
