package mpreg_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestActivityAfterInvalidNames: a name that cannot be encoded must not make the whole report fail.
func TestActivityAfterInvalidNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mpregtest.NewCluster(t, 1).Node(0).Server()
		s.MustRegister("f", func() {})
		response := httptest.NewRecorder()
		s.HTTP().ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost/call/%ff", nil))
		if response.Code != http.StatusBadRequest {
			t.Errorf("got status %d: %s", response.Code, response.Body)
		}
		for _, call := range [][2]string{{"f\x00a", "b"}, {"f", "a\x1b"}} {
			if _, err := s.Client().With(mpreg.At(call[1])).Call(t.Context(), call[0]); err == nil {
				t.Errorf("%q succeeded", call)
			}
		}
		checkActivity(t, s, "[] errors=2 unroutable=1 rejected=1", "f[] errors=1 unroutable=1")
	})
}

// TestHedgedCallPastItsDeadline: the timeout counts once, from the deadline on, however the function ends.
func TestHedgedCallPastItsDeadline(t *testing.T) {
	for _, result := range []error{nil, context.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			node := mpregtest.NewCluster(t, 1).Node(0)
			s, release := node.Server(), make(chan struct{})
			s.MustRegister("f", mpreg.Func(func() error { <-release; return result }, mpreg.Idempotent()))
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if _, err := node.Client().With(mpreg.Hedge(time.Millisecond)).Call(ctx, "f"); err == nil {
				t.Error("the call succeeded")
			}
			check := func(running int) {
				t.Helper()
				synctest.Wait()
				if list := s.Activity(); len(list) != 1 || list[0].Running != running || list[0].Errors != 1 || list[0].TimedOut != 1 {
					t.Errorf("result %v: got %+v, want %d running and one timeout", result, list, running)
				}
			}
			check(1)
			close(release)
			check(0)
		})
	}
}

func TestOversizedHTTPResultIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 4096
		s := mpregtest.NewCluster(t, 1, mpregtest.Config(func(_ int, c *mpreg.Config) { c.MaxMessageBytes = limit })).Node(0).Server()
		s.MustRegister("f", func() string { return strings.Repeat("x", 2*limit) })
		for path, body := range map[string]string{"/call/f": "[]", "/run": `{"cmds":[{"name":"a","fun":"f"}]}`} {
			request, response := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost"+path, strings.NewReader(body)), httptest.NewRecorder()
			request.Header.Set("Content-Type", "application/json")
			if s.HTTP().ServeHTTP(response, request); response.Code != http.StatusRequestEntityTooLarge {
				t.Errorf("%s: got status %d: %.200s", path, response.Code, response.Body)
			}
		}
		checkActivity(t, s, "f[] ran=2 errors=2")
	})
}
