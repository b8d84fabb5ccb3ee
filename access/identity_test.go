package access_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/golang-jwt/jwt/v5"
	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestFunctionsReadNamedClaims(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var groups []string
		for i := range 300 {
			groups = append(groups, fmt.Sprintf("cn=%d,ou=groups,dc=example,dc=com", i))
		}
		allGroups, err := json.Marshal(groups)
		testkit.Must(t, err)
		token := signedToken(t, jwt.MapClaims{
			"sub": "ada", "org": map[string]any{"id": "acme", "plan": "unnamed"}, "level": 2, "verified": true,
			"roles": []string{"admin", "r&d"}, "account": int64(1<<53 + 1), "a.b": "flat", "a": map[string]any{"b": "nested"},
			"groups": groups, "teams": groups, "unnamed": groups,
		})
		want := map[string]string{
			"iss": "login", "aud": "shop", "sub": "ada", "org.id": "acme", "level": "2", "verified": "true",
			"roles": `["admin","r&d"]`, "account": "9007199254740993", "a.b": "flat",
			"groups": string(allGroups), "teams": string(allGroups),
		}
		entries := claimsEntry("members", "org.id = '*', level = 2, roles = 'admin', groups = 'cn=7,*', teams = '*'", "call = ['*']") +
			claimsEntry("others", "verified = false, account = 1, groups = 'cn=9,*', a.b = '*', absent = 1", "")
		c := newGuardedCluster(t, 2, entries)
		for i, function := range []string{"local", "remote"} {
			c.Node(i).Server().MustRegister(function, func(ctx context.Context) map[string]string {
				return mpreg.InfoFromContext(ctx).Identity.Claims
			})
		}
		c.Node(1).Server().MustRegister("nested", func(ctx context.Context) (mpreg.Value, error) {
			return mpreg.FromContext(ctx).Call(ctx, "local")
		})
		worker := testkit.Worker{Socket: c.socket(1, "node")}
		worker.Register(`{"fun":"work"}`)
		c.WaitConverged()
		client, err := c.clientFor(token)
		testkit.Must(t, err)

		for _, function := range []string{"local", "remote", "nested"} {
			got, err := mpreg.Call[map[string]string](t.Context(), client, function)
			testkit.Must(t, err)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("claims in %s (-want +got):\n%s", function, diff)
			}
		}
		result := testkit.Later(func() (mpreg.Value, error) { return client.Call(t.Context(), "work") })
		call := worker.NextCall()
		if claim := `"org.id":"acme"`; !strings.Contains(call.Text, claim) {
			t.Errorf("the worker got %s, want the claim %s", call.Text, claim)
		}
		worker.Respond(call, "null")
		testkit.Must(t, (<-result).Err)
	})
}

// A function that rejects the members of a group must get all of a caller's groups, or not be called.
func TestClaimIsWholeOrTokenIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 32 << 10
		c := newGuardedCluster(t, 2, claimsEntry("staff", "groups = 'staff'", "call = ['*']"))
		c.Node(1).Server().MustRegister("size", func(ctx context.Context) int {
			return len(mpreg.InfoFromContext(ctx).Identity.Claims["groups"])
		})
		c.WaitConverged()
		for _, size := range []int{limit, limit + 1} {
			groups := []string{"staff", strings.Repeat("g", size-len(`["staff",""]`))}
			client, err := c.clientFor(signedToken(t, jwt.MapClaims{"groups": groups}))
			if size > limit {
				testkit.WantError(t, "a claim over the limit", err, mpreg.Unauthenticated, mpreg.ExecutedNo)
				continue
			}
			testkit.Must(t, err)
			if got, err := mpreg.Call[int](t.Context(), client, "size"); got != size || err != nil {
				t.Errorf("got a claim of %d bytes and %v, want %d", got, err, size)
			}
		}
	})
}
