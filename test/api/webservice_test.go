package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func TestHTTPStatusOfErrors(t *testing.T) {
	if got := mpreg.HTTPStatus(nil); got != http.StatusOK {
		t.Errorf("HTTPStatus(nil) = %d, want 200", got)
	}
	for err, want := range map[error]int{
		mpreg.InvalidArgument:                        400,
		mpreg.Unauthenticated:                        401,
		mpreg.PermissionDenied:                       403,
		mpreg.Errorf(mpreg.NotFound, "no such show"): 404,
		&http.MaxBytesError{}:                        413,
		mpreg.Errorf(2001, "sold out"):               422,
		mpreg.ResourceExhausted:                      429,
		errors.New("broken"):                         500,
		mpreg.Unavailable:                            503,
		context.Canceled:                             503,
		&mpreg.Error{Code: mpreg.NotFound, Executed: mpreg.ExecutedNo}: 503,
		context.DeadlineExceeded: 504,
	} {
		if got := mpreg.HTTPStatus(fmt.Errorf("wrapped: %w", err)); got != want {
			t.Errorf("HTTPStatus(%v) = %d, want %d", err, got, want)
		}
	}
}

func TestClientForAcceptsOrNamesTheFix(t *testing.T) {
	open := nodetest.Serve(t, mpreg.Config{})
	protected := nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthenticator(func(context.Context, mpreg.Credentials) (mpreg.Identity, error) {
		return mpreg.Identity{Name: "ada"}, nil
	}))
	from := func(origin string) http.Header { return http.Header{"Origin": {origin}, "Authorization": {"Bearer 1"}} }
	for _, row := range []struct {
		name   string
		server *mpreg.Server
		url    string
		header http.Header
		want   string // in the error
	}{
		{"the host of httptest", open, "/book", nil, "http://localhost/"},
		{"localhost", open, "http://localhost/book", nil, ""},
		{"a cookie", protected, "/book", http.Header{"Cookie": {"session=1"}}, "session cookie"},
		{"the same origin behind a TLS proxy", protected, "http://shop.test/book", from("https://shop.test"), ""},
		{"the same origin without TLS", protected, "http://shop.test/book", from("http://shop.test"), "Config.AllowedOrigins"},
		{"another site", protected, "https://shop.test/book", from("https://other.test"), "origin not allowed"},
		{"another port", protected, "https://shop.test/book", from("https://shop.test:8443"), "origin not allowed"},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, row.url, nil)
		r.Header = row.header
		_, err := row.server.ClientFor(r)
		if (err == nil) != (row.want == "") || !strings.Contains(fmt.Sprint(err), row.want) {
			t.Errorf("%s: got the error %v, want %q", row.name, err, row.want)
		}
	}
}
