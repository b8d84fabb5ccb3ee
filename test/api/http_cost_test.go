package mpreg_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/poison"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestHTTPCallAllocations limits what a call allocates beyond a handler that only copies the body, so that
// the limits do not depend on the version of net/http.
func TestHTTPCallAllocations(t *testing.T) {
	if poison.Enabled {
		t.Skip("poison mode reuses no request")
	}
	plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Content-Type", "application/json")
		w.Write(body)
	}))
	defer plain.Close()
	base := allocationsPerPost(t, plain.Listener.Addr().String())

	rechecked := mpreg.WithAuthenticator(func(context.Context, mpreg.Credentials) (mpreg.Identity, error) {
		return mpreg.Identity{Name: "app", Recheck: time.Hour}, nil
	})
	for _, tt := range []struct {
		name    string
		options []mpreg.ServerOption
		limit   float64
	}{
		{"anonymous", nil, 26},
		{"authenticated", []mpreg.ServerOption{rechecked}, 38},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := nodetest.Serve(t, mpreg.Config{}, tt.options...)
			s.MustRegister("add", func(a, b int) int { return a + b })
			s.Handle("/debug/", http.NotFoundHandler())
			if extra := allocationsPerPost(t, strings.TrimPrefix(s.URL(), "ws://")) - base; extra > tt.limit {
				t.Errorf("%v allocations more than a plain handler, want at most %v", extra, tt.limit)
			}
		})
	}
}

// allocationsPerPost returns the allocations of the process for a call to the server at address.
func allocationsPerPost(t *testing.T, address string) float64 {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	testkit.Must(t, err)
	defer conn.Close()
	request := []byte("POST /call/add HTTP/1.1\r\nHost: " + address + "\r\nAuthorization: Bearer token\r\n" +
		"Content-Type: application/json\r\nContent-Length: 5\r\n\r\n[1,2]")
	reader := bufio.NewReader(conn)
	return allocs.PerRun(t, 500, func() {
		_, err := conn.Write(request)
		testkit.Must(t, err)
		response, err := http.ReadResponse(reader, nil)
		testkit.Must(t, err)
		testkit.Must(t, response.Body.Close()) // reads the rest
		if response.StatusCode != http.StatusOK {
			t.Fatal(response.Status)
		}
	})
}
