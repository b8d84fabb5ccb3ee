package releasetest_test

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestChains checks that commands that today's nodes would send together also work if either the coordinator or
// the provider is a released node.
func TestChains(t *testing.T) {
	withRelease(t, func(t *testing.T, old, _ *version) {
		released := serve(t, old, "old-1", settings{})
		s := nodetest.Serve(t, mpreg.Config{Name: "new-1", Peers: []string{released.url}})
		s.MustRegister("plus", func(a, b int) int { return a + b })
		for function, coordinator := range map[string]string{"add": s.URL(), "plus": released.url} {
			client := nodetest.Connect(t, coordinator, mpreg.WithoutDiscovery(), mpreg.WaitForRoute(), mpreg.Timeout(patience))
			r := mpreg.NewRequest()
			last := r.Add(function, r.Add(function, r.Add(function, 1, 2), 3), 4)
			response, err := client.Do(t.Context(), r)
			testkit.Must(t, err)
			if sum, err := mpreg.Get[int](response, last); err != nil || sum != 10 {
				t.Errorf("%s: got %d, %v; want 10", function, sum, err)
			}
			r.Add(function, last, "five").Named("culprit")
			_, err = client.Do(t.Context(), r)
			if e := nodetest.AsError(t, err); e.Code != mpreg.InvalidArgument || e.Command != "culprit" || e.Executed != mpreg.ExecutedNo {
				t.Errorf("%s: got %v, want invalid_argument, Command %q and executed no", function, err, "culprit")
			}
			testkit.Must(t, client.Close())
		}
		released.leave()
	})
}

// TestChainWithAccessFile checks that a released node runs a chain that the coordinator has authorized.
func TestChainWithAccessFile(t *testing.T) {
	withRelease(t, func(t *testing.T, old, _ *version) {
		const token = "s3cret"
		name := filepath.Join(t.TempDir(), "access.toml")
		rules := fmt.Appendf(nil, "caller = [{name = 'nodes', token = 'sha256:%x', node = true}, {name = 'app', token = 'sha256:%x', call = ['add']}]",
			sha256.Sum256([]byte(token)), sha256.Sum256([]byte("app")))
		testkit.Must(t, os.WriteFile(name, rules, 0o600))
		file, err := access.Open(name)
		testkit.Must(t, err)
		released := serve(t, old, "old-1", settings{token: token})
		options := append(file.Options(slog.New(slog.DiscardHandler)), mpreg.WithToken(token))
		s := nodetest.Serve(t, mpreg.Config{Name: "new-1", Peers: []string{released.url}}, options...)
		client := nodetest.Connect(t, s.URL(), mpreg.WithToken("app"), mpreg.WithoutDiscovery(), mpreg.WaitForRoute(), mpreg.Timeout(patience))
		r := mpreg.NewRequest()
		last := r.Add("add", r.Add("add", r.Add("add", 1, 2), 3), 4)
		response, err := client.Do(t.Context(), r)
		testkit.Must(t, err)
		if sum, err := mpreg.Get[int](response, last); err != nil || sum != 10 {
			t.Errorf("got %d, %v, want 10", sum, err)
		}
		released.leave()
	})
}
