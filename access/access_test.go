package access

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"

	"github.com/mpreg/mpreg/internal/testkit"
)

// file writes an access file, and returns its name.
func file(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "access.toml")
	testkit.Must(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func hashOf(token string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(token))) }

const example = `
[[caller]]
name = "billing"
token = %q
call = ["invoice.*", "echo"]
at = ["eu", "test-*"]

[[caller]]
name = "nodes"
certificate = "*.mpreg.internal"
node = true

[[caller]]
name = "ops"
certificate = "CN=ops"
token = [%q, %q]
call = ["*"]

[[caller]]
name = "status"
certificate = "CN=status"
call = ["mpreg.*"]

[[caller]]
name = "watch"
certificate = "CN=watch"
call = ["mpreg.*", "mpreg.requests"]
`

// TestDecide checks that only what an entry allows is allowed, and that the reason names the
// entry.
func TestDecide(t *testing.T) {
	p, err := read(file(t, fmt.Sprintf(example, hashOf("b"), hashOf("old"), hashOf("new"))))
	testkit.Must(t, err)
	for _, row := range []struct {
		name, function string
		locs           []string
		allowed        bool
		why            string
	}{
		{"billing", "invoice.pay", []string{"eu"}, true, `"billing" may call invoice.*`},
		{"billing", "invoice.pay", []string{"eu", "test-1"}, true, `"billing" may call invoice.*`},
		{"billing", "invoice.pay", nil, true, `"billing" may call invoice.*`},
		{"billing", "invoice.pay", []string{"eu", "us"}, false, `"billing" may call only at eu, test-*, but the function is at us`},
		{"billing", "invoice", []string{"eu"}, false, `"billing" may not call "invoice"; it may call only invoice.*, echo`},
		{"billing", "mpreg.status", []string{"eu"}, false, `"billing" may not call "mpreg.status"; it may call only invoice.*, echo`},
		{"billing", "mpreg.describe", nil, true, "every caller may list and describe the functions that it may call"},
		{"nodes", "echo", nil, false, `"nodes" may not call any function: its entry has no call list`},
		{"ops", "anything", []string{"us"}, true, `"ops" may call *`},
		{"ops", "mpreg.requests", nil, false, `must name it explicitly`}, // it shows what other callers do
		{"status", "mpreg.status", nil, true, `"status" may call mpreg.*`},
		{"status", "mpreg.requests", nil, false, `the call list of "status" must name it explicitly`},
		{"watch", "mpreg.requests", nil, true, `"watch" may call mpreg.requests`},
		{"", "echo", nil, false, `caller "" is not in the access file`},
	} {
		if got := p.decide(row.name, row.function, row.locs); got.allowed != row.allowed || !strings.Contains(got.reason(), row.why) {
			t.Errorf("%s calls %s at %q: %+v, want %+v", row.name, row.function, row.locs, got, row)
		}
	}
}

// TestIdentify: a token or a certificate finds its entry, and nothing else does.
func TestIdentify(t *testing.T) {
	p, err := read(file(t, fmt.Sprintf(example, hashOf("b"), hashOf("old"), hashOf("new"))))
	testkit.Must(t, err)
	certificate := func(name string, hosts ...string) *x509.Certificate {
		return &x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: hosts}
	}
	for _, row := range []struct {
		token       string
		certificate *x509.Certificate
		want        string // empty if there is no such caller
	}{
		{"b", nil, "billing"},
		{"old", nil, "ops"},
		{"new", certificate("", "a.mpreg.internal"), "ops"}, // a token says more than the certificate of a machine
		{"", certificate("", "a.MPREG.internal"), "nodes"},
		{"", certificate("a.mpreg.internal"), ""},
		{"", certificate("ops", "elsewhere"), "ops"},
		{"", certificate("", "ops"), ""},
		{"", nil, ""},
		{"wrong", certificate("ops"), ""},
		{hashOf("b"), nil, ""},
	} {
		found, err := p.identify(t.Context(), testkit.Quiet, row.token, row.certificate)
		switch {
		case err == nil && found.Name != row.want:
			t.Errorf("%+v: got %q", row, found.Name)
		case err != nil && (row.want != "" || strings.Contains(err.Error(), "wrong")):
			t.Errorf("%+v: %v", row, err)
		}
	}
}

