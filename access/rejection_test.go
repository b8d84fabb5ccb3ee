package access

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestRejectionsAreExplained(t *testing.T) {
	const (
		rightIssuer   = `iss is "https://127.0.0.1:1"`
		rightAudience = `aud is "mpreg"`
		right         = rightIssuer + "; " + rightAudience
	)
	testCache(t, func(t *testing.T, c *cacheTest) {
		with := func(claim string, value any) string {
			return signJWT(t, "EdDSA", signingKey("a"), "a", c.issuer, map[string]any{claim: value})
		}
		_, unsigned, _ := strings.Cut(c.token("a"), ".")
		unknownAlgorithm := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"X"}`)) + "." + unsigned
		long := strings.Repeat("x", maxLoggedBytes)
		for token, want := range map[string]string{
			with("iss", "a\nb\""):                     `invalid issuer (iss is "a\nb\"", want "https://127.0.0.1:1"; ` + rightAudience + ")",
			with("iss", long+"y"):                     `(iss is "` + long + `"…, want "https://127.0.0.1:1"; ` + rightAudience + ")",
			with("iss", 7):                            `(iss is not a string, want "https://127.0.0.1:1"; ` + rightAudience + ")",
			with("aud", "other"):                      "invalid audience (" + rightIssuer + `; aud is "other", want "mpreg")`,
			with("aud", []string{"a", "b", "c", "d"}): `; aud is ["a", "b", "c", …], want "mpreg")`,
			with("aud", nil):                          `; aud is missing, want "mpreg")`,
			with("exp", 60):                           "s (" + right + ")",
			with("nbf", int64(4102444800)):            "not valid yet (" + right + "; nbf is 2100-01-01T00:00:00Z)",
			with("sub", nil):                          "match no caller in " + c.name + " (" + right + ")",
			c.token("b"):                              `with key ID "b" (` + right + ")",
			unknownAlgorithm:                          "(" + right + ")",
			"not.a.JWT":                               "token is malformed",
		} {
			_, err := c.policy().identify(c.ctx, testkit.Quiet, token, nil)
			if err == nil || !strings.HasSuffix(err.Error(), want) {
				t.Fatalf("got %v, want the suffix %s", err, want)
			}
			if signature := token[strings.LastIndexByte(token, '.'):]; strings.Contains(err.Error(), signature) {
				t.Errorf("the error has the token's signature: %v", err)
			}
		}

		c.rewrite("caller = []")
		_, err := c.policy().identify(c.ctx, testkit.Quiet, c.token("a"), nil)
		want := "no [jwt] table in " + c.name + ` (iss is "https://127.0.0.1:1"; aud is "mpreg")`
		if err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("got %v, want the suffix %s", err, want)
		}
	})
}
