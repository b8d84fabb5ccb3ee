package access

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

const claimsIssuer = "https://login.example.com"

// withRule loads an access file whose only caller has these claims. Its keys are in a file.
func withRule(t *testing.T, rule string) (*policy, error) {
	name := file(t, fmt.Sprintf("[jwt]\nissuer = %q\naudience = 'mpreg'\nkeys = 'keys.json'\n[[caller]]\nname = 'a'\ntoken = %q\nclaims = { %s }",
		claimsIssuer, hashOf("a"), rule))
	keys := jwksOf(t, jwkOf(t, signingKey("a").Public(), nil))
	testkit.Must(t, os.WriteFile(filepath.Join(filepath.Dir(name), "keys.json"), keys, 0o600))
	return read(name)
}

func TestClaimRules(t *testing.T) {
	for name, row := range map[string]struct {
		token        string
		match, other []string
	}{
		"Keycloak": {
			`{"aud": ["account", "mpreg"], "realm_access": {"roles": ["user", "admin"]}, "scope": "openid rpc:write",
			  "resource_access": {"my.app": {"roles": ["viewer"]}}, "email_verified": true}`,
			[]string{
				`realm_access.roles = "admin"`, `"realm_access.roles" = "adm*"`, `realm_access = { roles = ["admin", "user"] }`,
				`resource_access."my.app".roles = "viewer"`, `scope = "rpc:write", email_verified = true`, `scope = "openid rpc:write"`,
			},
			[]string{
				`realm_access = "*"`, `realm_access.roles = ["admin", "owner"]`, `realm_access.roles.name = "*"`, `roles = "*"`,
				`scope = "rpc"`, `scope = "openid", email_verified = false`, `email_verified = "*"`, `email_verified = 1`,
			},
		},
		"Auth0": {
			`{"sub": "auth0|1", "https://example.com/roles": ["editor"], "https://example.com/org": {"id": 7}, "permissions": []}`,
			[]string{`"https://example.com/roles" = "editor"`, `"https://example.com/org".id = 7`, `sub = "auth0|*"`},
			[]string{`permissions = "*"`, `"https://example.com/org".id = "7"`, `"https://example.com/org".id = 8`},
		},
		"Entra": {
			`{"scp": "Files.Read  Jobs.Run", "roles": ["Task.Write"], "name": "Build Admin", "ver": "2.0"}`,
			[]string{`scp = "Jobs.Run"`, `scp = ["Jobs.Run", "Files.*"]`, `roles = "Task.Write"`},
			[]string{`scp = "Jobs"`, `scp = ""`, `name = "Admin"`, `ver = 2`},
		},
		"scopes": {
			`{"scope": "reports:x:write other:read", "scp": ""}`,
			[]string{`scope = "reports:*:write"`, `scope = "*other*"`, `scope = "*:read"`, `scope = "*"`, `scope = "* other:*"`, `scp = "*"`},
			[]string{`scope = "reports:*:read"`, `scope = "*write*other*"`, `scope = true`},
		},
		"Okta": {
			`{"ver": 1, "scp": ["openid", "jobs.run"], "groups": ["Site Admins"]}`,
			[]string{`scp = "jobs.run", ver = 1`, `groups = "Site Admins"`},
			[]string{`groups = "Admins"`, `scope = "*"`, `ver = true`},
		},
		"Google": {
			`{"email": "build@example.com", "email_verified": false, "hd": "example.com"}`,
			[]string{`hd = "example.com"`, `email_verified = false`},
			[]string{`email = "*@example.com", email_verified = true`, `absent = false`, `absent = ""`, `absent = 0`, `hd = ""`},
		},
		"Cognito": {
			`{"token_use": "id", "cognito:groups": ["ops"], "custom:tier": "2", "email_verified": "true"}`,
			[]string{`"cognito:groups" = "ops", token_use = "id"`, `"custom:tier" = "2"`, `email_verified = "true"`},
			[]string{`"custom:tier" = 2`, `email_verified = true`},
		},
		"Kubernetes": {
			`{"aud": ["mpreg"], "sub": "system:serviceaccount:prod:api",
			  "kubernetes.io": {"namespace": "prod", "serviceaccount": {"name": "api"}}}`,
			[]string{
				`"kubernetes.io".namespace = "prod"`, `kubernetes.io.serviceaccount.name = "api"`, `"kubernetes.io.namespace" = "prod"`,
				`sub = "system:serviceaccount:prod:*"`,
			},
			[]string{`"kubernetes.io".namespace = "test"`, `"kubernetes.io".pod.name = "*"`},
		},
		"literal name": {
			`{"a.b": "literal", "a": {"b": "nested", "c": "x", "scope": "x y"}, "a.c": null, "big": 9007199254740993}`,
			[]string{`"a.b" = "literal"`},
			[]string{`"a.b" = "nested"`, `a.c = "x"`, `a.scope = "x"`, `big = 9007199254740991`, `"" = "*"`, ``},
		},
	} {
		var payload map[string]any
		testkit.Must(t, json.Unmarshal([]byte(row.token), &payload))
		if name == "literal name" {
			payload["a.c"] = json.RawMessage("null") // signJWT drops nil
		}
		token := signJWT(t, "EdDSA", signingKey("a"), "a", claimsIssuer, payload)
		for want, rules := range map[bool][]string{true: row.match, false: row.other} {
			for _, rule := range rules {
				p, err := withRule(t, rule)
				testkit.Must(t, err)
				if _, err := p.identify(t.Context(), testkit.Quiet, token, nil); (err == nil) != want {
					t.Errorf("%s, %s: got %v, want a match: %v", name, rule, err, want)
				}
			}
		}
	}
}

