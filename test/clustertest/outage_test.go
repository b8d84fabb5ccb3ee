package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// registerShowService puts "show" on the last of three nodes. The others have "via", which calls it through
// a number of nested calls.
func registerShowService(i int, s *mpreg.Server) error {
	if i == 2 {
		return s.Register("show", func() error { return mpreg.Errorf(mpreg.NotFound, "no such show") })
	}
	return s.Register("via", func(ctx context.Context, depth int) error {
		if depth == 0 {
			_, err := mpreg.FromContext(ctx).Call(ctx, "show")
			return fmt.Errorf("loading the show: %w", err)
		}
		_, err := mpreg.FromContext(ctx).Call(ctx, "via", depth-1)
		return err
	})
}

// showErrors returns the errors of all ways to call "show".
func showErrors(ctx context.Context, client *mpreg.Client) map[string]error {
	errs := make(map[string]error)
	_, errs["direct"] = client.Call(ctx, "show")
	_, errs["nested"] = client.Call(ctx, "via", 0)
	_, errs["deeply nested"] = client.Call(ctx, "via", 20)
	r := mpreg.NewRequest()
	r.Add("echo", r.Add("show"))
	_, errs["graph"] = client.Do(ctx, r)
	for _, err := range mpreg.Stream[any](ctx, client, "show") {
		errs["stream"] = err
	}
	for _, err := range client.CallAll(ctx, "show") {
		errs["CallAll"] = err
	}
	return errs
}

func TestOutageDiffersFromMissingRecord(t *testing.T) {
	for name, end := range map[string]func(*testing.T, *mpregtest.Node){
		"crash": func(_ *testing.T, n *mpregtest.Node) { n.Kill() },
		"stop":  func(t *testing.T, n *mpregtest.Node) { testkit.Must(t, n.Stop()) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newEmbeddedCluster(t, 3, registerShowService)
				expect := func(wantOutage bool, wantStatus int) {
					t.Helper()
					for _, client := range []*mpreg.Client{c.Node(0).Client(), c.Node(0).Server().Client()} {
						for way, err := range showErrors(t.Context(), client) {
							if errors.Is(err, mpreg.NotFound) == wantOutage || errors.Is(err, mpreg.Unavailable) != wantOutage {
								t.Errorf("%s: got %v, want Unavailable instead of NotFound: %t", way, err, wantOutage)
							}
							if got := mpreg.HTTPStatus(err); got != wantStatus {
								t.Errorf("%s: got status %d, want %d", way, got, wantStatus)
							}
						}
					}
				}
				expect(false, http.StatusNotFound)
				end(t, c.Node(2))
				c.WaitConverged()
				expect(true, http.StatusServiceUnavailable)
				_, err := c.Node(0).Client().Call(t.Context(), "misspelled")
				if e := nodetest.AsError(t, err); e.Code != mpreg.Unavailable || e.Details["no_provider"] != true || e.Details["lost"] != nil {
					t.Errorf("a function that never had a provider: got %v with %v", err, e.Details)
				}
			})
		})
	}
}
