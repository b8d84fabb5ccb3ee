package access

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/testkit"
)

// cacheTest is an access file whose provider is in memory. It runs in fake time.
type cacheTest struct {
	*fakeProvider
	ctx  context.Context // as a node passes it
	node *hook.Background
	name string
	file *File
	log  *testkit.Journal
}

func testCache(t *testing.T, test func(*testing.T, *cacheTest)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cacheTest{fakeProvider: newFakeProvider(t, "a"), node: new(hook.Background), log: new(testkit.Journal)}
		defer c.node.Stop()
		c.ctx, c.name = hook.WithBackground(t.Context(), c.node), file(t, c.accessFile(""))
		var err error
		c.file, err = Open(c.name)
		testkit.Must(t, err)
		c.intercept(c.policy().jwt.remote().provider)
		test(t, c)
	})
}

func (c *cacheTest) policy() *policy { return c.file.source.Latest(c.log.Logger()) }

func (c *cacheTest) identify(ctx context.Context, token string) string {
	switch _, err := c.policy().identify(ctx, c.log.Logger(), token, nil); {
	case err == nil:
		return "valid"
	case errors.Is(err, hook.ErrCannotVerify):
		return "retry"
	}
	return "invalid"
}

// expect checks the result for token, and the fake time that it takes.
func (c *cacheTest) expect(token, want string, limit time.Duration) {
	c.t.Helper()
	start := time.Now()
	if got := c.identify(c.ctx, token); got != want || time.Since(start) > limit {
		c.t.Errorf("got %s after %v, want %s within %v", got, time.Since(start), want, limit)
	}
}

func (c *cacheTest) expectFetches(want int) {
	c.t.Helper()
	synctest.Wait()
	if got := c.count("/keys"); got != want {
		c.t.Errorf("%d requests for the key set, want %d", got, want)
	}
}

func (c *cacheTest) rewrite(text string) {
	testkit.Must(c.t, os.WriteFile(c.name, []byte(text), 0o600))
	testkit.Pass(2 * time.Second)
	c.policy()
}

func TestKeysAreCached(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		var callers sync.WaitGroup
		for range 50 {
			callers.Go(func() { c.expect(c.token("a"), "valid", 0) })
		}
		callers.Wait()
		testkit.Pass(refreshInterval - time.Second)
		c.expect(c.token("a"), "valid", 0)
		c.expectFetches(1)
	})
}

func TestTokensThatCauseNoRequest(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		check := func() {
			c.expect("static", "valid", 0)
			c.expect("not a JWT", "invalid", 0)
			c.expect(signJWT(t, "HS256", make([]byte, 32), "x", c.issuer, nil), "invalid", 0)
			for _, change := range []map[string]any{{"iss": "other"}, {"aud": "other"}, {"exp": 1}, {"exp": nil}} {
				c.expect(signJWT(t, "EdDSA", signingKey("x"), "x", c.issuer, change), "invalid", 0)
			}
		}
		check()
		if allowed, why := c.file.Check("users", "echo"); !allowed {
			t.Error(why)
		}
		testkit.Pass(time.Hour)
		if n := c.count(discoveryPath); n != 0 {
			t.Errorf("%d requests before the first plausible token", n)
		}
		c.expect(c.token("a"), "valid", 0)
		check()
		c.expect(signJWT(t, "EdDSA", signingKey("x"), "a", c.issuer, map[string]any{"exp": 1}), "invalid", 0)
		c.expectFetches(1)
	})
}

// TestUnknownKeyIDs rotates keys while unknown key IDs use up every permitted fetch.
func TestUnknownKeyIDs(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		const period, unknown = time.Minute, 600
		var callers sync.WaitGroup
		for i := range unknown {
			callers.Go(func() { c.expect(c.token(fmt.Sprint("unknown", i)), "invalid", minFetchInterval) })
			if id := fmt.Sprint("new", i); i%70 == 1 {
				c.publish("a", id)
				callers.Go(func() { c.expect(c.token(id), "valid", minFetchInterval) })
				callers.Go(func() { c.expect(c.token("a"), "valid", 0) })
			}
			testkit.Pass(period / unknown)
		}
		callers.Wait()
		c.expectFetches(int(period/minFetchInterval) + 1)
		if n := c.count(discoveryPath); n != 1 {
			t.Errorf("%d requests for the discovery document", n)
		}
	})
}

func TestKeyPublishedDuringFetch(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		before := c.jwks
		c.override("/keys", func(w http.ResponseWriter, _ *http.Request) {
			testkit.Pass(time.Second)
			w.Write(before)
		})
		ctx, leave := context.WithCancel(c.ctx)
		go c.identify(ctx, c.token("a"))
		synctest.Wait()
		leave() // the fetch must go on without its caller
		c.override("/keys", nil)
		c.publish("a", "b")
		go c.expect(c.token("a"), "valid", time.Second)
		c.expect(c.token("b"), "valid", minFetchInterval)
		c.expectFetches(2)
	})
}

