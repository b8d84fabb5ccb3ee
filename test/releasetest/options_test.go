package releasetest_test

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestCommandOptions checks that a node of the first release rejects command options
// before it runs anything, but executes the calls that today's coordinator derives from them.
func TestCommandOptions(t *testing.T) {
	eachCommit(t, []string{firstRelease}, func(t *testing.T, old, today *version) {
		released := serve(t, old, "old-1", settings{})
		asked := serve(t, today, "new-1", settings{peers: []*node{released}})
		client := func(n *node) *mpreg.Client {
			return nodetest.Connect(t, n.url, mpreg.WithLogger(slog.New(slog.DiscardHandler)), mpreg.WaitForRoute(), mpreg.Timeout(patience))
		}
		requests := map[string]func(r *mpreg.Request) *mpreg.Command{
			"prefer":   func(r *mpreg.Request) *mpreg.Command { return r.Add("echo", 1).Prefer("old-1") },
			"key":      func(r *mpreg.Request) *mpreg.Command { return r.Add("echo", 1).Key("k") },
			"result":   func(r *mpreg.Request) *mpreg.Command { return r.Add("echo", 1).Key(r.Add("echo", 2)) },
			"at each":  func(r *mpreg.Request) *mpreg.Command { return r.Add("echo", 1).AtEach("old-1") },
			"optional": func(r *mpreg.Request) *mpreg.Command { return r.Add("echo", 1).Optional(time.Minute, nil) },
		}
		for name, build := range requests {
			r := mpreg.NewRequest()
			build(r)
			_, err := client(released).Do(t.Context(), r)
			if e := nodetest.AsError(t, err); e.Code != mpreg.InvalidRequest || e.Executed != mpreg.ExecutedNo {
				t.Errorf("%s: got %v, want invalid_request and executed no", name, err)
			}
			message, err := r.MarshalJSON()
			testkit.Must(t, err)
			ws := dial(t, released)
			ws.say(`{"u":"1",` + string(message[1:]))
			ws.hear(`{"role":"rpc-response","u":"1","error":{"code":1004}}`)
			ws.Close() // otherwise the drain waits for its close handshake
		}
		if _, err := client(released).With(mpreg.Key("k")).Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.InvalidRequest) {
			t.Errorf("a call with a key: %v", err)
		}
		r := mpreg.NewRequest()
		at := r.Add("seen").AtEach("old-1", "new-1").Optional(time.Minute, nil)
		resp, err := client(asked).Do(t.Context(), r)
		testkit.Must(t, err)
		ran, err := mpreg.Get[[]struct{ Node string }](resp, at)
		if err != nil || len(ran) != 2 || ran[0].Node != "old-1" || ran[1].Node != "new-1" || resp.Err(at) != nil {
			t.Errorf("it ran at %v, %v, %v", ran, err, resp.Err(at))
		}
		released.leave()
		asked.leave()
	})
}

// TestKeyAffinity checks that both versions route a key to the same node, so that a
// rolling upgrade does not move keys.
func TestKeyAffinity(t *testing.T) {
	eachReleaseSince(t, secondRelease, func(t *testing.T, old, today *version) {
		nodes := four(t, old, today)
		placement := func(entry *node) (names []string) {
			entry.awaitRoutes(slices.Collect(maps.Values(nodes))...)
			client := nodetest.Connect(t, entry.url, mpreg.Timeout(patience))
			for key := range 32 {
				ran, err := mpreg.Call[struct{ Node string }](t.Context(), client.With(mpreg.Key(strconv.Itoa(key))), "seen")
				testkit.Must(t, err)
				names = append(names, ran.Node)
			}
			return names
		}
		if diff := cmp.Diff(placement(nodes["old-1"]), placement(nodes["new-1"])); diff != "" {
			t.Errorf("node of each key (-released +today):\n%s", diff)
		}
	})
}
