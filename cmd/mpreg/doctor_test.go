package main

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// examine returns the findings of mpreg doctor, as "step" or "step: FAILED".
func examine(t *testing.T, status int, args ...string) (steps []string, all []checkup) {
	t.Helper()
	got := execute(t.Context(), "", append([]string{"doctor", "-o", "json"}, args...)...)
	if err := json.Unmarshal([]byte(got.out), &all); err != nil || got.status != status || got.err != "" {
		t.Fatalf("%q: %+v, want status %d and JSON", args, got, status)
	}
	for _, d := range all {
		for _, f := range d.Steps {
			if !f.OK {
				f.Step += ": FAILED"
			}
			steps = append(steps, f.Step)
		}
	}
	return steps, all
}

func TestDoctor(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	token := mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "me"}, "secret"))
	plain, guarded := startNode(t, nil), startNode(t, nil, token)
	secure, ca := startTLSNode(t)
	closed := "ws://127.0.0.1:" + testkit.FreePort(t)
	for name, test := range map[string]struct {
		status int
		args   []string
		steps  string
		do     string // of the last step
	}{
		"all is well":     {exitOK, []string{"--url", plain}, "resolve,reach,log in,version,clock,ready", ""},
		"a token":         {exitOK, []string{"--url", guarded, "--token", "secret"}, "resolve,reach,log in,version,clock,ready", ""},
		"TLS":             {exitOK, []string{"--url", secure, "--ca", ca}, "resolve,reach,TLS,log in,version,clock,ready", ""},
		"no token":        {exitNotExecuted, []string{"--url", guarded}, "resolve,reach,log in: FAILED", "provide a token with --token-file, MPREG_TOKEN_FILE or MPREG_TOKEN"},
		"no CA":           {exitNotExecuted, []string{"--url", secure}, "resolve,reach,TLS: FAILED", "pass the cluster's CA certificate with --ca or MPREG_CA"},
		"TLS without it":  {exitNotExecuted, []string{"--url", strings.Replace(plain, "ws", "wss", 1)}, "resolve,reach,TLS: FAILED", "the node does not use TLS; use a ws:// URL"},
		"no URL":          {exitNotExecuted, []string{"--url", "127.0.0.1:1"}, "log in: FAILED", "check the URL in --url or MPREG_URL"},
		"one of two runs": {exitNotExecuted, []string{"--url", plain + ", " + closed}, "resolve,reach,log in,version,clock,ready,resolve,reach: FAILED", "check that a node is listening at this address; a node prints its URL at startup"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			steps, all := examine(t, test.status, test.args...)
			last := all[len(all)-1].Steps
			if diff := cmp.Diff(test.steps, strings.Join(steps, ",")); diff != "" || last[len(last)-1].Do != test.do {
				t.Errorf("%+v\n(-want +got):\n%s", all, diff)
			}
		})
	}
}

// TestDoctorVersion asks a node without metrics, and one whose caller may read nothing else.
func TestDoctorVersion(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "access.toml")
	rules := fmt.Appendf(nil, "[[caller]]\nname = \"t\"\ntoken = \"sha256:%x\"\ncall = [\"GET /metrics\"]\n", sha256.Sum256([]byte("t")))
	if err := os.WriteFile(file, rules, 0o600); err != nil {
		t.Fatal(err)
	}
	url, stop := serve(t, "--port", "0", "--log-level", "error", "--access", file)
	defer stop()
	for _, args := range [][]string{{"--url", startNode(t, nil)}, {"--url", url, "--token", "t"}} {
		_, all := examine(t, exitOK, args...)
		if found, want := all[0].Steps[3].Found, version()+"; CLI version: "+version(); found != want {
			t.Errorf("%q: %q, want %q", args, found, want)
		}
	}
}

