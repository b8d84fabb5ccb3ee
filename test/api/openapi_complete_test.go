package mpreg_test

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/time/rate"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// operationIDs returns the status of GET /openapi.json, and the IDs of its operations by method and path.
func operationIDs(t *testing.T, s *mpreg.Server) (status int, ids map[string]string) {
	t.Helper()
	response := get(t, s.HTTP(), "/openapi.json")
	defer response.Body.Close()
	var document struct {
		Paths map[string]map[string]struct{ OperationID string }
	}
	testkit.Must(t, json.NewDecoder(response.Body).Decode(&document))
	ids = make(map[string]string)
	for path, item := range document.Paths {
		for method, operation := range item {
			ids[method+" "+path] = operation.OperationID
		}
	}
	return response.StatusCode, ids
}

func TestOpenAPIUnderRateLimit(t *testing.T) {
	for _, row := range []struct {
		perSecond          rate.Limit
		status, operations int
	}{{2, http.StatusOK, 1 + 40}, {0.01, http.StatusTooManyRequests, 0}} {
		synctest.Test(t, func(t *testing.T) {
			limiter := rate.NewLimiter(row.perSecond, 5)
			limited := mpreg.WithEntryAuthorizer(func(_ context.Context, call *mpreg.Invocation) error {
				if !limiter.Allow() {
					return mpreg.Errorf(mpreg.ResourceExhausted, "rate limit exceeded")
				}
				if len(call.Args) > 0 && strings.Contains(call.Args[0].String(), "hidden") {
					return mpreg.Errorf(mpreg.PermissionDenied, "hidden")
				}
				return nil
			})
			s := mpregtest.NewCluster(t, 1, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
				return []mpreg.ServerOption{limited}
			})).Node(0).Server()
			testkit.Must(t, s.Register("hidden", func() {}))
			for i := range 40 {
				testkit.Must(t, s.Register(fmt.Sprint("f", i), func() {}))
			}
			if status, ids := operationIDs(t, s); status != row.status || len(ids) != row.operations {
				t.Errorf("at %v calls per second: status %d with %d operations", row.perSecond, status, len(ids))
			}
		})
	}
}

// TestOpenAPIWithSilentNode checks that the document is an error if only a silent node could describe part of it.
func TestOpenAPIWithSilentNode(t *testing.T) {
	for _, row := range []struct {
		name, function string
		fn             any
		locs           []string
		want           int
	}{
		{"a replica", "f", func(int) {}, nil, http.StatusOK},
		{"another function", "g", func(int) {}, nil, http.StatusGatewayTimeout},
		{"another signature", "f", func(string) {}, nil, http.StatusGatewayTimeout},
		{"another loc", "f", func(int) {}, []string{"gpu"}, http.StatusGatewayTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			silent := mpreg.WithAuthorizer(func(ctx context.Context, _ *mpreg.Invocation) error {
				<-ctx.Done()
				return ctx.Err()
			})
			c := mpregtest.NewCluster(t, 2, mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
				return []mpreg.ServerOption{silent}[:i]
			}), mpregtest.Setup(func(i int, s *mpreg.Server) error {
				if i == 0 {
					return s.Register("f", func(int) {})
				}
				return s.Register(row.function, row.fn, row.locs...)
			}))
			if status, _ := operationIDs(t, c.Node(0).Server()); status != row.want {
				t.Errorf("%s: status %d, want %d", row.name, status, row.want)
			}
			c.Node(1).Kill()
			c.WaitConverged()
			if status, ids := operationIDs(t, c.Node(0).Server()); status != http.StatusOK || len(ids) != 2 {
				t.Errorf("%s, after the node has died: status %d with %v", row.name, status, ids)
			}
		})
	}
}

// TestOpenAPIWithDenyingAndSilentNode checks that one provider's denial does not hide the silence of another.
func TestOpenAPIWithDenyingAndSilentNode(t *testing.T) {
	for _, silent := range []int{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			c := mpregtest.NewCluster(t, 3, mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
				return []mpreg.ServerOption{mpreg.WithAuthorizer(func(ctx context.Context, _ *mpreg.Invocation) error {
					switch i {
					case 0:
						return nil
					case silent:
						<-ctx.Done()
						return ctx.Err()
					}
					return mpreg.Errorf(mpreg.PermissionDenied, "hidden")
				})}
			}), mpregtest.Setup(func(i int, s *mpreg.Server) error {
				if i == 0 {
					return nil
				}
				return s.Register("f", func() {})
			}))
			if status, _ := operationIDs(t, c.Node(0).Server()); status != http.StatusGatewayTimeout {
				t.Errorf("node %d is silent: status %d", silent, status)
			}
		})
	}
}

func TestOpenAPIOperationIDs(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	for _, name := range []string{"orders.list", "run", "get_user", "getUser", "store.upload", "2nd try"} {
		testkit.Must(t, s.Register(name, func() {}))
	}
	testkit.Must(t, s.Register("store", func(io.Reader) {}))
	_, ids := operationIDs(t, s)
	suffix := func(text string) string { return fmt.Sprintf("_%08x", crc32.ChecksumIEEE([]byte(text))) }
	if diff := cmp.Diff(map[string]string{
		"post /run":               "run",
		"post /call/orders.list":  "orders.list",
		"post /call/store":        "store",
		"post /call/2nd%20try":    "call_2nd_try",
		"post /call/run":          "run" + suffix("POST run"),
		"post /call/get_user":     "get_user" + suffix("POST get_user"),
		"post /call/getUser":      "getUser" + suffix("POST getUser"),
		"post /call/store.upload": "store.upload" + suffix("POST store.upload"),
		"put /call/store":         "store.upload" + suffix("PUT store.upload"),
	}, ids); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestOpenAPIPreflight checks that a web page can fetch the document with a token, and see that it needs one.
func TestOpenAPIPreflight(t *testing.T) {
	const origin = "https://docs.example"
	s := nodetest.Serve(t, mpreg.Config{AllowedOrigins: []string{origin}},
		mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "staff"}, "secret")))
	for method, want := range map[string]int{http.MethodOptions: http.StatusNoContent, http.MethodGet: http.StatusUnauthorized} {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), method, "/openapi.json", http.NoBody)
		r.Header.Set("Origin", origin)
		if s.HTTP().ServeHTTP(w, r); w.Code != want || w.Header().Get("Access-Control-Allow-Origin") != origin {
			t.Errorf("%s: status %d with %v", method, w.Code, w.Header())
		}
	}
}