// TestInvalidFiles checks that errors locate the problem and never quote a secret.
func TestInvalidFiles(t *testing.T) {
	entry := "[[caller]]\nname = \"a\"\n"
	for text, want := range map[string]string{
		"[[caller]]\ntoken = \"x\"":                                     "name is required",
		entry:                                                           "one of token, certificate or claims is required",
		entry + "token = \"secret\"":                                    "mpreg token generates a token and its hash",
		entry + "token = 7":                                             "mpreg token generates a token and its hash",
		entry + "certificate = \"*\"":                                   "matches every certificate",
		entry + "certificate = \"a\"\ncal = [\"x\"]":                    "line 4: unknown setting caller.cal",
		entry + "certificate = \"a\"\nrate = \"secret\"":                "line 4",
		entry + "certificate = \"a\"\nrate = -1":                        "must not be negative",
		entry + "certificate = \"a\"\n" + entry + "certificate = \"b\"": "duplicate caller name",
		entry + "claims = {sub = \"a\"}":                                "require a [jwt] table",
		entry + "certificate = \"a\"\nwithout_audience = true":          "all the issuer's applications",
		entry + "claims = {sub = \"*\"}\nwithout_audience = true":       "all the issuer's applications",
		"token = \"secret":                                              "line 1",
		"[jwt]\nissuer = \"a\"":                                         "are all required",
	} {
		if _, err := read(file(t, text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s\nwant %q, got %v", text, want, err)
		}
	}
}

func TestMatches(t *testing.T) {
	for _, row := range []struct {
		pattern, text string
		want          bool
	}{
		{"echo", "echo", true}, {"echo", "echos", false}, {"", "", true}, {"*", "", true}, {"a*", "a", true},
		{"a*a", "a", false}, {"a*a", "aa", true}, {"*.b.*", "a.b.c", true}, {"*.b.*", "a.b", false}, {"a*b*c", "a-c-b-c", true},
		{"*b", "abab", true}, {"a.*", "ab", false},
	} {
		if got := matches(row.pattern, row.text); got != row.want {
			t.Errorf("%q fits %q: %v", row.pattern, row.text, got)
		}
	}
}

// TestJWT checks that a token needs a valid signature, the right issuer and audience, and an
// expiry in the future.
func TestJWT(t *testing.T) {
	secret := []byte("a secret of thirty-two bytes....")
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	testkit.Must(t, err)
	ecKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	testkit.Must(t, err)
	edPublic, edKey, err := ed25519.GenerateKey(rand.Reader)
	testkit.Must(t, err)

	dir := t.TempDir()
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{
		{KeyID: "s", Algorithm: "HS256", Key: secret}, {KeyID: "r", Algorithm: "RS256", Key: &rsaKey.PublicKey}, {Key: edPublic, KeyID: "e"},
	}})
	testkit.Must(t, err)
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "keys.json"), set, 0o600))
	public, err := x509.MarshalPKIXPublicKey(&ecKey.PublicKey)
	testkit.Must(t, err)
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "keys.pem"), pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}), 0o600))
	reader := func(keys string) *tokenReader {
		r, err := (&issuer{Issuer: "https://login.test", Audience: "mpreg", Keys: keys}).reader(dir)
		testkit.Must(t, err)
		return r
	}
	claim := func(change jwt.MapClaims) jwt.MapClaims {
		c := jwt.MapClaims{"iss": "https://login.test", "aud": "mpreg", "exp": time.Now().Add(time.Hour).Unix(), "groups": []string{"staff", "admins"}}
		maps.Copy(c, change)
		return c
	}
	for name, row := range map[string]struct {
		keys   string
		method jwt.SigningMethod
		key    any
		id     string
		claims jwt.MapClaims
		ok     bool
	}{
		"HS256":               {"keys.json", jwt.SigningMethodHS256, secret, "s", nil, true},
		"RS256":               {"keys.json", jwt.SigningMethodRS256, rsaKey, "", nil, true},
		"EdDSA":               {"keys.json", jwt.SigningMethodEdDSA, edKey, "e", nil, true},
		"ES256":               {"keys.pem", jwt.SigningMethodES256, ecKey, "any", nil, true},
		"another audience":    {"keys.json", jwt.SigningMethodHS256, secret, "s", jwt.MapClaims{"aud": "other"}, false},
		"another issuer":      {"keys.json", jwt.SigningMethodHS256, secret, "s", jwt.MapClaims{"iss": "https://other.test"}, false},
		"expired":             {"keys.json", jwt.SigningMethodHS256, secret, "s", jwt.MapClaims{"exp": time.Now().Add(-time.Hour).Unix()}, false},
		"for ever":            {"keys.json", jwt.SigningMethodHS256, secret, "s", jwt.MapClaims{"exp": nil}, false},
		"another secret":      {"keys.json", jwt.SigningMethodHS256, []byte("another secret of 32 bytes......"), "s", nil, false},
		"another id":          {"keys.json", jwt.SigningMethodHS256, secret, "r", nil, false},
		"HS512":               {"keys.json", jwt.SigningMethodHS512, secret, "s", nil, false},
		"the key as a secret": {"keys.pem", jwt.SigningMethodHS256, public, "", nil, false},
		"no signature":        {"keys.json", jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, "", nil, false},
	} {
		token := jwt.NewWithClaims(row.method, claim(row.claims))
		if row.id != "" {
			token.Header["kid"] = row.id
		}
		text, err := token.SignedString(row.key)
		testkit.Must(t, err)
		found, _, err := reader(row.keys).read(t.Context(), testkit.Quiet, text)
		if (err == nil) != row.ok {
			t.Errorf("%s: %v", name, err)
		}
		if row.ok && (!(claimRule{"groups", "admin*"}).match(found.claims) || (claimRule{"groups", "guests"}).match(found.claims) || (claimRule{"sub", "*"}).match(found.claims)) {
			t.Errorf("%s: claims %v", name, found)
		}
	}
}

// TestKeysChange checks key rotation: the new key is accepted once it is in the file, and the
// old one no longer is.
func TestKeysChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		write := func(secret string) {
			set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Algorithm: "HS256", Key: []byte(secret)}}})
			testkit.Must(t, err)
			testkit.Must(t, os.WriteFile(filepath.Join(dir, "keys.json"), set, 0o600))
		}
		const before, after = "the earlier secret of 32 bytes..", "a later secret, which is longer than that"
		write(before)
		r, err := (&issuer{Issuer: "i", Audience: "a", Keys: "keys.json"}).reader(dir)
		testkit.Must(t, err)
		accepts := func(secret string) bool {
			token, err := jwt.NewWithClaims(jwt.SigningMethodHS256,
				jwt.MapClaims{"iss": "i", "aud": "a", "exp": time.Now().Add(time.Hour).Unix()}).SignedString([]byte(secret))
			testkit.Must(t, err)
			_, _, err = r.read(t.Context(), testkit.Quiet, token)
			return err == nil
		}
		if !accepts(before) || accepts(after) {
			t.Error("before the change: want only the earlier key")
		}
		write(after)
		testkit.Pass(2 * time.Second)
		if accepts(before) || !accepts(after) {
			t.Error("after the change: want only the later key")
		}
	})
}
