package access_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// entry returns an access file entry for a caller with a token.
func entry(name, token, rest string) string {
	return fmt.Sprintf("[[caller]]\nname = %q\ntoken = \"sha256:%x\"\n%s\n", name, sha256.Sum256([]byte(token)), rest)
}

func write(t *testing.T, name string, entries ...string) {
	t.Helper()
	testkit.Must(t, os.WriteFile(name, []byte(strings.Join(entries, "\n")), 0o600))
}

// gateway starts a node that enforces an access file, and a node behind it that trusts its
// token.
func gateway(t *testing.T, entries ...string) (url, file string, log *testkit.Journal) {
	t.Helper()
	file, log = filepath.Join(t.TempDir(), "access.toml"), &testkit.Journal{All: true}
	write(t, file, append([]string{"audit = [\"invoice.*\"]", entry("nodes", "cluster", "node = true")}, entries...)...)
	tokens := filepath.Join(t.TempDir(), "token")
	testkit.Must(t, os.WriteFile(tokens, []byte("cluster"), 0o600))
	behind := nodetest.NewServer(t, mpreg.Config{Name: "behind", TokenFile: tokens})
	for _, name := range []string{"invoice.pay", "rows"} {
		testkit.Must(t, behind.Register(name, func() string { return name }, "eu"))
		testkit.Must(t, behind.Register(name, func() string { return name }, "us"))
	}
	nodetest.Run(t, behind)
	policy, err := access.Open(file)
	testkit.Must(t, err)
	options := append(policy.Options(log.Logger()), mpreg.WithLogger(log.Logger()))
	s := nodetest.Serve(t, mpreg.Config{Name: "gateway", TokenFile: tokens, Peers: []string{behind.URL()}}, options...)
	nodetest.Acquainted(t, s, behind)
	return s.URL(), file, log
}

// TestGateway: a node guards the functions of the nodes behind it, and callers see what they may call.
func TestGateway(t *testing.T) {
	url, _, log := gateway(t,
		entry("billing", "b", "call = [\"invoice.*\", \"GET /secret\"]\nat = [\"eu\"]"),
		entry("slow", "s", "call = [\"echo\"]\nrate = 0.001"))
	billing := nodetest.Connect(t, url, mpreg.WithToken("b"))
	for _, row := range []struct {
		call  string
		locs  []string
		code  mpreg.Code // 0 if the call succeeds
		args  []any
		wants string
	}{
		{"invoice.pay", []string{"eu"}, 0, nil, "invoice.pay"},
		{"invoice.pay", []string{"us"}, mpreg.PermissionDenied, nil, "may call only at eu"},
		{"rows", []string{"eu"}, mpreg.PermissionDenied, nil, "may call only invoice.*"},
		{"mpreg.status", nil, mpreg.PermissionDenied, nil, "may call only invoice.*"},
		{"mpreg.describe", nil, 0, []any{"invoice.pay"}, "invoice.pay"},
		{"mpreg.describe", nil, mpreg.PermissionDenied, []any{"rows"}, "may call only invoice.*"},
	} {
		v, err := billing.With(mpreg.At(row.locs...)).Call(t.Context(), row.call, row.args...)
		text := v.String()
		if row.code != 0 {
			text = fmt.Sprint(err)
		}
		if (err == nil) != (row.code == 0) || row.code != 0 && !errors.Is(err, row.code) || !strings.Contains(text, row.wants) {
			t.Errorf("%s at %q: %v, %v; want %+v", row.call, row.locs, v, err, row)
		}
	}
	functions, err := mpreg.Call[[]mpreg.FunctionInfo](t.Context(), billing, "mpreg.functions")
	testkit.Must(t, err)
	if len(functions) != 2 || functions[0].Name != "invoice.pay" || functions[1].Name != "invoice.pay" {
		t.Errorf("billing sees %+v", functions)
	}

	slow := nodetest.Connect(t, url, mpreg.WithToken("s"))
	_, err = slow.Call(t.Context(), "echo", 1)
	testkit.Must(t, err)
	if _, err := slow.Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.ResourceExhausted) {
		t.Errorf("the second call of a slow caller: %v", err)
	}
	if _, err := nodetest.Connect(t, url, mpreg.WithToken("x")).Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.Unauthenticated) {
		t.Errorf("an unknown token: %v", err)
	}

	log.Await(t, "audit: call allowed caller=billing")
	log.Await(t, "audit: call refused caller=billing")
}

// TestPages checks that the access file also protects a node's HTTP handlers.
func TestPages(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.toml")
	write(t, file, entry("scraper", "s", "call = [\"GET /page\"]"), entry("other", "o", "call = [\"echo\"]"))
	policy, err := access.Open(file)
	testkit.Must(t, err)
	s := nodetest.Serve(t, mpreg.Config{}, policy.Options(new(testkit.Journal).Logger())...)
	s.Handle("/page", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	for _, row := range []struct {
		method, token string
		want          int
	}{
		{http.MethodGet, "s", 204}, {http.MethodHead, "s", 204}, {http.MethodPut, "s", 403}, {http.MethodGet, "o", 403}, {http.MethodGet, "", 401},
	} {
		request, err := http.NewRequestWithContext(t.Context(), row.method, "http"+strings.TrimPrefix(s.URL(), "ws")+"/page", http.NoBody)
		testkit.Must(t, err)
		if row.token != "" {
			request.Header.Set("Authorization", "Bearer "+row.token)
		}
		response, err := http.DefaultClient.Do(request)
		testkit.Must(t, err)
		_ = response.Body.Close()
		if response.StatusCode != row.want {
			t.Errorf("%+v: got %s, want StatusCode %v", row, response.Status, row.want)
		}
	}
}

// TestFileChanges checks that a reloaded file applies to open connections.
func TestFileChanges(t *testing.T) {
	testkit.Slow(t)
	url, file, _ := gateway(t, entry("a", "a", "call = [\"echo\"]"))
	a := nodetest.Connect(t, url, mpreg.WithToken("a"))
	_, err := a.Call(t.Context(), "echo", 1)
	testkit.Must(t, err)
	write(t, file, entry("nodes", "cluster", "node = true"), entry("a", "a", "call = [\"echos\"]"))
	testkit.Eventually(t, "the change", func() bool {
		_, err := a.Call(t.Context(), "echos", 1)
		return err == nil
	})
	if _, err := a.Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.PermissionDenied) {
		t.Errorf("what was allowed before: %v", err)
	}
}
