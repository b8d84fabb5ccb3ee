package access_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestAnyOf authenticates callers by token, certificate and JWT on one node.
func TestAnyOf(t *testing.T) {
	ca := testkit.NewCA(t)
	cert, key := ca.Issue("node")
	secret := []byte("a secret of thirty-two bytes....")
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Algorithm: "HS256", Key: secret}}})
	testkit.Must(t, err)
	keys := filepath.Join(t.TempDir(), "keys.json")
	testkit.Must(t, os.WriteFile(keys, set, 0o600))
	staff, err := access.JWT("https://login.test", "mpreg", keys, func(claims map[string]any) (mpreg.Identity, error) {
		name, ok := claims["sub"].(string)
		if !ok {
			return mpreg.Identity{}, errors.New("no sub")
		}
		return mpreg.Identity{Name: name}, nil
	})
	testkit.Must(t, err)
	s := nodetest.Serve(t, mpreg.Config{TLSCert: cert, TLSKey: key, TLSClientCA: ca.File}, mpreg.WithAuthenticator(mpreg.AnyOf(
		mpreg.TokenHolder(mpreg.Identity{Name: "ann"}, "a", "b"), access.Certificate("CN=billing", mpreg.Identity{Name: "billing"}), staff)))
	testkit.Must(t, s.Register("who", func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Identity.Name }))

	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{
		"iss": "https://login.test", "aud": "mpreg", "exp": time.Now().Add(time.Hour).Unix(), "sub": "robert",
	}).SignedString(secret)
	testkit.Must(t, err)
	for _, row := range []struct{ certificate, token, want string }{
		{"any", "a", "ann"}, {"any", "b", "ann"}, {"billing", "", "billing"}, {"any", token, "robert"}, {"any", "c", ""}, {"any", "", ""},
	} {
		cert, key := ca.Issue(row.certificate)
		tls, err := mpreg.TLSFromFiles(mpreg.TLSFiles{Cert: cert, Key: key, CA: ca.File})
		testkit.Must(t, err)
		got, err := mpreg.Call[string](t.Context(), nodetest.Connect(t, s.URL(), tls, mpreg.WithToken(row.token)), "who")
		if got != row.want || (row.want == "") != errors.Is(err, mpreg.Unauthenticated) {
			t.Errorf("%+v: %q, %v", row, got, err)
		}
	}
}
