package access

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/pelletier/go-toml/v2"

	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/textfile"
)

// fuzzSecret stands for a credential that no error may quote.
const fuzzSecret = "Zq7-do-not-print-me-0123456789ab"

// FuzzAccessFile checks that a file is rejected with its name, or yields callers that can be told apart and
// that do not depend on how the TOML is spelled.
func FuzzAccessFile(f *testing.F) {
	for _, seed := range []string{
		"audit = ['a.*']\n[[caller]]\nname = 'a'\ntoken = ['" + hashOf("a") + "', '" + hashOf("b") + "']\ncall = ['*']\nat = []\nrate = 1.5\nburst = 2",
		"caller = [{name = 'a', certificate = 'CN=a', node = true, rate = nan}, {name = 'b', certificate = '*.b', offer = true}]",
		"[[caller]]\nname = 'a'\nclaims = {a.b = [1, true], scope = 'x'}\n[jwt]\nissuer = 'https://127.0.0.1:1'\naudience = 'a'",
		"[jwt]\nissuer = 'i'\naudience = 'a'\nkeys = 'keys.json'",
		"[[caller]]\nname = 'a'\ncertificate = 'a'\n[[Caller]]\nname = 'a'\nat = []\nAT = []\n[CALLER.claims.a]\n[JWT]\nissuer = 'a'\nIssuer = 'b'",
		"[[caller]]\nnames = 1979-05-27", "[caller]\ncall = 'a'", "\xff\xfe#\x00",
	} {
		f.Add([]byte(seed))
	}
	name := filepath.Join(f.TempDir(), "access.toml")
	f.Fuzz(func(t *testing.T, data []byte) {
		text, _ := textfile.Decode(data)
		if namesOtherDirectory(text) {
			t.Skip("it would open a file outside the test's directory")
		}
		load := func(data []byte) (*policy, error) {
			testkit.Must(t, os.WriteFile(name, data, 0o600))
			return read(name)
		}
		p, err := load(data)
		if err != nil {
			if !strings.HasPrefix(err.Error(), name+": ") {
				t.Fatalf("the error does not name the file: %v", err)
			}
			return
		}
		for _, c := range p.callers {
			checkCaller(t, p, c)
		}

		// A common mistake is to paste a token in place of its hash.
		if _, err := load(fmt.Appendf(nil, "%s\ntoken = %q\n", text, fuzzSecret)); strings.Contains(fmt.Sprint(err), fuzzSecret) {
			t.Fatalf("the error quotes a token: %v", err)
		}

		var tree map[string]any
		if toml.Unmarshal(text, &tree) != nil || hasCaseVariants(tree) {
			return
		}
		var whole document
		testkit.Must(t, toml.Unmarshal(text, &whole))
		direct := &policy{byName: map[string]*caller{}, byToken: map[hash]*caller{}}
		for i := range whole.Caller {
			_, _ = direct.add(&whole.Caller[i])
		}
		if describeCallers(direct) != describeCallers(p) {
			t.Fatalf("got %s, but %s if the file is decoded as a whole", describeCallers(p), describeCallers(direct))
		}
		respelled, err := toml.Marshal(tree)
		testkit.Must(t, err)
		if again, err := load(respelled); err != nil || describeCallers(again) != describeCallers(p) {
			t.Fatalf("got %s, but as\n%s\n%s, %v", describeCallers(p), respelled, describeCallers(again), err)
		}
	})
}

func namesOtherDirectory(text []byte) bool {
	var d document
	if toml.Unmarshal(text, &d) != nil || d.JWT == nil {
		return false
	}
	outside := func(name string) bool { return name != "" && !filepath.IsLocal(name) }
	return outside(d.JWT.Keys) || outside(d.JWT.CA)
}

// hasCaseVariants reports whether a key is not in lower case. A map does not keep the order of [[caller]] and
// [[Caller]] entries.
func hasCaseVariants(tree any) bool {
	list, _ := tree.([]any)
	table, _ := tree.(map[string]any)
	for key, value := range table {
		if key != strings.ToLower(key) || hasCaseVariants(value) {
			return true
		}
	}
	return slices.ContainsFunc(list, hasCaseVariants)
}

