package access_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestConnectionExpiresWithItsJWT(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got int64
		c := newGuardedCluster(t, 1, claimsEntry("users", "sub = '*'", "call = ['*']"))
		c.extra = append(c.extra, mpreg.WithEntryAuthorizer(func(ctx context.Context, _ *mpreg.Invocation) error {
			got = mpreg.InfoFromContext(ctx).Identity.Expires.Unix()
			return nil
		}))
		c.Node(0).Kill()
		c.Node(0).Restart()
		_, err := c.Client(mpreg.WithToken(signedToken(t, map[string]any{"sub": "ada"}))).Call(t.Context(), "echo", 1)
		if want := int64(4e9 + 30); got != want {
			t.Errorf("Identity.Expires = %d, %v; want %d, which allows for clock skew", got, err, want)
		}
	})
}

func TestDrainNeedsPermissionOfTargetNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGuardedCluster(t, 2, "")
		unchecked := c.Node(0).Server().Client()
		_, err := unchecked.With(mpreg.OnNode(c.Node(1).Name())).Call(t.Context(), "mpreg.drain")
		testkit.WantError(t, "forwarded drain", err, mpreg.PermissionDenied, mpreg.ExecutedNo)
	})
}

func TestReloadChangesRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGuardedCluster(t, 1, entry("app", "app", "call = ['*']\nrate = 0.01"))
		client := c.Client(mpreg.WithToken("app"))
		_, err := client.Call(t.Context(), "echo", 1)
		testkit.Must(t, err)
		c.reload(entry("app", "app", "call = ['*']\nrate = 1"))
		if _, err := client.Call(t.Context(), "echo", 1); err != nil {
			t.Errorf("call after the rate was raised: got %v, want success", err)
		}
	})
}

func TestRunningCallOfReplacedWorkerFinishes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGuardedCluster(t, 1, entry("workers", "old", "offer = true")+entry("app", "app", "call = ['work']"))
		c.Node(0).Server().MustRegister("secret", func() {})
		worker := testkit.Worker{Socket: c.socket(0, "old")}
		worker.Register(`{"fun":"work"}`)
		client := c.Client(mpreg.WithToken("app"))
		result := testkit.Later(func() (mpreg.Value, error) { return client.Call(t.Context(), "work") })
		call := worker.NextCall()

		c.reload(entry("workers", "new", "offer = true") + entry("app", "replaced", "call = ['*']"))
		list := worker.Results(`{"role":"rpc","u":"7","on_behalf_of":"` + call.U + `","cmds":[{"name":"a","fun":"mpreg.functions"}]}`)
		if !strings.Contains(list, `"work"`) || strings.Contains(list, "secret") {
			t.Errorf("nested listing: got %s, want only what the caller could see before its token was replaced", list)
		}
		worker.Respond(call, "null")
		testkit.Must(t, (<-result).Err)
	})
}
