package clustertest_test

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// writeRules writes an access file with the top-level settings in head, and the given rules for the caller "app".
func writeRules(t *testing.T, name, head, rules string) {
	t.Helper()
	const format = "%s\n[[caller]]\nname = 'nodes'\ntoken = 'sha256:%x'\nnode = true\n[[caller]]\nname = 'app'\ntoken = 'sha256:%x'\n%s\n"
	text := fmt.Appendf(nil, format, head, sha256.Sum256([]byte("nodes")), sha256.Sum256([]byte("app")), rules)
	testkit.Must(t, os.WriteFile(name, text, 0o600))
}

// A securedRig is a chainRig whose nodes have an access file, and whose client is the caller "app".
type securedRig struct {
	*chainRig
	file  string
	audit *testkit.Journal
}

func newSecuredRig(t *testing.T, head, rules string) *securedRig {
	t.Helper()
	c := &securedRig{file: filepath.Join(t.TempDir(), "access.toml"), audit: &testkit.Journal{All: true}}
	writeRules(t, c.file, head, rules)
	file, err := access.Open(c.file)
	testkit.Must(t, err)
	c.chainRig = newChainRig(t, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
		return append(file.Options(c.audit.Logger()), mpreg.WithToken("nodes"))
	}))
	c.client = c.Node(0).Client(mpreg.WithoutDiscovery(), mpreg.WithToken("app"), mpreg.Timeout(time.Minute))
	return c
}

// callsLeft returns how many calls the rate limit still allows.
func (c *securedRig) callsLeft() (n int) {
	for ; n < 1000; n++ {
		if _, err := c.client.Call(c.t.Context(), "echo", 1); err != nil {
			break
		}
	}
	return n
}

// TestSecuredChainIsOnlyAnOptimization checks that an access file has the same effects with and without chains.
func TestSecuredChainIsOnlyAnOptimization(t *testing.T) {
	const limited = "call = ['*']\nrate = 0.0001\nburst = "
	for name, test := range map[string]struct {
		head, rules string
		b           chainStep
		code        mpreg.Code // 0 for a success
		runs        string
		requests    int // with chains
		callsLeft   int // not checked if there is no rate limit
	}{
		"allowed":                  {rules: "call = ['*']", runs: "a@1 b@1 c@1", requests: 1},
		"the middle is forbidden":  {rules: "call = ['a', 'c']", code: mpreg.PermissionDenied, runs: "a@1", requests: 1},
		"the end is forbidden":     {rules: "call = ['a', 'b']", code: mpreg.PermissionDenied, runs: "a@1 b@1", requests: 1},
		"a failure comes first":    {rules: "call = ['a', 'b']", b: failingStep, code: 2001, runs: "a@1 b@1", requests: 1},
		"audited":                  {head: "audit = ['b']", rules: "call = ['*']", runs: "a@1 b@1 c@1", requests: 2},
		"audited, but not reached": {head: "audit = ['c']", rules: "call = ['*']", b: failingStep, code: 2001, runs: "a@1 b@1", requests: 1},
		"within the rate":          {rules: limited + "20", runs: "a@1 b@1 c@1", requests: 1, callsLeft: 17},
		"unused reservation":       {rules: limited + "20", b: failingStep, code: 2001, runs: "a@1 b@1", requests: 1, callsLeft: 18},
		"over the rate":            {rules: limited + "1", code: mpreg.ResourceExhausted, runs: "a@1", requests: 1},
	} {
		t.Run(name, func(t *testing.T) {
			effects := map[bool]string{}
			for _, chained := range []bool{false, true} {
				synctest.Test(t, func(t *testing.T) {
					c := newSecuredRig(t, test.head, test.rules)
					requests := test.requests
					if !chained {
						c.disableChains()
						requests = len(strings.Fields(test.runs))
					}
					c.provide(1, "a c", nil)
					c.provide(1, "b", test.b)
					got, err := c.run(t.Context())
					c.wantRuns(test.runs, requests)
					audit := strings.Join(c.audit.Take(), "\n")
					effects[chained] = fmt.Sprint(got, err, strings.Count(audit, "call allowed"), strings.Count(audit, "call refused"))
					if test.code == 0 {
						testkit.Must(t, err)
					} else if e := nodetest.AsError(t, err); e.Code == test.code {
						effects[chained] += fmt.Sprint(e.Command, e.Executed, e.Details)
					} else {
						t.Errorf("got %v, want the code %v", err, test.code)
					}
					if strings.HasPrefix(test.rules, limited) {
						if left := c.callsLeft(); left != test.callsLeft {
							t.Errorf("chained %t: the rate limit allows %d more calls, want %d", chained, left, test.callsLeft)
						}
					}
				})
			}
			if effects[true] != effects[false] {
				t.Errorf("with chains: %s\nwithout:     %s", effects[true], effects[false])
			}
		})
	}
}

