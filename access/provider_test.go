package access

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestJWTSettings(t *testing.T) {
	const required = "audience = 'a'\nissuer = 'i'\n"
	for settings, want := range map[string]string{
		"audience = 'a'\nissuer = 'https://login.example.com/'":     "",
		"audience = 'a'\nissuer = 'http://localhost:1/realms/r'":    "",
		"audience = 'a'\nissuer = 'http://login.example.com'":       "issuer: \"http://login.example.com/.well-known/openid-configuration\" must use https",
		"issuer = 'https://login.example.com'":                      "are all required",
		required:                                                    "keys may be omitted if issuer is a URL",
		required + "keys = 'HTTPS://login.example.com/keys'":        "",
		required + "keys = 'http://[::1]:1/keys'":                   "",
		required + "keys = 'http://localhost.example.com/keys'":     "must use https",
		required + "keys = 'http://127.0.0.1:secret@example.com/'":  "must use https",
		required + "keys = 'https://a:secret@example.com:port/'":    "keys is not a valid URL",
		required + "keys = 'https:///keys'":                         "keys is not a valid URL",
		required + "keys = 'https://example.com'\nca = 'absent'":    "ca: open",
		required + "keys = 'https://example.com'\nca='access.toml'": "has no PEM-encoded certificate",
		required + "keys = 'keys.json'\nca = 'ca.pem'":              "ca has no effect",
	} {
		_, err := read(file(t, "[jwt]\n"+settings))
		if text := fmt.Sprint(err); (err == nil) != (want == "") || !strings.Contains(text, want) || strings.Contains(text, "secret") {
			t.Errorf("%s\ngot %v, want %q", settings, err, want)
		}
	}
}

// TestFetch serves every URL from memory.
func TestFetch(t *testing.T) {
	const remote, local = "https://login.example.com", "http://127.0.0.1:1"
	redirect := func(url string) http.HandlerFunc { return http.RedirectHandler(url, http.StatusFound).ServeHTTP }
	document := func(issuer, uri string) http.HandlerFunc {
		return respond(fmt.Sprintf(`{"issuer": %q, "jwks_uri": %q}`, issuer, uri))
	}
	keys := func(value any) http.HandlerFunc { return respond(string(jwksOf(t, jwkOf(t, value, nil)))) }
	for name, row := range map[string]struct {
		issuer, path string
		handler      http.HandlerFunc
		want         string
	}{
		"trailing slash":        {remote + "/", "", nil, ""},
		"loopback":              {local, "", nil, ""},
		"keys on another host":  {remote, discoveryPath, document(remote, "https://keys.example.com/keys"), ""},
		"redirect":              {remote, "/keys", redirect("https://keys.example.com/moved"), ""},
		"byte order mark":       {remote, "/keys", respond("\ufeff" + string(newFakeProvider(t, "a").jwks)), ""},
		"another issuer":        {remote, discoveryPath, document(remote+"/", remote+"/keys"), "the document is for issuer"},
		"no jwks_uri":           {remote, discoveryPath, document(remote, ""), "no jwks_uri"},
		"invalid document":      {remote, discoveryPath, respond("<html>"), "invalid document"},
		"http jwks_uri":         {remote, discoveryPath, document(remote, "http://example.com/forbidden"), "must use https"},
		"loopback jwks_uri":     {remote, discoveryPath, document(remote, local+"/forbidden"), "must use https"},
		"file jwks_uri":         {local, discoveryPath, document(local, "file:///forbidden"), "must use https"},
		"redirect to http":      {remote, discoveryPath, redirect("http://example.com/forbidden"), "must use https"},
		"redirect to loopback":  {remote, "/keys", redirect(local + "/forbidden"), "must use https"},
		"redirect off loopback": {local, "/keys", redirect("http://example.com/forbidden"), "must use https"},
		"redirect loop":         {remote, "/keys", redirect("/keys"), "more than 5 redirects"},
		"too large":             {remote, "/keys", respond(strings.Repeat(" ", maxResponseBytes+1)), "exceeds"},
		"secret":                {remote, "/keys", keys(make([]byte, 32)), "secret or private key"},
		"private key":           {remote, "/keys", keys(signingKey("a")), "secret or private key"},
	} {
		fake := newFakeProvider(t, "a")
		fake.issuer = row.issuer
		fake.override(row.path, row.handler)
		p, err := newProvider(location{issuer: row.issuer})
		testkit.Must(t, err)
		fake.intercept(p)
		p.timeout = testkit.Patience
		set, err := p.fetch(t.Context())
		if err == nil {
			err = set.checkUsable()
		}
		if (err == nil) != (row.want == "") || !strings.Contains(fmt.Sprint(err), row.want) || fake.count("/forbidden") > 0 {
			t.Errorf("%s: got %v, want %q; requests: %v", name, err, row.want, fake.requests)
		}
	}
}

func TestPrivateCA(t *testing.T) {
	ca, fake := testkit.NewCA(t), newFakeProvider(t, "a")
	certificate, err := tls.LoadX509KeyPair(ca.Issue("provider"))
	testkit.Must(t, err)
	server := httptest.NewUnstartedServer(fake)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	server.StartTLS()
	defer server.Close()

	trusted := testkit.NewCA(t).File
	p, err := newProvider(location{keys: server.URL + "/keys", ca: trusted})
	testkit.Must(t, err)
	p.timeout = testkit.Patience
	if _, err := p.fetch(t.Context()); !strings.Contains(fmt.Sprint(err), "certificate") {
		t.Errorf("with another CA: %v", err)
	}
	testkit.Must(t, os.Rename(ca.File, trusted))
	if keys, err := p.fetch(t.Context()); err != nil || !keys.has("a") {
		t.Errorf("after the CA file changed: %v, %v", keys, err)
	}
}

func TestJWTAuthenticatorWithProvider(t *testing.T) {
	fake := newFakeProvider(t, "a")
	server := httptest.NewServer(fake)
	defer server.Close()
	fake.issuer = server.URL
	for _, keys := range []string{"", server.URL + "/keys"} {
		authenticate, err := JWT(server.URL, "mpreg", keys, func(c map[string]any) (mpreg.Identity, error) {
			return mpreg.Identity{Name: c["sub"].(string)}, nil
		})
		testkit.Must(t, err)
		var id mpreg.Identity
		testkit.Eventually(t, "a fetch that does not time out", func() bool {
			id, err = authenticate(t.Context(), mpreg.Credentials{Token: fake.token("a")})
			return !errors.Is(err, context.DeadlineExceeded)
		})
		if err != nil || id.Name != "user" {
			t.Errorf("keys %q: %+v, %v", keys, id, err)
		}
	}
}