// TestDoctorLeastPrivilege: a token that may use none of the node's own functions and pages passes.
func TestDoctorLeastPrivilege(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.toml")
	rules := map[string]string{"caller": `call = ["search"]`, "worker": "offer = true"}
	var text strings.Builder
	for token, rule := range rules {
		fmt.Fprintf(&text, "[[caller]]\nname = %q\ntoken = \"sha256:%x\"\n%s\n", token, sha256.Sum256([]byte(token)), rule)
	}
	if err := os.WriteFile(file, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	url, stop := serve(t, "--port", "0", "--access", file)
	defer stop()
	for token := range rules {
		_, all := examine(t, exitOK, "--url", url, "--token", token)
		for _, want := range []string{"may not call mpreg.status", "unknown: this caller may not read /metrics", "in sync", "ready for calls", "may not call mpreg.peers"} {
			if got := string(all[0].text()); !strings.Contains(got, want) {
				t.Errorf("%s: %q is missing in\n%s", token, want, got)
			}
		}
	}
	if steps, _ := examine(t, exitNotExecuted, "--url", url, "--token", "wrong"); steps[len(steps)-1] != "log in: FAILED" {
		t.Errorf("an unknown token: %q", steps)
	}
}

// TestDoctorAsksBelowPath: a mounted node has its probes below its URL, and a listening one at the root, whatever the URL.
func TestDoctorAsksBelowPath(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	mux := http.NewServeMux()
	host := httptest.NewServer(mux)
	t.Cleanup(host.Close)
	mounted := nodetest.Serve(t, mpreg.Config{}, mpreg.WithMount("ws://"+host.Listener.Addr().String()+"/rpc"))
	mux.Handle("/rpc", mounted.HTTP())
	mux.Handle("/rpc/", mounted.HTTP())
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	for _, url := range []string{mounted.URL(), startNode(t, nil) + "/any"} {
		if got := execute(t.Context(), "", "doctor", "--url", url); !strings.Contains(got.out, "ready for calls") {
			t.Errorf("%s: got %+v, want the text %q", url, got, "ready for calls")
		}
	}
}

func TestDoctorNotReady(t *testing.T) {
	t.Parallel()
	url, stop := serve(t, append([]string{"--port", "0", "--"}, testkit.ChildArgs("wait")...)...)
	defer stop()
	got := execute(t.Context(), "", "doctor", "--url", url)
	if want := regexp.MustCompile(`warn +ready +not ready: supervised workers have not registered`); got.status != exitOK || !want.MatchString(got.out) {
		t.Errorf("%+v", got)
	}
}

func TestExpiryAdvice(t *testing.T) {
	type chain = []*x509.Certificate
	old := &x509.Certificate{Subject: pkix.Name{CommonName: "old"}, NotAfter: time.Now().Add(health.CertificateWarning - time.Hour)}
	fresh := &x509.Certificate{NotAfter: time.Now().Add(health.CertificateWarning + time.Hour)}
	date := old.NotAfter.UTC().Format("2006-01-02 15:04:05 UTC")
	for _, test := range []struct {
		chains []chain
		own    *x509.Certificate
		want   string
	}{
		{[]chain{{fresh, fresh}}, fresh, ""},
		{[]chain{{fresh, old}, {fresh, fresh}}, nil, ""},
		{[]chain{{old}}, nil, "the node's certificate expires soon; renew it"},
		{[]chain{{fresh, fresh, old}}, nil, `the CA "old" expires ` + date + "; replace it"},
		{[]chain{{fresh, fresh}}, old, "this client's certificate expires " + date + "; renew it"},
	} {
		if got := expiryAdvice(test.chains, test.own); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}

func TestDoctorClock(t *testing.T) {
	now := time.Now()
	for ahead, want := range map[time.Duration]string{
		0:               "",
		time.Hour:       "ahead of this machine's",
		-48 * time.Hour: "behind this machine's",
	} {
		web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", now.Add(ahead).UTC().Format(http.TimeFormat))
		}))
		place, err := url.Parse(strings.Replace(web.URL, "http", "ws", 1))
		if err != nil {
			t.Fatal(err)
		}
		_, _, err = (&examination{url: place}).clock(t.Context())
		web.Close()
		if (err == nil) != (want == "") || err != nil && !strings.HasSuffix(err.Error(), want) {
			t.Errorf("a clock that is %v ahead: %v, want %q", ahead, err, want)
		}
	}
}

func TestSkew(t *testing.T) {
	at := time.UnixMilli
	for _, test := range []struct{ there, before, after, want int64 }{
		{5000, 5900, 5950, 0},
		{5000, 4900, 6100, 0},
		{9000, 5000, 5000, 4000},
		{5000, 9000, 9100, -3000}, // it may have shown almost 6000
	} {
		if got := skewOf(at(test.there), at(test.before), at(test.after)).Milliseconds(); got != test.want {
			t.Errorf("%+v: got %d, want %v", test, got, test.want)
		}
	}
}

func TestCheckupText(t *testing.T) {
	d := checkup{URL: "ws://a", Steps: []finding{{Step: "resolve", OK: true, Found: "10.0.0.1", Do: ""}, {Step: "reach", OK: false, Found: "re\x1bfused", Do: "start it"}}}
	want := "ws://a\n  ok      resolve  10.0.0.1\n  FAILED  reach    re\\x1bfused\n                   -> start it\n"
	if diff := cmp.Diff(want, string(d.text())); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestDoctorInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got := execute(ctx, "", "doctor", "--url", "ws://127.0.0.1:1"); got.status != exitFailed || got.out != "" {
		t.Errorf("got %+v, want status %v and out %q", got, exitFailed, "")
	}
}
