package access

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"

	"github.com/mpreg/mpreg/internal/testkit"
)

// signingKey derives a key from its ID.
func signingKey(id string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(id))
	return ed25519.NewKeyFromSeed(seed[:])
}

// jwkOf returns the JWK of value with further members.
func jwkOf(t testing.TB, value any, members map[string]any) map[string]any {
	t.Helper()
	text, err := json.Marshal(jose.JSONWebKey{Key: value})
	testkit.Must(t, err)
	var entry map[string]any
	testkit.Must(t, json.Unmarshal(text, &entry))
	maps.Copy(entry, members)
	return entry
}

func jwksOf(t testing.TB, entries ...any) []byte {
	t.Helper()
	text, err := json.Marshal(map[string]any{"keys": entries})
	testkit.Must(t, err)
	return text
}

// signJWT returns a token of issuer for the audience mpreg, valid for a day unless changes says otherwise.
func signJWT(t testing.TB, algorithm string, key any, id, issuer string, changes map[string]any) string {
	t.Helper()
	c := jwt.MapClaims{"iss": issuer, "aud": "mpreg", "sub": "user", "exp": time.Now().Add(24 * time.Hour).Unix()}
	maps.Copy(c, changes)
	maps.DeleteFunc(c, func(_ string, value any) bool { return value == nil })
	token := jwt.NewWithClaims(jwt.GetSigningMethod(algorithm), c)
	token.Header["alg"] = algorithm // a method can have two names
	if id != "" {
		token.Header["kid"] = id
	}
	text, err := token.SignedString(key)
	if err != nil {
		t.Error(err)
	}
	return text
}

const discoveryPath = "/.well-known/openid-configuration"

// fakeProvider is an identity provider. It is a handler, and also a transport that serves every URL
// from memory.
type fakeProvider struct {
	t      *testing.T
	issuer string

	mu       sync.Mutex
	jwks     []byte
	faults   map[string]http.HandlerFunc // by path
	requests map[string]int              // by path
}

func newFakeProvider(t *testing.T, ids ...string) *fakeProvider {
	p := &fakeProvider{t: t, issuer: "https://127.0.0.1:1", faults: map[string]http.HandlerFunc{}, requests: map[string]int{}}
	p.publish(ids...)
	return p
}

// publish replaces the key set.
func (p *fakeProvider) publish(ids ...string) {
	var entries []any
	for _, id := range ids {
		entries = append(entries, jwkOf(p.t, signingKey(id).Public(), map[string]any{"kid": id}))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.jwks = jwksOf(p.t, entries...)
}

// override serves path with h, or normally if h is nil.
func (p *fakeProvider) override(path string, h http.HandlerFunc) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults[path] = h
}

func (p *fakeProvider) count(path string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requests[path]
}

func (p *fakeProvider) token(id string) string {
	return signJWT(p.t, "EdDSA", signingKey(id), id, p.issuer, nil)
}

// accessFile returns a file that accepts the provider's tokens. settings are added to [jwt].
func (p *fakeProvider) accessFile(settings string) string {
	return fmt.Sprintf(`
[[caller]]
name = "users"
claims = { sub = "*" }
call = ["echo"]

[[caller]]
name = "static"
token = %q
call = ["echo"]

[jwt]
issuer = %q
audience = "mpreg"
%s
`, hashOf("static"), p.issuer, settings)
}

func (p *fakeProvider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	p.requests[r.URL.Path]++
	fault, jwks := p.faults[r.URL.Path], p.jwks
	p.mu.Unlock()
	switch {
	case fault != nil:
		fault(w, r)
	case r.URL.Path == discoveryPath:
		fmt.Fprintf(w, `{"issuer": %q, "jwks_uri": %q}`, p.issuer, strings.TrimSuffix(p.issuer, "/")+"/keys")
	default:
		w.Write(jwks)
	}
}

func (p *fakeProvider) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if p.ServeHTTP(w, r); r.Context().Err() != nil {
		return nil, r.Context().Err()
	}
	response := w.Result()
	response.Request = r
	return response, nil
}

// intercept sends all requests of client to p, so that none reaches the network.
func (p *fakeProvider) intercept(client *provider) {
	client.transport = func() (http.RoundTripper, error) { return p, nil }
}

func respond(body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }
}

func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func unavailable(w http.ResponseWriter, _ *http.Request) {
	w.WriteHeader(http.StatusServiceUnavailable)
}