func TestVerifiedTokenStillExpires(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		token := signJWT(t, "EdDSA", signingKey("a"), "a", c.issuer, map[string]any{"exp": time.Now().Add(time.Second).Unix()})
		c.expect(token, "valid", 0)
		c.policy().jwt.parser = jwt.NewParser(jwt.WithValidMethods([]string{"none"})) // a second verification would fail
		testkit.Pass(clockSkew)
		c.expect(token, "valid", 0)
		c.expect(token[:len(token)-4]+"AAAA", "invalid", maxWait)
		testkit.Pass(time.Second)
		c.expect(token, "invalid", 0)
	})
}

func TestCriticalHeaderIsRejected(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		token := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{"iss": c.issuer, "aud": "mpreg", "sub": "user", "exp": time.Now().Unix() + 60})
		token.Header["kid"] = "a"
		for _, want := range []string{"valid", "invalid"} {
			text, err := token.SignedString(signingKey("a"))
			testkit.Must(t, err)
			c.expect(text, want, 0)
			token.Header["crit"] = []string{"restricted"}
		}
	})
}

func TestRotationWithoutKeyIDs(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		for _, id := range []string{"a", "b"} {
			c.override("/keys", respond(string(jwksOf(t, jwkOf(t, signingKey(id).Public(), nil)))))
			token := signJWT(t, "EdDSA", signingKey(id), "", c.issuer, nil)
			c.expect(token, "valid", minFetchInterval)
			c.expect(token, "valid", 0)
		}
		c.expectFetches(2)
	})
}

func TestRotationUnderOneKeyID(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		c.expect(c.token("a"), "valid", 0)
		c.override("/keys", respond(string(jwksOf(t, jwkOf(t, signingKey("b").Public(), map[string]any{"kid": "a"})))))
		c.expect(signJWT(t, "EdDSA", signingKey("b"), "a", c.issuer, nil), "valid", minFetchInterval)
		c.expectFetches(2)
		for _, fault := range []http.HandlerFunc{unavailable, hang} {
			c.override("/keys", fault)
			c.expect(c.token("a"), "invalid", maxWait)
		}
	})
}

func TestBadSignaturesLeaveRoomForNewKeys(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		c.expect(c.token("a"), "valid", 0)
		token := signJWT(t, "EdDSA", signingKey("x"), "a", c.issuer, nil)
		var callers sync.WaitGroup
		for range maxWaitingKnownID {
			callers.Go(func() { c.expect(token, "invalid", minFetchInterval) })
		}
		synctest.Wait()
		c.expect(token, "invalid", 0)
		if n := c.policy().jwt.remote().waiting.Load(); n != 0 {
			t.Errorf("they occupy %d slots of tokens with new key IDs", n)
		}
		c.publish("a", "b")
		c.expect(c.token("b"), "valid", minFetchInterval)
		callers.Wait()
		c.expectFetches(2)
	})
}

// TestRemovedKey has no traffic between the removal and the token.
func TestRemovedKey(t *testing.T) {
	for _, where := range []string{"on a node", "outside a node", "after its first node stopped"} {
		t.Run(where, func(t *testing.T) {
			testCache(t, func(t *testing.T, c *cacheTest) {
				if where == "outside a node" {
					c.ctx = t.Context()
				}
				c.expect(c.token("a"), "valid", 0)
				if where == "after its first node stopped" {
					c.node.Stop()
					var second hook.Background
					defer second.Stop()
					c.ctx = hook.WithBackground(t.Context(), &second)
					c.expect(c.token("a"), "valid", 0)
				}
				c.publish("b")
				testkit.Pass(refreshInterval + maxWait + time.Second)
				if where != "outside a node" {
					c.expectFetches(2)
				}
				c.expect(c.token("a"), "invalid", 0)
			})
		})
	}
}

func TestLastKeyIsWithdrawn(t *testing.T) {
	forEncryption := jwksOf(t, jwkOf(t, signingKey("a").Public(), map[string]any{"kid": "a", "use": "enc"}))
	for _, set := range []string{`{"keys": []}`, `{"keys": null}`, `{"keys": [{"kty": "?"}]}`, string(forEncryption)} {
		testCache(t, func(t *testing.T, c *cacheTest) {
			token := c.token("a")
			c.expect(token, "valid", 0)
			c.override("/keys", respond(set))
			testkit.Pass(3 * refreshInterval)
			c.expect(token, "invalid", maxWait)
			c.expect("static", "valid", 0)
			synctest.Wait()
			if lines := c.log.Take(); len(lines) != 1 || !strings.Contains(lines[0], "publishes no usable key") {
				t.Errorf("log after %s: %q", set, lines)
			}
			c.override("/keys", nil)
			c.expect(token, "valid", maxWait)
		})
	}
}

