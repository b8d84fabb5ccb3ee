package page_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/diagnosis"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
	"github.com/mpreg/mpreg/page"
)

const deadNode = `{"nodes":[{"member":{"id":"1","name":"a","state":"dead"}}]}`

func zipped(t *testing.T, text string) io.Reader {
	t.Helper()
	var out bytes.Buffer
	w, err := gzip.NewWriterLevel(&out, gzip.BestSpeed)
	testkit.Must(t, err)
	_, err = io.WriteString(w, text)
	testkit.Must(t, err)
	testkit.Must(t, w.Close())
	return &out
}

func postSample(t *testing.T, s *mpreg.Server, token string, body io.Reader) *httptest.ResponseRecorder {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://127.0.0.1/page/problems", body)
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	response := httptest.NewRecorder()
	s.HTTP().ServeHTTP(response, r)
	return response
}

func TestProblemsEndpointOfOpenNodeRejectsOtherMachines(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{})
	page.Add(s)
	nodetest.Run(t, s)
	for addr, want := range map[string]int{"127.0.0.1:1": http.StatusOK, "10.0.0.2:1": http.StatusForbidden} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://127.0.0.1/page/problems", zipped(t, deadNode))
		r.RemoteAddr = addr
		response := httptest.NewRecorder()
		if s.HTTP().ServeHTTP(response, r); response.Code != want {
			t.Errorf("from %s: got status %d, want %d", addr, response.Code, want)
		}
	}
}

func TestProblemsEndpoint(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{},
		mpreg.WithAuthenticator(mpreg.AnyOf(mpreg.TokenHolder(mpreg.Identity{Name: "staff"}, "secret"), mpreg.TokenHolder(mpreg.Identity{Name: "guest"}, "guest"))),
		mpreg.WithEntryAuthorizer(func(ctx context.Context, _ *mpreg.Invocation) error {
			if mpreg.InfoFromContext(ctx).Identity.Name == "guest" {
				return mpreg.PermissionDenied
			}
			return nil
		}))
	page.Add(s)
	nodetest.Run(t, s)
	many := func(n int, element string) string { return "[" + strings.Repeat(element+",", n) + element + "]" }
	for name, test := range map[string]struct {
		token, sample string
		status        int
		want          string
	}{
		"a problem":        {"secret", deadNode, http.StatusOK, `"title":"Node a is dead"`},
		"no recent calls":  {"secret", `{"nodes":[{"member":{"state":"alive"},"activity":[{"name":"f","shards":[{}]}]}]}`, http.StatusOK, "{}"},
		"no token":         {"", deadNode, http.StatusUnauthorized, ""},
		"a wrong token":    {"guess", deadNode, http.StatusUnauthorized, ""},
		"invalid JSON":     {"secret", `{"nodes":[7]}`, http.StatusBadRequest, "invalid sample"},
		"a long name":      {"secret", strings.Replace(deadNode, `"a"`, `"`+strings.Repeat("a", 5000)+`"`, 1), http.StatusOK, "Node " + strings.Repeat("a", 1024) + " is"},
		"many bytes":       {"secret", deadNode + strings.Repeat(" ", 16<<20), http.StatusRequestEntityTooLarge, "use mpreg top"},
		"many nodes":       {"secret", `{"nodes":` + many(2000, "{}") + `}`, http.StatusRequestEntityTooLarge, ""},
		"many values":      {"secret", `{"nodes":[{"activity":` + many(500_000, "0") + `}]}`, http.StatusRequestEntityTooLarge, ""},
		"many histograms":  {"secret", `{"nodes":[{"activity":` + many(20_000, `{"took":`+many(33, "0")+`}`) + `}]}`, http.StatusOK, "{}"},
		"a long histogram": {"secret", `{"nodes":[{"activity":[{"took":` + many(500_000, "0") + `}]}]}`, http.StatusRequestEntityTooLarge, ""},
		"no permission":    {"guest", deadNode, http.StatusForbidden, ""},
	} {
		got := postSample(t, s, test.token, zipped(t, test.sample))
		if got.Code != test.status || !strings.Contains(got.Body.String(), test.want) {
			t.Errorf("%s: got %d %.200s, want %d %.200s", name, got.Code, got.Body, test.status, test.want)
		}
	}
	if got := postSample(t, s, "secret", strings.NewReader(deadNode)); got.Code != http.StatusBadRequest {
		t.Errorf("without compression: got %d %s", got.Code, got.Body)
	}
}