// TestSecuredChainAfterSlowCommand checks that the permission for a follower is not older than that of a separate call.
func TestSecuredChainAfterSlowCommand(t *testing.T) {
	for name, test := range map[string]struct {
		later, runs string
		requests    int
		denied      bool
	}{
		"still allowed": {"call = ['*']", "a@1 b@1 c@1", 2, false},
		"revoked":       {"call = ['a', 'c']", "a@1", 1, true},
	} {
		inBubble(t, name, func(t *testing.T) {
			c, gate := newSecuredRig(t, "", "call = ['*']"), make(chan struct{})
			c.provide(1, "a", gateStep(gate))
			c.provide(1, "b c", nil)
			done := c.start(t.Context())
			writeRules(t, c.file, "", test.later)
			testkit.Pass(10 * time.Second)
			close(gate)
			got := <-done
			if denied := errors.Is(got.Err, mpreg.PermissionDenied); denied != test.denied || (!denied && got.Value != "-bc") {
				t.Errorf("got %q, %v, want denied = %t", got.Value, got.Err, test.denied)
			}
			c.wantRuns(test.runs, test.requests)
		})
	}
	inBubble(t, "with a large result", func(t *testing.T) {
		c := newSecuredRig(t, "", "call = ['*']")
		c.provide(1, "a c", nil)
		c.provide(1, "b", func(ctx context.Context, s string) (string, error) {
			testkit.Pass(time.Second)
			return largeStep(ctx, s)
		})
		c.wantResult(text(lostResultSize)() + "c")
		c.wantRuns("a@1 b@1 c@1", 2)
	})
}

// TestSecuredChainRunsAuthorizedRegistration replaces a follower's registration while its chain runs.
func TestSecuredChainRunsAuthorizedRegistration(t *testing.T) {
	for replacement, allowed := range map[string]bool{"": true, "eu2": true, "us": false} {
		inBubble(t, "replaced by "+replacement, func(t *testing.T) {
			c := newSecuredRig(t, "", "call = ['*']\nat = ['eu', 'eu2']")
			provider := c.Node(1).Server()
			register := func(function, loc string) {
				provider.MustRegister(function, func(ctx context.Context, s string) string {
					if loc == "us" {
						t.Error("a forbidden registration ran")
					}
					return fmt.Sprint(s, loc, mpreg.InfoFromContext(ctx).Locs)
				}, loc)
			}
			register("b", "eu")
			register("c", "eu")
			provider.MustRegister("a", func(string) string {
				if replacement != "" {
					provider.Unregister("b", "eu")
					register("b", replacement)
				}
				return ""
			}, "eu")
			c.WaitConverged()
			if allowed {
				c.wantResult(cmp.Or(replacement, "eu") + "[]eu[]") // functions do not see the locs that select their registration
			} else if _, err := c.run(t.Context()); !errors.Is(err, mpreg.PermissionDenied) {
				t.Errorf("got %v, want PermissionDenied", err)
			}
		})
	}
}

// TestChainWithTracer checks that a tracer gets a step for every command, unless it has declined the trace.
func TestChainWithTracer(t *testing.T) {
	const parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-"
	for name, test := range map[string]struct {
		traceparent string
		end         func(error)
		requests    int
	}{
		"declined":                  {parent + "00", nil, 1},
		"sampled":                   {parent + "01", nil, 3},
		"recorded, but not sampled": {parent + "00", func(error) {}, 3},
		"no trace context":          {"", nil, 3},
	} {
		inBubble(t, name, func(t *testing.T) {
			tracer := mpreg.WithTracer(func(ctx context.Context, _ mpreg.Step) (context.Context, func(error)) {
				return mpreg.ContextWithTrace(ctx, test.traceparent), test.end
			})
			c := newChainRig(t, mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{tracer} }))
			c.provide(1, "a b c", nil)
			c.wantResult("abc")
			c.wantRuns("a@1 b@1 c@1", test.requests)
		})
	}
}
