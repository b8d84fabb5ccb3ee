package page_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/page"
)

func TestPageNamesMistakeOfProxy(t *testing.T) {
	b := openBrowser(t)
	s := nodetest.NewServer(t, mpreg.Config{})
	page.Add(s)
	nodetest.Run(t, s)
	node, err := url.Parse(strings.Replace(s.URL(), "ws", "http", 1))
	testkit.Must(t, err)
	for _, row := range []struct {
		edit func(*http.Request)
		says string
	}{
		{func(r *http.Request) { r.Header.Del("Upgrade") }, "it must forward the headers Upgrade and Connection"},
		{func(r *http.Request) { r.Host = node.Host }, "unless MPREG_ALLOWED_ORIGINS lists http://127.0.0.1:"},
		{func(r *http.Request) {
			if r.Method == http.MethodPost || r.Header.Get("Upgrade") != "" {
				panic(http.ErrAbortHandler)
			}
		}, "The node is not responding."},
	} {
		forward := httputil.NewSingleHostReverseProxy(node)
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			row.edit(r)
			forward.ServeHTTP(w, r)
		}))
		t.Cleanup(proxy.Close)
		b.open(proxy.URL)
		b.sees("#notice", row.says)
	}
}
