package access_test

import (
	"context"
	"errors"
	"iter"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestRevokedPermissionEndsStreams has functions that return normally when they are canceled, on the entry node and behind it.
func TestRevokedPermissionEndsStreams(t *testing.T) {
	allowAll := mpreg.WithEntryAuthorizer(func(context.Context, *mpreg.Invocation) error { return nil })
	t.Run("file alone", func(t *testing.T) { testRevokedPermission(t, nil) })
	t.Run("with an entry authorizer", func(t *testing.T) { testRevokedPermission(t, allowAll) })
}

func testRevokedPermission(t *testing.T, option mpreg.ServerOption) {
	calls := map[string]func(context.Context, *mpreg.Client) error{
		"feed": func(ctx context.Context, c *mpreg.Client) error {
			for _, err := range c.Stream(ctx, "feed") {
				if err != nil {
					return err
				}
			}
			return nil
		},
		"sink": func(ctx context.Context, c *mpreg.Client) error {
			_, err := c.Call(ctx, "sink", iter.Seq[int](func(func(int) bool) {}))
			return err
		},
	}
	for _, narrowed := range []string{`call = ["echo"]`, "call = ['*']\nat = ['us']"} {
		for provider := range 2 {
			synctest.Test(t, func(t *testing.T) {
				name := filepath.Join(t.TempDir(), "access.toml")
				grant := func(rest string) {
					write(t, name, entry("nodes", "n", "node = true"), entry("app", "app", rest), entry("other", "other", `call = ["*"]`))
				}
				grant(`call = ["*"]`)
				file, err := access.Open(name)
				testkit.Must(t, err)
				c := mpregtest.NewCluster(t, 2, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
					return append(file.Options(new(testkit.Journal).Logger()), mpreg.WithToken("n"), option)
				}))
				s := c.Node(provider).Server()
				s.MustRegister("feed", func(ctx context.Context) iter.Seq2[int, error] {
					return func(yield func(int, error) bool) {
						yield(1, nil)
						<-ctx.Done()
					}
				}, "eu")
				s.MustRegister("sink", func(ctx context.Context, _ iter.Seq2[int, error]) { <-ctx.Done() }, "eu")
				c.WaitConverged()

				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				wait := func(token string, want error) (checks []func()) {
					for function, call := range calls {
						client := c.Node(0).Client(mpreg.WithToken(token))
						result := testkit.Later(func() (bool, error) { return true, call(ctx, client) })
						checks = append(checks, func() {
							if err := (<-result).Err; !errors.Is(err, want) {
								t.Errorf("%s on node %d, for %s after %q: got %v", function, provider, token, narrowed, err)
							}
						})
					}
					return checks
				}
				checks := append(wait("app", mpreg.PermissionDenied), wait("other", mpreg.DeadlineExceeded)...)
				testkit.Pass(12 * time.Second)
				grant(narrowed)
				for _, check := range checks {
					check()
				}

				testkit.Must(t, os.WriteFile(name, []byte("[["), 0o600))
				testkit.Pass(2 * time.Second)
				if got := s.Status().Symptoms; len(got) != 1 || got[0].Subject != "access file" {
					t.Errorf("with an invalid file, the symptoms are %+v", got)
				}
			})
		}
	}
}
