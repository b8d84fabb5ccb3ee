package mpreg_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestSecFetchSite(t *testing.T) {
	open, _ := serveMounted(t, mpreg.Config{})
	secured, _ := serveMounted(t, mpreg.Config{}, mpreg.WithAuthenticator(namedByToken))
	for name, test := range map[string]struct {
		server             *mpreg.Server
		host, origin, site string
		allowed            bool
	}{
		"own form":                   {secured, "shop.example", "null", "same-origin", true},
		"own form on an open node":   {open, "localhost", "null", "same-origin", true},
		"host rewritten by a proxy":  {secured, "upstream", "https://shop.example", "same-origin", true},
		"proxy for development":      {open, "127.0.0.1:6747", "http://localhost:5173", "same-origin", true},
		"another site":               {secured, "shop.example", "null", "cross-site", false},
		"another subdomain":          {secured, "shop.example", "null", "same-site", false},
		"no header":                  {secured, "shop.example", "null", "", false},
		"rebinding":                  {secured, "other.example", "http://other.example", "same-origin", false},
		"rebinding through a proxy":  {open, "127.0.0.1", "http://other.example", "same-origin", false},
		"rebinding without referrer": {open, "other.example", "null", "same-origin", false},
	} {
		r := httptest.NewRequest(http.MethodGet, "http://"+test.host+"/", nil)
		r.Header.Set("Authorization", "Bearer ann")
		r.Header.Set("Origin", test.origin)
		r.Header.Set("Sec-Fetch-Site", test.site)
		if _, err := test.server.ClientFor(r); !test.allowed {
			testkit.WantError(t, name, err, mpreg.PermissionDenied, mpreg.ExecutedNo)
		} else if err != nil {
			t.Errorf("%s: got %v, want a client", name, err)
		}

		// A handshake has no separate check of its host.
		r.Header.Set("Connection", "Upgrade")
		r.Header.Set("Upgrade", "websocket")
		w := httptest.NewRecorder()
		test.server.ServeHTTP(w, r)
		if forbidden := w.Code == http.StatusForbidden; forbidden == test.allowed {
			t.Errorf("%s: a handshake got status %d, want 403: %t", name, w.Code, !test.allowed)
		}
	}
}