func TestOutage(t *testing.T) {
	for name, fault := range map[string]http.HandlerFunc{
		"error status": unavailable, "no response": hang, "HTML": respond("<html>"), "error object": respond(`{"error": "busy"}`),
		"no list": respond(`{"keys": {}}`), "null": respond("null"),
	} {
		t.Run(name, func(t *testing.T) {
			testCache(t, func(t *testing.T, c *cacheTest) {
				c.override("/keys", fault)
				c.expect("static", "valid", 0)
				c.expect(c.token("a"), "retry", fetchTimeout)
				c.override("/keys", nil)
				c.expect(c.token("a"), "valid", minFetchInterval)
				synctest.Wait() // a fetch logs after it has released its callers
				if lines := c.log.Take(); len(lines) != 1 || !strings.Contains(lines[0], "accepting no JWT") {
					t.Errorf("log: %q", lines)
				}

				c.override("/keys", fault)
				c.override(discoveryPath, fault)
				for range 200 {
					testkit.Pass(7 * time.Second) // some calls arrive during a fetch
					c.expect(c.token("a"), "valid", 0)
				}
				c.expect(c.token("b"), "retry", maxWait)
				synctest.Wait()
				if lines := c.log.Take(); len(lines) != 1 || !strings.Contains(lines[0], "keeping the cached ones") {
					t.Errorf("log: %q", lines)
				}

				c.override("/keys", nil) // the discovery document stays broken
				c.publish("b")
				testkit.Pass(retryInterval + fetchTimeout)
				c.expect(c.token("b"), "valid", 0)
				c.expect(c.token("a"), "invalid", maxWait)
			})
		})
	}
}

func TestKeySetMoves(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		c.expect(c.token("a"), "valid", 0)
		c.override("/keys", http.NotFound)
		c.override(discoveryPath, respond(fmt.Sprintf(`{"issuer": %q, "jwks_uri": "%[1]s/moved"}`, c.issuer)))
		c.publish("b")
		c.expect(c.token("b"), "retry", minFetchInterval)
		c.expect(c.token("b"), "valid", minFetchInterval)
	})
}

func TestWaitingIsBounded(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		c.expect(c.token("a"), "valid", 0)
		token := c.token("unknown")
		var callers sync.WaitGroup
		for range maxWaiting {
			callers.Go(func() { c.expect(token, "invalid", minFetchInterval) })
		}
		synctest.Wait()
		c.expect(token, "retry", 0)
		c.expect(c.token("a"), "valid", 0)
		callers.Wait()
		c.expect(token, "invalid", minFetchInterval)
	})
}

func TestStopEndsFetch(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		c.override("/keys", hang)
		var caller sync.WaitGroup
		caller.Go(func() { c.expect(c.token("a"), "retry", 0) })
		c.expectFetches(1)
		c.node.Stop()
		caller.Wait()
		testkit.Pass(time.Hour)
		c.expectFetches(1)
		c.log.Brief(t, 0)
	})
}

func TestReloadKeepsCache(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		c.expect(c.token("a"), "valid", 0)
		c.override("/keys", unavailable)
		c.rewrite("invalid")
		c.rewrite(strings.Replace(c.accessFile(""), `"mpreg"`, `"renamed"`, 1))
		token := signJWT(t, "EdDSA", signingKey("a"), "a", c.issuer, map[string]any{"aud": "renamed"})
		c.expect(token, "valid", 0)
		c.expect(c.token("a"), "invalid", 0)

		// Another provider inherits no keys, and the old one is no longer polled.
		c.rewrite(c.accessFile(fmt.Sprintf(`keys = "%s/other"`, c.issuer)))
		c.intercept(c.policy().jwt.remote().provider)
		c.publish("b")
		c.expect(c.token("a"), "invalid", 0)
		c.rewrite("caller = []")
		testkit.Pass(time.Hour)
		c.expectFetches(1)
		if n := c.count("/other"); n != 1 {
			t.Errorf("%d requests after [jwt] was removed", n-1)
		}
	})
}

func TestClockSkew(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		now := time.Now().Unix()
		for _, row := range []struct {
			claim  string
			offset int64
			want   string
		}{{"nbf", 30, "valid"}, {"nbf", 31, "invalid"}, {"exp", -29, "valid"}, {"exp", -30, "invalid"}, {"iat", 3600, "valid"}} {
			c.expect(signJWT(t, "EdDSA", signingKey("a"), "a", c.issuer, map[string]any{row.claim: now + row.offset}), row.want, 0)
		}
		token := signJWT(t, "EdDSA", signingKey("a"), "a", c.issuer, map[string]any{"exp": now})
		if _, until, err := c.policy().jwt.read(c.ctx, testkit.Quiet, token); err != nil || until != now+30 {
			t.Errorf("connections expire %d s after exp, want 30: %v", until-now, err)
		}
	})
}