func TestInvalidClaimRules(t *testing.T) {
	for _, value := range []string{"{}", "[]", "[[]]", "[{ c = 'x' }]", "1.5", "2030-01-01", "9007199254740992", "-9007199254740992"} {
		if _, err := withRule(t, "sub = 'x', a.b = "+value); !strings.Contains(fmt.Sprint(err), `claim "a.b"`) {
			t.Errorf("%s: got %v, want the text %s", value, err, `claim "a.b"`)
		}
	}
}

func TestWithoutAudience(t *testing.T) {
	const machine = "[[caller]]\nname = 'machine'\nclaims = { client_id = 'export' }\nwithout_audience = true\n"
	testCache(t, func(t *testing.T, c *cacheTest) {
		identify := func(key string, changes map[string]any) string {
			all := map[string]any{"aud": nil, "client_id": "export"}
			maps.Copy(all, changes)
			found, err := c.policy().identify(c.ctx, testkit.Quiet, signJWT(t, "EdDSA", signingKey(key), "a", c.issuer, all), nil)
			if err != nil {
				return ""
			}
			return found.Name
		}
		c.rewrite(c.accessFile("") + machine)
		for _, test := range []struct {
			changes map[string]any
			want    string
		}{
			{nil, "machine"}, // although the entry for every sub comes first
			{map[string]any{"aud": "mpreg"}, "users"},
			{map[string]any{"aud": "mpreg", "sub": nil}, "machine"},
			{map[string]any{"client_id": "other"}, ""},
			{map[string]any{"aud": "other"}, ""},
			{map[string]any{"aud": ""}, ""},
			{map[string]any{"aud": []string{}}, ""},
			{map[string]any{"aud": 7}, ""},
			{map[string]any{"iss": "other"}, ""},
			{map[string]any{"exp": 1}, ""},
			{map[string]any{"exp": nil}, ""},
		} {
			if got := identify("a", test.changes); got != test.want {
				t.Errorf("%v: got caller %q, want %q", test.changes, got, test.want)
			}
		}
		if got := identify("forged", nil); got != "" {
			t.Errorf("a forged token is caller %q", got)
		}
		c.rewrite(c.accessFile("") + strings.Replace(machine, "true", "false", 1))
		if got := identify("a", nil); got != "" {
			t.Errorf("without the rule, the token is caller %q", got)
		}
	})
}
