package mpreg_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func TestIdentityMustBeUTF8(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthenticator(mpreg.AnyOf(
		mpreg.TokenHolder(mpreg.Identity{Name: "zoë", Claims: map[string]string{"città": "Köln"}}, "valid"),
		mpreg.TokenHolder(mpreg.Identity{Name: "zo\xeb"}, "name"),
		mpreg.TokenHolder(mpreg.Identity{Name: "a", Claims: map[string]string{"\xff": "x"}}, "key"),
		mpreg.TokenHolder(mpreg.Identity{Name: "b", Claims: map[string]string{"x": "\xff"}}, "value"),
	)))
	for token, status := range map[string]int{"valid": 200, "name": 401, "key": 401, "value": 401} {
		r, w := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/call/echos", http.NoBody), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+token)
		if s.HTTP().ServeHTTP(w, r); w.Code != status {
			t.Errorf("%s: got status %d, want %d", token, w.Code, status)
		}
	}
}