func checkCaller(t *testing.T, p *policy, c *caller) {
	t.Helper()
	if c.denial != nil {
		if c.decide("mpreg.functions", nil).allowed {
			t.Errorf("the denied caller %q may call", c.Name)
		}
		return
	}
	if c.Name == "" || p.byName[c.Name] != c {
		t.Errorf("caller %q has no name of its own", c.Name)
	}
	for _, h := range c.tokens {
		if p.byToken[h] != c {
			t.Errorf("a token of %q identifies another caller", c.Name)
		}
	}
	if c.rules.match(claims{}) {
		t.Errorf("caller %q admits a JWT without claims", c.Name)
	}
	if math.IsNaN(c.Rate) || c.Rate < 0 || c.Burst < 0 {
		t.Errorf("caller %q has rate %v and burst %d", c.Name, c.Rate, c.Burst)
	}
}

func describeCallers(p *policy) string {
	if p == nil {
		return "no policy"
	}
	var text strings.Builder
	for _, c := range p.callers {
		fmt.Fprintf(&text, "%#v\n", []any{c.Name, c.tokens, c.Certificate, c.rules, c.Call, c.At, c.Rate, c.Burst, c.Offer, c.Node})
	}
	return text.String()
}

// FuzzKeyFile checks that a file yields a usable key, a flaw or an error, and that only long secrets verify HS256.
func FuzzKeyFile(f *testing.F) {
	der, err := x509.MarshalPKIXPublicKey(signingKey("a").Public())
	testkit.Must(f, err)
	f.Add(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	f.Add(jwksOf(f, jwkOf(f, signingKey("a"), map[string]any{"alg": "Ed25519"}), jwkOf(f, []byte(fuzzSecret), map[string]any{"use": "enc"})))
	f.Add(jwksOf(f, jwkOf(f, []byte(fuzzSecret), map[string]any{"kid": "a", "key_ops": []string{"sign"}})))
	f.Fuzz(func(t *testing.T, text []byte) {
		content, err := parseKeyFile(text)
		keys := content.keys
		if usable := slices.ContainsFunc(keys, func(k key) bool { return len(k.algorithms) > 0 }); !usable && err == nil && content.flaw == nil {
			t.Fatalf("got %+v, %v", keys, err)
		}
		for _, k := range keys {
			secret, _ := k.value.([]byte)
			for _, algorithm := range k.algorithms {
				if (algorithm == "HS256") != (len(secret) >= 32) {
					t.Errorf("a %T may verify %s", k.value, algorithm)
				}
			}
		}
	})
}

// FuzzClaims signs arbitrary claims, and compares the verdict with the rules of RFC 7519.
func FuzzClaims(f *testing.F) {
	for _, seed := range []string{ // the fake time starts at 946684800
		`{"iss":"i","aud":"a","exp":946684900,"sub":"u","scope":"read write","realm":{"roles":["admin"]}}`,
		`{"iss":"i","aud":["b","a"],"exp":946684771.5,"nbf":946684830,"realm.roles":"admin","scope":["write"]}`,
		`{"iss":"i","aud":"a","exp":946684770}`, `{"iss":"i","aud":"a","exp":"946684900"}`, `{"iss":"j","aud":"a","exp":1e10}`,
		`{"iss":"i","aud":"a","exp":1e10,"nbf":1e300}`, `{"iss":"i","aud":"a","exp":1e300}`, `{"iss":"i","aud":"a","exp":-1e300}`,
		`{"iss":"i","aud":"a"}`, `null`, `[`,
	} {
		f.Add([]byte(seed))
	}
	dir := f.TempDir()
	testkit.Must(f, os.WriteFile(filepath.Join(dir, "keys.json"), jwksOf(f, jwkOf(f, []byte(fuzzSecret), nil)), 0o600))
	reader, err := (&issuer{Issuer: "i", Audience: "a", Keys: "keys.json"}).reader(dir)
	testkit.Must(f, err)
	rules, err := parseClaimRules(map[string]any{"sub": "u", "scope": "write"})
	testkit.Must(f, err)
	log, encode := slog.New(slog.DiscardHandler), base64.RawURLEncoding.EncodeToString
	f.Fuzz(func(t *testing.T, payload []byte) {
		unsigned := encode([]byte(`{"alg":"HS256"}`)) + "." + encode(payload)
		signature, err := jwt.SigningMethodHS256.Sign(unsigned, []byte(fuzzSecret))
		testkit.Must(t, err)
		var want map[string]any
		if json.Unmarshal(payload, &want) != nil {
			want = nil
		}
		synctest.Test(t, func(t *testing.T) {
			got, until, err := reader.read(t.Context(), log, unsigned+"."+encode(signature))
			switch valid := isValid(want, time.Now()); {
			case valid != (err == nil):
				t.Fatalf("valid: %v, but got %v", valid, err)
			case !valid:
				if strings.Contains(err.Error(), encode(signature)) {
					t.Fatalf("the error quotes the token: %v", err)
				}
			case until <= time.Now().Unix() || !maps.Equal(got.texts, claims(want).texts()):
				t.Fatalf("got %v until %d", got, until)
			case rules.match(got.claims) != (hasValue(want["sub"], "u") && hasScope(want["scope"], "write")):
				t.Fatalf("rules match: %v", rules.match(got.claims))
			}
			for _, forged := range []string{string(payload), unsigned + ".", encode([]byte(`{"alg":"none"}`)) + "." + encode(payload) + "."} {
				if _, _, err := reader.read(t.Context(), log, forged); err == nil {
					t.Fatalf("accepted %q", forged)
				}
			}
		})
	})
}

// isValid reports whether the claims are for issuer i and audience a, and in effect.
func isValid(c map[string]any, now time.Time) bool {
	audiences, _ := c["aud"].([]any)
	if c["iss"] != "i" || !hasValue(c["aud"], "a") || slices.ContainsFunc(audiences, func(a any) bool { _, ok := a.(string); return !ok }) {
		return false
	}
	if value, given := c["nbf"]; given {
		if start, ok := value.(float64); !ok || math.Floor(start) > float64(now.Add(clockSkew).Unix()) {
			return false
		}
	}
	end, _ := c["exp"].(float64)
	return math.Floor(end) > float64(now.Add(-clockSkew).Unix())
}

func hasValue(claim any, want string) bool {
	list, _ := claim.([]any)
	return claim == want || slices.Contains(list, any(want))
}

func hasScope(claim any, want string) bool {
	text, _ := claim.(string)
	return hasValue(claim, want) || slices.Contains(strings.Split(text, " "), want)
}

// httpsOnly is a transport that fails the test for any other scheme.
type httpsOnly struct{ *fakeProvider }

func (p httpsOnly) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "https" {
		p.t.Errorf("requested %s", r.URL)
	}
	return p.fakeProvider.RoundTrip(r)
}

