package protocoltest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestCallsOfRestartingWorker plays the worker of a supervised process, and calls it from its own node and from another.
func TestCallsOfRestartingWorker(t *testing.T) {
	testkit.Slow(t)
	log := supervisingNode{&testkit.Journal{All: true}, t}
	host := nodetest.Serve(t, mpreg.Config{}, mpreg.WithLogger(log.Logger()))
	other := nodetest.Serve(t, mpreg.Config{Peers: []string{host.URL()}})
	supervise(t, host, "wait")
	url, token, _ := log.key()
	w := testkit.DialWorker(t, url, showing(token))
	w.Register(`{"fun":"f","locs":["shard=1"]},{"fun":"dropped"}`)
	nodetest.Acquainted(t, host, other)
	testkit.Must(t, w.Close())
	testkit.Eventually(t, "the functions are withdrawn", func() bool { return len(offersOf(host)) == 0 })

	for _, s := range []*mpreg.Server{host, other} {
		wantRestarting(t, s, mpreg.At())
		wantRestarting(t, s, mpreg.At("shard=1"))
		wantRestarting(t, s, mpreg.Key("k"))
		wantRestarting(t, s, mpreg.OnNode(host.Name()))
		if _, err := s.Client().With(mpreg.At("shard=2")).Call(t.Context(), "f"); !errors.Is(err, mpreg.Unavailable) {
			t.Errorf("with a loc that the worker never had: %v", err)
		}
		wantNoProvider(t, s.Client(), mpreg.Unavailable)
		wantNoProvider(t, s.Client().With(mpreg.At("shard=1"), mpreg.AllLocs()), mpreg.Unavailable)
		wantNoProvider(t, s.Client().With(mpreg.OnNode(host.Name())), mpreg.Unavailable)
		wantNoProvider(t, s.Client().With(mpreg.At("shard=2")), mpreg.Unavailable)
		wantNoProvider(t, s.Client().With(mpreg.OnNode(other.Name())), mpreg.Unavailable)
	}
	testkit.Must(t, other.Register("f", func() {}, "elsewhere"))
	wantNoProvider(t, other.Client().With(mpreg.At("shard=1")), mpreg.Unavailable)

	var graph mpreg.Request
	graph.Add("f", graph.Add("f").AtEach("shard=*").RequireShards(1)).At("shard=1")
	waiting := testkit.Later(func() (*mpreg.Response, error) { return other.Client().Do(t.Context(), &graph) })
	w = testkit.DialWorker(t, url, showing(token))
	w.Register(`{"fun":"f","locs":["shard=1"]}`)
	w.Respond(w.NextCall(), "1")
	w.Respond(w.NextCall(), "2")
	testkit.Must(t, testkit.Within(t, "the graph's result", waiting).Err)
	for _, s := range []*mpreg.Server{host, other} {
		testkit.Eventually(t, "the dropped function is unknown", func() bool {
			_, err := s.Client().Call(t.Context(), "dropped")
			return errors.Is(err, mpreg.Unavailable)
		})
	}
}

// wantNoProvider checks the error of the operations that look up the providers of f first.
func wantNoProvider(t *testing.T, c *mpreg.Client, want mpreg.Code) {
	t.Helper()
	errs := map[string]error{"Check": mpreg.Def[func(context.Context) error]("f").Check(t.Context(), c), "CallAll": nil}
	for _, err := range c.CallAll(t.Context(), "f") {
		errs["CallAll"] = err
	}
	for operation, err := range errs {
		if e := nodetest.AsError(t, err); e.Code != want || e.Executed != mpreg.ExecutedNo {
			t.Errorf("%s: got %v, want %v", operation, e, want)
		}
	}
}

// wantRestarting waits until a call of f says that its worker is restarting. On a slow machine, it may time out first.
func wantRestarting(t *testing.T, s *mpreg.Server, option mpreg.CallOption) {
	t.Helper()
	testkit.Eventually(t, "the call is unavailable", func() bool {
		_, err := s.Client().With(option, mpreg.Timeout(100*time.Millisecond)).Call(t.Context(), "f")
		e := nodetest.AsError(t, err)
		if e.Code != mpreg.Unavailable && e.Code != mpreg.DeadlineExceeded {
			t.Fatalf("got %v", e)
		}
		return e.Code == mpreg.Unavailable && e.Details["restarting"] == true
	})
}
