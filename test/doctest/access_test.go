package doctest_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestAddAccessFile follows the authorization guide, starting from the tutorial's secured cluster.
func TestAddAccessFile(t *testing.T) {
	install(t)
	tutorial, guide := read(t, "docs/getting-started/security.md"), read(t, "docs/guides/authorization.md")
	before, after := tutorial.section(t, "Start the nodes"), guide.section(t, "Restart the nodes")
	before.text += "\x00" + after.text // both must get the same ports
	before.text, after.text, _ = strings.Cut(onFreePorts(t, before, "wss").text, "\x00")
	home := t.TempDir()
	t.Setenv("HOME", home)
	run(t, "sh", "-ec", tutorial.section(t, "Create a certificate and a token").block(t, "sh"))
	t.Chdir(filepath.Join(home, "mpreg-secure"))
	const formed = "mpreg call echo 1 --node b && mpreg call echo 1 --node c"
	stops := terminals(t, before.block(t, "sh"), os.Interrupt)
	awaitCommand(t, formed)

	run(t, "sh", "-ec", guide.section(t, "Adding an access file to a secured cluster").blocks("sh")[0])
	for i, line := range strings.Split(strings.TrimSpace(after.block(t, "sh")), "\n") {
		stops[i]()
		terminal(t, line, os.Interrupt)
		awaitCommand(t, formed)
	}
	session(t, after)
}

// TestSampleAccessFile runs mpreg access check on the authorization guide's sample file.
func TestSampleAccessFile(t *testing.T) {
	install(t)
	guide := read(t, "docs/guides/authorization.md")
	t.Chdir(t.TempDir())
	testkit.Must(t, os.WriteFile("access.toml", []byte(guide.blocks("toml")[0]), 0o600))
	session(t, guide.section(t, "Testing a policy"))
}

// TestNestedCallsAndAccessFile checks the authorization guide's rule for the nested calls of Go functions.
func TestNestedCallsAndAccessFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "access.toml")
	text := fmt.Appendf(nil, "[[caller]]\nname = 'app'\ntoken = 'sha256:%x'\ncall = ['outer']\nrate = 0.001\nburst = 2", sha256.Sum256([]byte("app")))
	testkit.Must(t, os.WriteFile(name, text, 0o600))
	file, err := access.Open(name)
	testkit.Must(t, err)
	authorizer := mpreg.WithAuthorizer(func(ctx context.Context, call *mpreg.Invocation) error {
		if call.Function == "echos" && mpreg.InfoFromContext(ctx).Identity.Name == "app" {
			return errors.New("denied by the authorizer")
		}
		return nil
	})
	server := nodetest.Serve(t, mpreg.Config{}, append(file.Options(testkit.Quiet), authorizer)...)
	testkit.Must(t, server.Register("outer", func(ctx context.Context, inner string) (mpreg.Value, error) {
		return mpreg.FromContext(ctx).Call(ctx, inner, 1)
	}))
	client := nodetest.Connect(t, server.URL(), mpreg.WithToken("app"))
	if _, err := client.Call(t.Context(), "outer", "echo"); err != nil {
		t.Errorf("nested call that the access file does not list: %v", err)
	}
	if _, err := client.Call(t.Context(), "outer", "echos"); !errors.Is(err, mpreg.PermissionDenied) {
		t.Errorf("nested call that the authorizer denies: %v", err)
	}
}

// TestHTTPHints makes common mistakes with the HTTP API, then follows each response's advice.
func TestHTTPHints(t *testing.T) {
	server := nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "me"}, "secret")))
	testkit.Must(t, server.Register("length", func(_ context.Context, list []int) int { return len(list) }))
	testkit.Must(t, server.Register("negate", func(n int) int { return -n }))
	server.Handle("/custom", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, test := range []struct {
		path, authorization, body string
		status                    int
		want                      string
	}{
		{"/", "", "", 426, "this is an mpreg node: call functions with POST /call/NAME"},
		{"/negate", "", "1", 426, "no such endpoint: /negate; call functions with POST /call/NAME"},
		{"/call/negate", "secret", "1", 401, "Authorization: Bearer TOKEN"},
		{"/call/negate", "Bearer secret", "1", 200, "-1"},
		{"/custom", "secret", "", 401, "Authorization: Bearer TOKEN"},
		{"/custom", "Bearer secret", "", 200, ""},
		{"/health", "", "", 426, "/healthz"},
		{"/healthz", "", "", 200, "ok"},
		{"/call/length", "Bearer secret", "[1, 2]", 400, "as in [[1, 2]]"},
		{"/call/length", "Bearer secret", "[[1, 2]]", 200, "2"},
		{"/call/negate", "Bearer secret", "[1, 2]", 400, `signature is (int) int"`}, // wrapping would not help
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, test.path, strings.NewReader(test.body))
		r.Header.Set("Authorization", test.authorization)
		w := httptest.NewRecorder()
		server.HTTP().ServeHTTP(w, r)
		if w.Code != test.status || !strings.Contains(w.Body.String(), test.want) {
			t.Errorf("%+v: got %d %s, want %v and the text %v", test, w.Code, w.Body, test.status, test.want)
		}
	}
}