// FuzzDiscovery checks that a discovery document leads only to the https URL that its own issuer states, and that
// a broken one neither floods the log nor replaces a URL that works. Every URL is served from memory.
func FuzzDiscovery(f *testing.F) {
	const remote = "https://login.example.com"
	for _, uri := range []string{
		"https://127.0.0.1:2/keys", "http://127.0.0.1:1/keys", "", "/keys", "https:///keys",
		"https://127.0.0.1:port/" + strings.Repeat("k", 5000),
	} {
		f.Add(fmt.Appendf(nil, `{"issuer":%q,"jwks_uri":%q}`, remote, uri))
	}
	f.Add([]byte(`{"issuer":"https://127.0.0.1:2","jwks_uri":"https://127.0.0.1:2/keys"}`))
	f.Add([]byte("\xff\xfe{\x00}\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		fake := newFakeProvider(t, "a")
		fake.issuer = remote
		p, err := newProvider(location{issuer: remote})
		testkit.Must(t, err)
		p.transport = func() (http.RoundTripper, error) { return httpsOnly{fake}, nil }
		p.timeout = testkit.Patience
		informed := *p
		_, err = informed.fetch(t.Context())
		testkit.Must(t, err)
		informed.discovered = time.Time{}

		fake.override(discoveryPath, respond(string(data)))
		_, err = p.fetch(t.Context())
		if err == nil {
			var stated struct {
				Issuer string `json:"issuer"`
				URI    string `json:"jwks_uri"`
			}
			text, _ := textfile.Decode(data)
			if json.Unmarshal(text, &stated) != nil || stated.Issuer != remote || stated.URI != p.jwksURI {
				t.Fatalf("took keys from %q", p.jwksURI)
			}
			return
		}
		if size := len(err.Error()); size > 4<<10 {
			t.Errorf("the error has %d bytes: %.200v", size, err)
		}
		if fake.count(discoveryPath) > 2 {
			return // the document names itself, which is a valid URL without keys
		}
		if _, err := informed.fetch(t.Context()); err != nil {
			t.Errorf("the document has replaced a URL that works: %.200v", err)
		}
	})
}
