package access

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func pemOf(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func publicPEM(t *testing.T, id string) string {
	der, err := x509.MarshalPKIXPublicKey(signingKey(id).Public())
	testkit.Must(t, err)
	return pemOf("PUBLIC KEY", der)
}

// certificatePEM returns a long expired certificate for the key with the given ID, which claims to be a CA as those of openssl do.
func certificatePEM(t *testing.T, id, issuer string, usage x509.KeyUsage) string {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: id}, KeyUsage: usage, IsCA: true, BasicConstraintsValid: true}
	parent := &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, signingKey(id).Public(), signingKey(issuer))
	testkit.Must(t, err)
	return pemOf("CERTIFICATE", der)
}

// TestPEMBlocks appends blocks to a file with the key a, in lines 1 to 3.
func TestPEMBlocks(t *testing.T) {
	private, err := x509.MarshalPKCS8PrivateKey(signingKey("b"))
	testkit.Must(t, err)
	b := publicPEM(t, "b")
	for name, row := range map[string]struct{ text, verifies, flaw string }{
		"public key":     {b, "a b", ""},
		"CRLF":           {strings.ReplaceAll(b, "\n", "\r\n"), "a b", ""},
		"with a title":   {"Key of May\n" + b, "a b", ""},
		"certificate":    {certificatePEM(t, "b", "b", 0), "a b", ""},
		"PKCS #1":        {pemOf("RSA PUBLIC KEY", x509.MarshalPKCS1PublicKey(&rsaTestKey().PublicKey)), "a rsa", ""},
		"commented out":  {"# " + strings.ReplaceAll(b, "\n", "\n# "), "a", ""},
		"chain":          {certificatePEM(t, "c", "c", 0) + certificatePEM(t, "b", "c", 0), "a b", "it is the CA of another certificate"},
		"for encryption": {certificatePEM(t, "b", "b", x509.KeyUsageKeyEncipherment), "a", "key usage lacks digital signatures"},
		"private key":    {pemOf("PRIVATE KEY", private), "a", `"PRIVATE KEY" is not a valid public key`},
		"bad base64":     {strings.Replace(b, "M", "!", 1) + publicPEM(t, "c"), "a c", "malformed"},
		"cut off":        {b[:40] + "\n" + publicPEM(t, "c"), "a c", "malformed"},
		"indented":       {"  " + b, "a", "malformed"},
		"no first line":  {b[len(b)-25:], "a", "malformed"},
	} {
		f, err := Open(file(t, newFakeProvider(t).accessFile(fmt.Sprintf("keys = %q", file(t, publicPEM(t, "a")+row.text)))))
		testkit.Must(t, err)
		p := f.source.Loaded()
		for _, id := range []string{"a", "b", "c", "rsa"} {
			token := signJWT(t, "EdDSA", signingKey(id), "", p.jwt.settings.Issuer, nil)
			if id == "rsa" {
				token = signJWT(t, "RS256", rsaTestKey(), "", p.jwt.settings.Issuer, nil)
			}
			if _, err := p.identify(t.Context(), testkit.Quiet, token, nil); (err == nil) != strings.Contains(" "+row.verifies+" ", " "+id+" ") {
				t.Errorf("%s: a token of the key %s: got %v", name, id, err)
			}
		}
		_, err = f.Validate()
		if row.flaw == "" {
			testkit.Must(t, err)
			continue
		}
		if text := fmt.Sprint(err); !strings.Contains(text, "line 4: ") || !strings.Contains(text, row.flaw) {
			t.Errorf("%s: got %v, want line 4 and %q", name, err, row.flaw)
		}
		log := new(testkit.Journal)
		f.Options(log.Logger())
		log.Await(t, row.flaw)
	}
}

func TestLastKeyIsWithdrawnFromFile(t *testing.T) {
	marked := func(members map[string]any) string {
		return string(jwksOf(t, jwkOf(t, signingKey("a").Public(), members)))
	}
	for text, opens := range map[string]bool{
		`{"keys": []}`: true,
		"# leaked":     true,
		marked(map[string]any{"key_ops": []string{"encrypt"}}): true,
		marked(map[string]any{"alg": "ECDH-ES"}):               true,
		`{"keys": [{"kty": "?"}]}`:                             false,
		pemOf("OTHER", nil):                                    false,
	} {
		testCache(t, func(t *testing.T, c *cacheTest) {
			c.writeBeside("keys", c.jwks)
			c.rewrite(c.accessFile(`keys = "keys"`))
			token, g := c.token("a"), &guard{file: c.file, log: c.log.Logger()}
			c.expect(token, "valid", 0)
			c.writeBeside("keys", []byte(text))
			c.expect(token, "invalid", 0)
			if lines := c.log.Take(); len(lines) != 1 || !strings.Contains(lines[0], "no JWT is accepted") || !g.Stale() {
				t.Errorf("%s: got the log %q and a problem: %t", text, lines, g.Stale())
			}
			if _, err := Open(c.name); (err == nil) != opens {
				t.Errorf("%s: got %v at startup", text, err)
			}
			c.rewrite(c.accessFile(`keys = "keys" # rewritten`))
			c.expect(token, "invalid", 0)
			c.expect("static", "valid", 0)
			c.writeBeside("keys", c.jwks)
			c.expect(token, "valid", 0)
			if opens && g.Stale() {
				t.Errorf("%s: the problem outlasts its repair", text)
			}
		})
	}
}

func TestSecretForAnotherUse(t *testing.T) {
	for _, members := range []map[string]any{{"key_ops": []string{"encrypt"}}, {"use": "wrap"}, {"alg": "A256GCM"}, {"alg": "HS512"}} {
		content, err := parseKeyFile(jwksOf(t, jwkOf(t, make([]byte, 32), members)))
		testkit.Must(t, err)
		if _, err := content.keys.candidates("HS256", ""); !strings.Contains(fmt.Sprint(err), "the key was skipped") {
			t.Errorf("%v: got %v, want a skipped key", members, err)
		}
	}
}

func TestSkippedCAIsLogged(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		text := pemOf("CERTIFICATE", []byte("?")) + certificatePEM(t, "a", "a", 0)
		testkit.Must(t, os.WriteFile(filepath.Join(filepath.Dir(c.name), "ca.pem"), []byte(text), 0o600))
		c.rewrite(c.accessFile(`ca = "ca.pem"`))
		c.intercept(c.policy().jwt.remote().provider)
		c.expect(c.token("a"), "valid", 0)
		c.log.Await(t, "ca.pem: line 1: the PEM block is not a valid certificate")
	})
}
