package access

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

const testIssuer = "[jwt]\nissuer = 'https://127.0.0.1:1'\naudience = 'mpreg'\n"

func TestSpellingsKeepAllEntries(t *testing.T) {
	const a, b, c = "name = 'a'\ncertificate = 'a'\n", "name = 'b'\nclaims.sub = 'b'\nat = ['eu']\n", "name = 'c'\ncertificate = 'c'\n"
	want, err := read(file(t, "[[caller]]\n"+a+"[[caller]]\n"+b+"[[caller]]\n"+c+testIssuer))
	testkit.Must(t, err)
	for _, text := range []string{
		"[[caller]]\n" + a + "[[Caller]]\n" + b + "[[caller]]\n" + c + testIssuer,
		"[[CALLER]]\n" + a + "[[ 'Caller' ]]\n" + b + strings.ToUpper(testIssuer[:5]) + testIssuer[5:] + `[["c\u0041ller"]]` + "\n" + c,
		"caller = [{ name = 'a', certificate = 'a' }]\n[[Caller]]\n" + b + "[[Caller]]\n" + c + testIssuer,
		"Caller = [{ Name = 'a', CERTIFICATE = 'a' }, { name = 'b', Claims = { sub = 'b' }, At = ['eu'] }]\n" +
			"caller = [{ name = 'c', certificate = 'c' }]\nCALLER = []\n" + testIssuer,
		"[caller]\n" + a + "[[Caller]]\nname = 'b'\nat = [\n'eu', # comment\n]\n" + testIssuer + "[CALLER.claims]\nsub = 'b'\n[[Caller]]\n" + c,
		"JWT = { issuer = 'https://127.0.0.1:1' }\njwt.Audience = 'mpreg'\n[[caller]]\n" + a + "[[caller]]\n" + b + "[[caller]]\n" + c,
	} {
		p, err := read(file(t, text))
		if err != nil || describeCallers(p) != describeCallers(want) || len(p.faults) > 0 || p.jwt.settings != want.jwt.settings {
			t.Errorf("%s\ngot %s and %v, want %s", text, describeCallers(p), err, describeCallers(want))
		}
	}
}

// TestEntryInDoubtIsDenied puts the entry x above one that would admit all of its holders.
func TestEntryInDoubtIsDenied(t *testing.T) {
	fake := newFakeProvider(t, "a")
	rest := fmt.Sprintf("\n[[caller]]\nname = 'rest'\ncertificate = 'CN=*'\nclaims.sub = '*'\ncall = ['*']\n%skeys = %q",
		testIssuer, file(t, string(fake.jwks)))
	x := fmt.Sprintf("[[caller]]\nname = 'x'\ncertificate = 'CN=x'\ntoken = %q\ncall = ['*']\n", hashOf("x"))
	inOtherList := strings.Replace(x, "caller", "Caller", 1)
	const mine, twice = "claims.sub = 'x'\n", "claims.sub = 'x'\nClaims.sub = 'y'\nCertificate = 'CN=y'\n"
	for _, row := range []struct{ text, holders, why string }{
		{x + mine + "at = ['eu']\nAt = ['*']", "x", "it has both at and At; keep one"},
		{x + mine + "CALL = ['*']", "x", "it has both call and CALL"},
		{x + mine + "Name = 'z'", "x", "it has both name and Name"},
		{x + mine + "node = true\nnode_call = []\nNode_Call = ['*']", "x", "it has both node_call and Node_Call"},
		{x + twice + fmt.Sprintf("Token = %q", hashOf("y")), "x y", "it has both certificate and Certificate"},
		{x + "[caller.claims]\nsub = 'x'\n[Caller.claims]\nsub = 'x'", "x", "it has claims under both caller and Caller"},
		{x + mine + "rate = nan", "x", "its rate is not a finite number; write a number"},
		{x + mine + "rate = -nan", "x", "its rate is not a finite number"},
		{x + mine + "Rate = +inf\nburst = 1", "x", "its rate is not a finite number"},
		{x + mine + "rate = 1\nRate = nan", "x", "it has both rate and Rate"},
		{inOtherList + mine + "burst = 1", "x", "it is invalid (burst requires rate)"},
		{inOtherList + mine + "[[caller]]\nname = 'x'\ncertificate = 'CN=y'\nclaims.sub = 'y'", "x y", "another entry has its name or token"},
		{inOtherList + mine + "node = true\n" + nodeEntry("limited", "node_call = []"), "x", "it may join with a token"},
	} {
		f, err := Open(file(t, row.text+rest))
		if err != nil {
			t.Errorf("%s\ngot %v, want the file to open", row.text, err)
			continue
		}
		if _, err := f.Validate(); !strings.Contains(fmt.Sprint(err), `the entry "x" is denied, because `) || !strings.Contains(fmt.Sprint(err), row.why) {
			t.Errorf("%s\ngot the faults %v, want %q", row.text, err, row.why)
		}
		p := f.source.Loaded()
		for _, holder := range []string{"x", "y", "other"} {
			for _, token := range []string{"", signJWT(t, "EdDSA", signingKey("a"), "a", fake.issuer, map[string]any{"sub": holder})} {
				_, err := p.identify(t.Context(), testkit.Quiet, token, sampleOf("CN="+holder))
				if denied := strings.Contains(row.holders, holder); denied != (err != nil) || denied && !strings.Contains(err.Error(), "is denied, because") {
					t.Errorf("%s\n%s with the token %q: got %v, want a denial: %t", row.text, holder, token, err, denied)
				}
			}
			if _, err := p.identify(t.Context(), testkit.Quiet, holder, nil); err == nil {
				t.Errorf("%s\nthe token %s is accepted", row.text, holder)
			}
		}
		asClient, _ := f.Check("x", "mpreg.functions") // as for the application's authenticator
		asNode, _ := f.CheckNodes("echo", "x")
		if asClient || asNode {
			t.Errorf("%s\nx may call as a client: %t, as a node: %t", row.text, asClient, asNode)
		}
	}
}

