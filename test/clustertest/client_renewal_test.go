package clustertest_test

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestClientRenewsToken replaces a client's token during a call that outlasts several tokens.
func TestClientRenewsToken(t *testing.T) {
	claims := func(subject, id string) map[string]string { return map[string]string{"sub": subject, "jti": id} }
	first := mpreg.Identity{Name: "users", Claims: claims("a", "1")}
	authenticate := func(_ context.Context, c mpreg.Credentials) (identity mpreg.Identity, err error) {
		err = json.Unmarshal([]byte(c.Token), &identity)
		return identity, err
	}
	for name, test := range map[string]struct {
		next     mpreg.Identity
		survives bool
	}{
		"same caller":   {mpreg.Identity{Name: "users", Claims: claims("a", "2")}, true},
		"other name":    {mpreg.Identity{Name: "admins", Claims: claims("a", "2")}, false},
		"other subject": {mpreg.Identity{Name: "users", Claims: claims("b", "2")}, false},
		"other role":    {mpreg.Identity{Name: "users", Claims: claims("a", "2"), Node: true}, false},
	} {
		inBubble(t, name, func(t *testing.T) {
			d := newDirectory(t)
			issue := func(identity mpreg.Identity) string {
				identity.Expires = time.Now().Add(time.Minute)
				token, err := json.Marshal(identity)
				testkit.Must(t, err)
				return d.write("token", string(token))
			}
			c := mpregtest.NewCluster(t, 1, onAllNodes(mpreg.WithAuthenticator(authenticate)))
			finish := make(chan struct{})
			c.Node(0).Server().MustRegister("export", func(ctx context.Context) string {
				<-finish
				return mpreg.InfoFromContext(ctx).Identity.Name
			})
			token, err := mpreg.TokenFromFile(issue(first))
			testkit.Must(t, err)
			client := c.Client(token)
			export := func() (string, error) { return mpreg.Call[string](t.Context(), client, "export") }

			running := testkit.Later(export)
			for range 4 {
				testkit.Pass(50 * time.Second)
				issue(test.next)
			}
			close(finish)
			if err := (<-running).Err; (err == nil) != test.survives {
				t.Errorf("the long call ended with %v, want success: %t", err, test.survives)
			}
			if got, err := export(); got != test.next.Name || err != nil {
				t.Errorf("a later call ran as %q, %v; want %q", got, err, test.next.Name)
			}
		})
	}
}