// TestProblemsEndpointAddsNoFacts checks that a caller learns nothing about the cluster from the endpoint.
func TestProblemsEndpointAddsNoFacts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			page.Add(s)
			return nil
		}))
		c.Node(1).Kill()
		c.WaitConverged()
		if got := postSample(t, c.Node(0).Server(), "", zipped(t, `{"nodes":[]}`)).Body.String(); got != "{}\n" {
			t.Errorf("the problems of an empty sample are %s", got)
		}
	})
}

func TestProblemsEndpointLimitsViewers(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{})
	page.Add(s)
	nodetest.Run(t, s)
	var viewers sync.WaitGroup
	var uploads []*io.PipeWriter
	for range 4 {
		body, upload := io.Pipe()
		viewers.Go(func() { postSample(t, s, "", body) })
		_, err := upload.Write([]byte{0}) // returns once the node reads
		testkit.Must(t, err)
		uploads = append(uploads, upload)
	}
	if got := postSample(t, s, "", zipped(t, deadNode)); got.Code != http.StatusTooManyRequests {
		t.Errorf("during four uploads: got %d %s", got.Code, got.Body)
	}
	for _, upload := range uploads {
		testkit.Must(t, upload.Close())
	}
	viewers.Wait()
	if got := postSample(t, s, "", zipped(t, deadNode)); got.Code != http.StatusOK {
		t.Errorf("after them: got %d %s", got.Code, got.Body)
	}
}

func FuzzProblemsEndpoint(f *testing.F) {
	const activity = `[{"name":"f","locs":["a"],"took":[1,0,5],"failed":2,"errors":3,"rejected":1,"running":1,"oldest_ms":9e3,
		"recent":{"seconds":2,"took":[1,0,5],"failed":2,"errors":3,"faults":1,"rejected":1},
		"shards":[{"name":"f","locs":["b"],"lost":"died","errors":1,"unroutable":1,"recent":{"seconds":2,"errors":1,"faults":1,"unroutable":1}}]}]`
	f.Add(deadNode)
	f.Add(`{"nodes":[{"member":{"name":"a","state":"alive","recent_crashes":3,"certificates":{"ca":"2020-01-01T00:00:00Z"},
		"functions":[{"name":"f","signature":"()"},{"name":"f","signature":"(int)"}]},"status":{"cpus":1,"workers":[{"recent_crashes":4}]},
		"seconds":2,"activity":` + activity + `,"errors":[{"code":1006,"error":{"function":"f","node":"a"}},{}]}]}`)
	s := nodetest.NewServer(f, mpreg.Config{})
	page.Add(s)
	nodetest.Run(f, s)
	f.Fuzz(func(t *testing.T, sample string) {
		got := postSample(t, s, "", zipped(t, sample))
		if got.Code == http.StatusOK {
			testkit.Must(t, json.Unmarshal(got.Body.Bytes(), new(struct{ Problems []diagnosis.Problem })))
		} else if got.Code != http.StatusBadRequest && got.Code != http.StatusRequestEntityTooLarge {
			t.Errorf("got %d %s", got.Code, got.Body)
		}
	})
}

// TestProblemsOfMountedNode serves the UI below a path of an application's server.
func TestProblemsOfMountedNode(t *testing.T) {
	b := openFastBrowser(t)
	mux := http.NewServeMux()
	web := httptest.NewServer(mux)
	t.Cleanup(web.Close)
	s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithMount("ws"+strings.TrimPrefix(web.URL, "http")+"/node/"))
	page.Add(s)
	mux.Handle("/node/", http.StripPrefix("/node", s.HTTP()))
	nodetest.Run(t, s)
	if _, err := nodetest.Connect(t, s.URL()).Call(t.Context(), "missing"); err == nil {
		t.Fatal("an unknown function was called")
	}
	b.open(web.URL + "/node/")
	b.sees("#problems", "Calls to unknown functions")
}