func TestInvalidClaimsOfDeniedEntryAdmitNobody(t *testing.T) {
	p, err := read(file(t, "[[Caller]]\nname = 'x'\nclaims.level = nan\n[[caller]]\nname = 'rest'\nclaims.sub = '*'\n"+testIssuer))
	testkit.Must(t, err)
	token := &verifiedToken{settings: p.jwt.settings, claims: claims{"sub": "ada", "aud": "mpreg"}}
	if c := p.match(&credentials{jwt: token}); c == nil || c.denial == nil {
		t.Errorf("got the entry %+v, want the denied one", c)
	}
}

func TestNumbersThatNeverOpened(t *testing.T) {
	for _, line := range []string{"rate = -inf", "rate = 1\nburst = nan", "rate = 1\nburst = inf", "claims.level = nan", "claims.level = [inf]"} {
		if _, err := Open(file(t, nodeEntry("a", line)+testIssuer)); err == nil {
			t.Errorf("%s: the file opens", line)
		}
	}
}

func TestRepeatedKeysOutsideEntries(t *testing.T) {
	fake := newFakeProvider(t, "a")
	f, err := Open(file(t, "audit = ['a']\nAudit = ['b']\nnode_call_trial = false\nNode_Call_Trial = true\n"+
		nodeEntry("reports", "node_call = []")+fake.accessFile("[JWT]\naudience = 'other'")))
	testkit.Must(t, err)
	p := f.source.Loaded()
	if p.audit.first("a") == "" || p.audit.first("b") == "" {
		t.Errorf("got the audit list %s, want a and b", &p.audit)
	}
	if allowed, why := f.CheckNodes("charge", "reports"); allowed {
		t.Errorf("the limit is not enforced: %s", why)
	}
	const noJWT = "[jwt] accepts no token, because it has audience under both jwt and JWT"
	if _, err := p.identify(t.Context(), testkit.Quiet, fake.token("a"), nil); !strings.Contains(fmt.Sprint(err), noJWT) {
		t.Errorf("a JWT: got %v, want %q", err, noJWT)
	}
	_, err = p.identify(t.Context(), testkit.Quiet, "static", nil)
	testkit.Must(t, err)
	if _, err := f.Validate(); !strings.Contains(fmt.Sprint(err), noJWT) || !strings.Contains(fmt.Sprint(err), "both true and false") {
		t.Errorf("got the faults %v", err)
	}
}

// A version with an entry in doubt must take effect, or the previous one would keep what it takes away.
func TestReloadDeniesEntryInDoubt(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		node := serveFile(t, c.file)
		static, user := node.connect("static"), node.connect(c.token("a"))
		for _, row := range []struct {
			added   string
			allowed bool
		}{{"", true}, {"at = []\nAt = ['*']\n", false}, {"", true}, {"rate = nan\n", false}} {
			text := strings.Replace(c.accessFile(""), "[jwt]", row.added+"[jwt]", 1)
			testkit.Must(t, os.WriteFile(c.name, []byte(text), 0o600))
			testkit.Pass(time.Minute)
			if _, err := static.With(mpreg.Timeout(time.Minute)).Call(t.Context(), "echo", 1); (err == nil) != row.allowed {
				t.Errorf("with %q: got %v, want success: %t", row.added, err, row.allowed)
			}
			_, err := user.Call(t.Context(), "echo", 1)
			testkit.Must(t, err)
		}
	})
}

func TestDoubtLiftsNoLimit(t *testing.T) {
	p, err := read(file(t, "node_call_trial = true\nNode_Call_Trial = false\n"+nodeEntry("limited", "node_call = []")))
	if err != nil || p.trial {
		t.Errorf("with node_call_trial both true and false: got %v, want a file that is enforced", err)
	}
	shared := fmt.Sprintf("token = %q\n", hashOf("x"))
	p, err = read(file(t, "[[caller]]\nname = 'narrow'\ncall = []\n"+shared+"[[Caller]]\nname = 'wide'\ncall = ['*']\n"+shared))
	testkit.Must(t, err)
	if _, err := p.identify(t.Context(), testkit.Quiet, "x", nil); err == nil {
		t.Error("a token that two entries have is accepted")
	}
}
