package access_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// shop starts a node that enforces an access file with these entries. It has the functions order.list,
// account.transfer and account.upload.
func shop(t *testing.T, entries ...string) (*mpreg.Server, *testkit.Journal) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "access.toml")
	write(t, file, append([]string{`audit = ["order.*"]`}, entries...)...)
	policy, err := access.Open(file)
	testkit.Must(t, err)
	log := &testkit.Journal{All: true}
	s := nodetest.Serve(t, mpreg.Config{}, policy.Options(log.Logger())...)
	s.MustRegister("order.list", func() string { return "orders" })
	s.MustRegister("account.transfer", func(string) { t.Error("account.transfer ran") })
	s.MustRegister("account.upload", func(io.Reader) { t.Error("account.upload ran") })
	return s, log
}

func requestWithToken(ctx context.Context, token string) *http.Request {
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/app", http.NoBody)
	r.Header.Set("Authorization", "Bearer "+token)
	return r
}

// TestClientFor checks that no kind of call gets past the access file.
func TestClientFor(t *testing.T) {
	s, log := shop(t, entry("clerk", "c", `call = ["order.*", "mpreg.providers"]`))
	ctx := t.Context()
	client, err := s.ClientFor(requestWithToken(ctx, "c"))
	testkit.Must(t, err)
	_, err = client.Call(ctx, "order.list")
	testkit.Must(t, err)

	errs := map[string]error{}
	graph := mpreg.NewRequest()
	graph.Add("account.transfer", graph.Add("order.list"))
	_, errs["Do"] = client.Do(ctx, graph)
	_, errs["Explain"] = client.Explain(ctx, graph)
	_, errs["Call"] = client.Call(ctx, "account.transfer", "all")
	_, errs["With"] = client.With(mpreg.WaitForRoute(), mpreg.Idempotent()).Call(ctx, "account.transfer", "all")
	_, errs["Input"] = client.Call(ctx, "account.upload", mpreg.Input(strings.NewReader("all")))
	_, errs["describe"] = client.Call(ctx, "mpreg.describe", "account.transfer")
	_, errs["peers"] = client.Call(ctx, "mpreg.peers")
	errs["Stream"] = errors.New("no item")
	for _, err := range client.Stream(ctx, "account.transfer", "all") {
		errs["Stream"] = err
	}
	errs["CallAll"] = errors.New("no reply")
	for _, err := range client.CallAll(ctx, "account.transfer", "all") {
		errs["CallAll"] = err
	}
	for kind, err := range errs {
		if !errors.Is(err, mpreg.PermissionDenied) {
			t.Errorf("%s: got %v, want permission_denied", kind, err)
		}
	}

	functions, err := mpreg.Call[[]mpreg.FunctionInfo](ctx, client, "mpreg.functions")
	testkit.Must(t, err)
	if len(functions) != 1 || functions[0].Name != "order.list" {
		t.Errorf("the clerk sees %+v", functions)
	}
	log.Await(t, "audit: call allowed caller=clerk")
	log.Await(t, "audit: call refused caller=clerk")
}

// TestClientForRate checks that the route and each call count once, and ClientFor does not.
func TestClientForRate(t *testing.T) {
	s, _ := shop(t, entry("clerk", "c", "call = [\"order.*\", \"POST /app\"]\nrate = 0.001\nburst = 3"))
	s.Handle("POST /app", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for i, exhausted := range []bool{false, false, true} {
			client, err := s.ClientFor(r)
			testkit.Must(t, err)
			if _, err := client.Call(r.Context(), "order.list"); errors.Is(err, mpreg.ResourceExhausted) != exhausted {
				t.Errorf("call %d: got %v", i, err)
			}
		}
		w.WriteHeader(http.StatusNoContent)
	}))
	w := httptest.NewRecorder()
	s.HTTP().ServeHTTP(w, requestWithToken(t.Context(), "c"))
	if w.Code != http.StatusNoContent {
		t.Errorf("got status %d: %s", w.Code, w.Body)
	}
}
