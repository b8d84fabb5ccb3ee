package session

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestSameCaller(t *testing.T) {
	identity := func() *hook.Identity {
		return &hook.Identity{Name: "users", Claims: map[string]string{"iss": "login", "sub": "ada", "jti": "1"}}
	}
	for difference, test := range map[string]struct {
		change func(*hook.Identity)
		same   bool
	}{
		"token ID": {func(id *hook.Identity) { id.Claims["jti"] = "2" }, true},
		"subject":  {func(id *hook.Identity) { id.Claims["sub"] = "bob" }, false},
		"issuer":   {func(id *hook.Identity) { id.Claims["iss"] = "other" }, false},
		"name":     {func(id *hook.Identity) { id.Name = "admins" }, false},
		"Node":     {func(id *hook.Identity) { id.Node = true }, false},
		"Worker":   {func(id *hook.Identity) { id.Worker = true }, false},
	} {
		other := identity()
		test.change(other)
		if got := sameCaller(identity(), other); got != test.same {
			t.Errorf("identities that differ in %s: sameCaller = %t, want %t", difference, got, test.same)
		}
	}
}

func TestNextCheckIsTheEarlierOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		soon := time.Now().Add(time.Second)
		for _, other := range []time.Time{{}, soon.Add(time.Hour)} {
			for name, p := range map[string]*principal{
				"expiry":  {identity: hook.Identity{Expires: soon}, recheckAt: other},
				"recheck": {identity: hook.Identity{Expires: other}, recheckAt: soon},
			} {
				if got, ok := p.nextCheck(); !ok || got != time.Second {
					t.Errorf("nextCheck = %v, %t; want the %s in 1s", got, ok, name)
				}
			}
		}
	})
}

func TestCredentialsAreRecheckedUntilSessionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestManager()
		var checks atomic.Int64
		m.node.Options.Authenticate = func(context.Context, hook.Credentials) (hook.Identity, error) {
			checks.Add(1)
			return hook.Identity{Recheck: time.Second}, nil
		}
		s := &session{manager: m, node: m.node, ctx: t.Context(), peer: rpc.New(nil, "", nil)}
		s.setPrincipal(&principal{recheckAt: time.Now().Add(time.Second)})
		s.scheduleExpiry()
		testkit.Pass(3500 * time.Millisecond)
		s.stopExpiry()
		testkit.Pass(time.Minute)
		if got := checks.Load(); got != 3 {
			t.Errorf("a session of 3.5 s was rechecked %d times, want once a second", got)
		}
	})
}
