package clustertest_test

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

var errVaultDown = errors.New("the vault is down")

// issueTimedToken returns a token that is the time of its expiry, which is one to two minutes away.
func issueTimedToken(context.Context) (string, error) {
	return time.Now().Truncate(time.Minute).Add(2 * time.Minute).Format(time.RFC3339), nil
}

func checkTimedToken(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
	expires, err := time.Parse(time.RFC3339, c.Token)
	return mpreg.Identity{Node: true, Expires: expires}, err
}

// TestTokenFuncKeepsCalls runs a relayed call for the lifetime of several tokens. The function of the client and of both
// nodes is broken for some of that time.
func TestTokenFuncKeepsCalls(t *testing.T) {
	for name, broken := range map[string]func(context.Context) (string, error){
		"fails":         func(context.Context) (string, error) { return "", errVaultDown },
		"returns none":  func(context.Context) (string, error) { return "", nil },
		"adds a prefix": func(context.Context) (string, error) { return "Bearer x", nil },
		"panics":        func(context.Context) (string, error) { panic("broken") },
		"exits": func(context.Context) (string, error) {
			runtime.Goexit()
			return "", nil
		},
		"hangs": func(ctx context.Context) (string, error) {
			<-ctx.Done()
			return "", ctx.Err()
		},
		"ignores its context": func(context.Context) (string, error) {
			testkit.Pass(50 * time.Second)
			return "", errVaultDown
		},
	} {
		inBubble(t, name, func(t *testing.T) {
			var isBroken atomic.Bool
			token := mpreg.WithTokenFunc(func(ctx context.Context) (string, error) {
				if isBroken.Load() {
					return broken(ctx)
				}
				return issueTimedToken(ctx)
			})
			c := mpregtest.NewCluster(t, 2, onAllNodes(token, mpreg.WithAuthenticator(checkTimedToken)))
			c.Node(1).Server().MustRegister("wait", testkit.Pass)
			c.WaitConverged()
			var log testkit.Journal
			client := c.Node(0).Client(token, mpreg.WithLogger(log.Logger()))
			testkit.Must(t, client.Ready(t.Context()))

			isBroken.Store(true)
			time.AfterFunc(40*time.Second, func() { isBroken.Store(false) })
			if _, err := client.Call(t.Context(), "wait", 5*time.Minute); err != nil {
				t.Errorf("the long call: got %v, want success", err)
			}
			if lines := log.Take(); len(lines) != 1 || !strings.Contains(lines[0], "cannot get a token") {
				t.Errorf("the client logged %q, want one warning about the function", lines)
			}
		})
	}
}

func TestHungTokenFuncBlocksNeitherRedialNorClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1, onAllNodes(mpreg.WithAuthenticator(checkTimedToken)))
		release := make(chan struct{})
		defer close(release)
		var calls atomic.Int64
		client := c.Client(mpreg.WithTokenFunc(func(ctx context.Context) (string, error) {
			if calls.Add(1) > 1 {
				<-release
			}
			return issueTimedToken(ctx)
		}))
		testkit.Must(t, client.Ready(t.Context()))
		testkit.Pass(40 * time.Second)
		testkit.Must(t, c.Node(0).Stop())
		c.Node(0).Restart()
		if _, err := client.Call(t.Context(), "echo", 1); err != nil {
			t.Errorf("call after a restart: got %v, want success with the previous token", err)
		}
		testkit.Must(t, client.Close())
		if got := calls.Load(); got != 2 {
			t.Errorf("the function was called %d times, want 2: no call may start while one hangs", got)
		}
	})
}

func TestTokenFuncFailsAtFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recovery := time.Now().Add(5 * time.Second)
		token := mpreg.WithTokenFunc(func(ctx context.Context) (string, error) {
			if time.Now().Before(recovery) {
				return "", errVaultDown
			}
			return issueTimedToken(ctx)
		})
		c := mpregtest.NewCluster(t, 2, mpregtest.NoWait(), onAllNodes(token, mpreg.WithAuthenticator(checkTimedToken)))
		client := c.Client(token)
		_, err := client.Call(t.Context(), "echo", 1)
		testkit.WantError(t, "call without a token", err, mpreg.Unavailable, mpreg.ExecutedNo)
		if !errors.Is(err, errVaultDown) {
			t.Errorf("got %v, want it to wrap the function's error", err)
		}
		c.WaitConverged()
		testkit.Must(t, client.Ready(t.Context()))
	})
}

