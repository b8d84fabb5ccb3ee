package conformance_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func callerIdentity(c *cell) {
	p := c.newProbe()
	for _, r := range []request{call("block", p.key), call("nested", "block", p.key)} {
		_, running := c.startRunning(r, p)
		c.wantJSON(running.host.info(running.ctx).Caller, callerToken)
	}
}

func accessDenied(c *cell) {
	p := c.newProbe()
	c.wantError(c.do(call("forbidden", p.key, nil)), mpreg.PermissionDenied, no)
	c.wantError(c.do(graph(step("sum", "add", 1, 2), step("hidden", "forbidden", p.key, ref{"sum"}))), mpreg.PermissionDenied, no)
	c.wantRuns(p, 0)
}

func deniedInChain(c *cell) {
	allowed, never := c.newProbe(), c.newProbe()
	got := c.do(graph(
		step("first", "record", allowed.key, nil),
		step("second", "record", allowed.key, ref{"first"}),
		step("culprit", "forbidden", never.key, ref{"second"}),
		step("last", "record", never.key, ref{"culprit"}),
	))
	c.wantError(got, mpreg.PermissionDenied, no)
	c.wantDetails(got, details{"command": "culprit", "partial": true})
	c.awaitIdle()
	c.wantRuns(allowed, 2)
	c.wantRuns(never, 0)
}

func fileAndEntryAuthorizer(c *cell) {
	c.ownCluster(mpreg.Config{}, mpreg.WithEntryAuthorizer(func(_ context.Context, inv *mpreg.Invocation) error {
		if strings.HasSuffix(strings.ToLower(inv.Function), "record") { // a gRPC method has a prefix
			return errors.New("denied")
		}
		return nil
	}))
	p := c.newProbe()
	c.wantError(c.do(call("forbidden", p.key, nil)), mpreg.PermissionDenied, no)
	c.wantError(c.do(call("record", p.key, nil)), mpreg.PermissionDenied, no)
	c.wantRuns(p, 0)
	c.wantResult(c.do(call("add", 1, 2)), 3)
}

func authenticatorOutage(c *cell) {
	c.authenticatingCluster(mpreg.Config{}, func(_ context.Context, cr mpreg.Credentials) (mpreg.Identity, error) {
		if cr.Token == "uncached" {
			return mpreg.Identity{}, mpreg.Errorf(mpreg.Unavailable, "private-host is down")
		}
		return mpreg.Identity{Name: cr.Token, Node: cr.Token == nodeToken, Worker: cr.Token == workerToken}, nil
	})
	c.connect(c.endpoint("uncached"))
	got := c.do(call("add", 1, 2))
	c.wantError(got, mpreg.Unavailable, no)
	if strings.Contains(got.Err.Message, "private-host") {
		c.Errorf("got %v, want no text of the authenticator", got)
	}
}

// replacedRegistration replaces a registration while a call of it is being authorized.
func replacedRegistration(c *cell) {
	var replace atomic.Pointer[func()]
	c.ownCluster(mpreg.Config{}, mpreg.WithEntryAuthorizer(func(_ context.Context, inv *mpreg.Invocation) error {
		if slices.Contains(inv.OfferLocs, "salaries") {
			return errors.New("denied")
		}
		if f := replace.Swap(nil); f != nil {
			(*f)()
		}
		return nil
	}))
	provider := c.executingNode()
	callReplaced := func(function, loc string) response {
		testkit.Must(c, provider.Register(function, func() string { return "eu" }, "eu"))
		testkit.Eventually(c, "the entry node knows the function", func() bool {
			providers, err := mpreg.Call[[]mpreg.Provider](c.ctx, c.entry.Client(), "mpreg.providers", function)
			return err == nil && len(providers) == 1
		})
		replace.Store(new(func() {
			provider.Unregister(function)
			if err := provider.Register(function, func() string { return loc }, "eu", loc); err != nil {
				c.Error(err)
			}
		}))
		return c.do(call(function))
	}
	c.wantError(callReplaced("payroll", "salaries"), mpreg.PermissionDenied, no)
	c.wantResult(callReplaced("report", "v2"), "v2")
}

func unknownToken(c *cell) {
	p := c.newProbe()
	c.connect(c.endpoint("mallory"))
	c.wantError(c.do(call("record", p.key, nil)), mpreg.Unauthenticated, no)
	c.wantRuns(p, 0)
}

func otherMachine(c *cell) {
	c.cluster = startCluster(c.T, c.path, settings{})
	c.entry.network.isFar.Store(true)
	c.connect(c.endpoint(""))
	p := c.newProbe()
	if got := c.do(call("record", p.key, nil)); got.Err == nil || !strings.Contains(got.Err.Message, "only its own machine") {
		c.Errorf("got %v, want an error that names the rule", got)
	}
	c.wantRuns(p, 0)
}

// An invalidation gives the cell a cluster and a valid token, and calls use. The token becomes
// invalid soon afterwards. use reports whether the token was accepted.
type invalidation func(c *cell, cfg mpreg.Config, use func() bool)

// authenticator replaces that of the access file, which checks the tokens of running calls only every 30 s.
func authenticator(caller func() (mpreg.Identity, error)) mpreg.Authenticator {
	return func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		if c.Token == callerToken {
			return caller()
		}
		return mpreg.Identity{Name: c.Token, Node: c.Token == nodeToken, Worker: c.Token == workerToken}, nil
	}
}

func revoke(c *cell, cfg mpreg.Config, use func() bool) {
	var revoked atomic.Bool
	c.authenticatingCluster(cfg, authenticator(func() (mpreg.Identity, error) {
		if revoked.Load() {
			return mpreg.Identity{}, errors.New("revoked")
		}
		return mpreg.Identity{Name: callerToken, Recheck: 10 * time.Millisecond}, nil
	}))
	if !use() {
		c.Fatal("a valid token was rejected")
	}
	revoked.Store(true)
}

func expire(c *cell, cfg mpreg.Config, use func() bool) {
	var expires atomic.Value
	expires.Store(time.Time{})
	c.authenticatingCluster(cfg, authenticator(func() (mpreg.Identity, error) {
		return mpreg.Identity{Name: callerToken, Expires: expires.Load().(time.Time)}, nil
	}))
	c.withTimeLimit(func(limit time.Duration) bool {
		expires.Store(time.Now().Add(limit))
		c.connect(c.endpoint(callerToken))
		return use()
	})
}

func rejectsCalls(invalidate invalidation) func(*cell) {
	return func(c *cell) {
		invalidate(c, mpreg.Config{}, func() bool { return c.do(call("add", 1, 2)).Err == nil })
		testkit.Eventually(c, "a call is unauthenticated", func() bool {
			p := c.newProbe()
			got := c.do(call("record", p.key, nil))
			if got.Err == nil {
				return false
			}
			// A connection that is still opening when its token lapses fails as unavailable.
			c.wantDetails(got, details{"executed": no})
			c.wantRuns(p, 0)
			return got.Err.Code == mpreg.Unauthenticated
		})
	}
}

func renewedToken(c *cell) {
	var valid, accepted atomic.Value
	valid.Store("first")
	c.authenticatingCluster(mpreg.Config{}, func(_ context.Context, cr mpreg.Credentials) (mpreg.Identity, error) {
		switch cr.Token {
		case nodeToken, workerToken:
			return mpreg.Identity{Name: cr.Token, Node: cr.Token == nodeToken, Worker: cr.Token == workerToken}, nil
		case valid.Load():
			accepted.Store(cr.Token)
			return mpreg.Identity{Name: callerToken, Recheck: 10 * time.Millisecond}, nil
		}
		return mpreg.Identity{}, errors.New("revoked")
	})
	e := c.endpoint("")
	e.renewToken = func() string { return valid.Load().(string) }
	c.connect(e)
	c.wantUsable()

	valid.Store("second")
	testkit.Eventually(c, "the client presents the new token", func() bool {
		p := c.newProbe()
		c.wantResult(c.do(call("record", p.key, nil)), "done")
		c.wantRuns(p, 1)
		return accepted.Load() == "second"
	})
}

// A tokenSource makes a Go client at e get its token from somewhere, and returns a function that stores a token there.
type tokenSource func(c *cell, e *endpoint) (store func(token string))

func tokenFile(c *cell, e *endpoint) func(string) {
	e.tokenFile = filepath.Join(c.TempDir(), "token")
	return func(token string) { testkit.Must(c, os.WriteFile(e.tokenFile, []byte(token), 0o600)) }
}

func tokenFunc(_ *cell, e *endpoint) func(string) {
	var current atomic.Value
	e.renewToken = func() string { return current.Load().(string) }
	return func(token string) { current.Store(token) }
}

func renewedInGo(source tokenSource) func(*cell) {
	return func(c *cell) { renewWhileRunning(c, source) }
}

// renewWhileRunning keeps the first token valid, so the client has no reason to present the second on a new connection.
func renewWhileRunning(c *cell, source tokenSource) {
	var checksOfSecond atomic.Int64
	c.authenticatingCluster(mpreg.Config{}, func(_ context.Context, cr mpreg.Credentials) (mpreg.Identity, error) {
		switch cr.Token {
		case nodeToken, workerToken:
			return mpreg.Identity{Name: cr.Token, Node: cr.Token == nodeToken, Worker: cr.Token == workerToken}, nil
		case "second":
			checksOfSecond.Add(1)
		}
		return mpreg.Identity{Name: callerToken, Recheck: 10 * time.Millisecond}, nil
	})
	e := c.endpoint("")
	store := source(c, &e)
	store("first")
	c.connect(e)
	p := c.newProbe()
	_, running := c.startRunning(call("block", p.key), p)

	store("second")
	testkit.Eventually(c, "the connection uses the new token", func() bool { return checksOfSecond.Load() > 2 })
	testkit.Must(c, running.ctx.Err())
	c.wantUsable()
}

func endsStream(invalidate invalidation) func(*cell) {
	return func(c *cell) {
		var req pending
		var running run
		invalidate(c, mpreg.Config{DrainTimeout: 10 * time.Millisecond}, func() bool {
			p := c.newProbe()
			r := call("trickle", p.key)
			r.onItem = func(json.RawMessage) {}
			req = c.start(r)
			var early *response
			running, early = c.awaitRun(req, p)
			return early == nil
		})
		if got := c.await(req); got.Err == nil || got.Err.Details["executed"] == no {
			c.Errorf("got %v, want an error that admits the run", got)
		}
		c.awaitDone(running)
	}
}