// TestTokenFuncAloneGuardsJoining matters because a node presents its token to every node that it lets join.
func TestTokenFuncAloneGuardsJoining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tokens := []mpreg.ServerOption{mpreg.WithTokenFunc(issueTimedToken), mpreg.WithTokenFunc(issueTimedToken), mpreg.WithToken("other"), nil}
		c := mpregtest.NewCluster(t, len(tokens), mpregtest.NoWait(),
			mpregtest.ServerOptions(func(i int) []mpreg.ServerOption { return []mpreg.ServerOption{tokens[i]} }))
		testkit.Pass(90 * time.Second)
		for i, want := range []int{2, 2, 1, 1} {
			if got := len(c.Node(i).Server().Members()); got != want {
				t.Errorf("node %d has %d members, want %d", i, got, want)
			}
		}
	})
}

// TestTokenIsRenewedJustBeforeItExpires has a provider that is back 2 s before the tokens of a client and two nodes expire.
func TestTokenIsRenewedJustBeforeItExpires(t *testing.T) {
	for _, outage := range []time.Duration{8 * time.Second, 25 * time.Second, 55 * time.Second} {
		inBubble(t, outage.String(), func(t *testing.T) {
			token := mpreg.WithTokenFunc(func(context.Context) (string, error) {
				expiry := time.Now().Truncate(time.Minute).Add(time.Minute)
				switch left := time.Until(expiry); {
				case left <= 2*time.Second:
					expiry = expiry.Add(time.Minute)
				case left < 2*time.Second+outage:
					return "", errVaultDown
				}
				return expiry.Format(time.RFC3339), nil
			})
			c := mpregtest.NewCluster(t, 2, onAllNodes(token, mpreg.WithAuthenticator(checkTimedToken)))
			client := c.Node(0).Client(token)
			c.Node(1).Server().MustRegister("wait", testkit.Pass)
			c.WaitConverged()
			_, err := client.Call(t.Context(), "wait", 5*time.Minute)
			testkit.Must(t, err)
		})
	}
}

// TestFailingTokenFuncIsAskedLessOften has a node without connections, which no renewal could save.
func TestFailingTokenFuncIsAskedLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isBroken atomic.Bool
		var calls atomic.Int64
		mpregtest.NewCluster(t, 1, onAllNodes(mpreg.WithTokenFunc(func(context.Context) (string, error) {
			calls.Add(1)
			if isBroken.Load() {
				return "", errVaultDown
			}
			return "token", nil
		})))
		callsInAMinute := func() int64 {
			testkit.Pass(30 * time.Second)
			before := calls.Load()
			testkit.Pass(time.Minute)
			return calls.Load() - before
		}
		isBroken.Store(true)
		if got := callsInAMinute(); got < 6 || got > 25 {
			t.Errorf("a failing function got %d calls in a minute, want one every few seconds", got)
		}
		isBroken.Store(false)
		if got := callsInAMinute(); got < 59 {
			t.Errorf("after its recovery, the function got %d calls in a minute, want one each second", got)
		}
	})
}

func TestTokenFuncBackoffStartsAnewAfterARecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failuresLeft, calls atomic.Int64
		mpregtest.NewCluster(t, 1, onAllNodes(mpreg.WithTokenFunc(func(context.Context) (string, error) {
			calls.Add(1)
			if failuresLeft.Add(-1) >= 0 {
				return "", errVaultDown
			}
			return "token", nil
		})))
		failuresLeft.Store(10)
		testkit.Pass(2 * time.Minute)
		before := calls.Load()
		for range 10 {
			failuresLeft.Store(1)
			testkit.Pass(15 * time.Second)
		}
		if got := calls.Load() - before; got < 145 {
			t.Errorf("with single failures after an outage, the function got %d calls in 150 s, want one each second", got)
		}
	})
}
