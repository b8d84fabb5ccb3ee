package mpreg_test

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestOrigins: a page of a foreign origin can't use the access of its visitor.
func TestOrigins(t *testing.T) {
	for name, row := range map[string]struct {
		allowed []string
		origin  string // HOST is the node's own address
		want    int
	}{
		"a program":              {nil, "", http.StatusSwitchingProtocols},
		"the node's own":         {nil, "http://HOST", http.StatusSwitchingProtocols},
		"behind a TLS proxy":     {nil, "https://HOST", http.StatusSwitchingProtocols},
		"with a path":            {nil, "http://HOST/", http.StatusSwitchingProtocols}, // as golang.org/x/net/websocket sends it
		"another":                {nil, "https://evil.example", http.StatusForbidden},
		"another port":           {nil, "http://127.0.0.1:1", http.StatusForbidden},
		"a file":                 {nil, "null", http.StatusForbidden},
		"no origin at all":       {nil, "::::", http.StatusForbidden},
		"looks like it":          {nil, "http://HOST.evil.example", http.StatusForbidden},
		"in the user":            {nil, "http://HOST@evil.example", http.StatusForbidden},
		"allowed":                {[]string{"https://a.example", "https://b.example"}, "https://b.example", http.StatusSwitchingProtocols},
		"its own besides":        {[]string{"https://b.example"}, "http://HOST", http.StatusSwitchingProtocols},
		"allowed by http":        {[]string{"https://b.example"}, "http://b.example", http.StatusForbidden},
		"allowed on a port":      {[]string{"https://b.example"}, "https://b.example:444", http.StatusForbidden},
		"within an allowed name": {[]string{"https://b.example"}, "https://x.b.example", http.StatusForbidden},
		"any":                    {[]string{"*"}, "https://evil.example", http.StatusSwitchingProtocols},

		"with its default port":       {[]string{"https://b.example:443"}, "https://b.example", http.StatusSwitchingProtocols},
		"with another's default port": {[]string{"https://b.example:80"}, "https://b.example", http.StatusForbidden},
		"with a zero before its port": {[]string{"http://b.example:080"}, "http://b.example", http.StatusSwitchingProtocols},
		"an international name":       {[]string{"https://München.example"}, "https://xn--mnchen-3ya.example", http.StatusSwitchingProtocols},
		"a long address":              {[]string{"http://[0:0::1]:81"}, "http://[::1]:81", http.StatusSwitchingProtocols},
		"an application":              {[]string{"capacitor://localhost"}, "capacitor://localhost", http.StatusSwitchingProtocols},
		"below a domain":              {[]string{"https://*.b.example"}, "https://x.y.b.example", http.StatusSwitchingProtocols},
		"not below it":                {[]string{"https://*.b.example"}, "https://b.example", http.StatusForbidden},
		"only ends like it":           {[]string{"https://*.b.example"}, "https://evil-b.example", http.StatusForbidden},
		"below it by http":            {[]string{"https://*.b.example"}, "http://x.b.example", http.StatusForbidden},
		"any by https":                {[]string{"https://*"}, "https://b.example", http.StatusSwitchingProtocols},
		"a development server":        {nil, "http://localhost:5173", http.StatusForbidden},
	} {
		t.Run(name, func(t *testing.T) {
			s := nodetest.Serve(t, mpreg.Config{AllowedOrigins: row.allowed})
			header := http.Header{}
			if row.origin != "" {
				header.Set("Origin", strings.Replace(row.origin, "HOST", strings.TrimPrefix(s.URL(), "ws://"), 1))
			}
			ws, response, err := websocket.DefaultDialer.DialContext(t.Context(), s.URL(), header)
			if response == nil {
				t.Fatal(err)
			}
			_ = response.Body.Close()
			if response.StatusCode != row.want {
				t.Errorf("origin %q: %s", header.Get("Origin"), response.Status)
			}
			if err == nil {
				(&testkit.Socket{T: t, Conn: ws}).Alive()
				_ = ws.Close()
			}
		})
	}
}

// TestRebinding: a foreign page stays out even if the name of its host leads to this
// machine.
func TestRebinding(t *testing.T) {
	address := serveNamed(t)
	for origin, ok := range map[string]bool{
		"http://evil.test": false, "http://node.test": true, "http://localhost": true, "http://127.0.0.1": true, "https://app.test": true,
	} {
		_, host, _ := strings.Cut(origin, "://")
		header := http.Header{"Origin": {origin}, "Host": {host}}
		ws, response, err := (&websocket.Dialer{NetDial: func(string, string) (net.Conn, error) {
			return net.Dial("tcp", address)
		}}).DialContext(t.Context(), "ws://"+host, header)
		if (err == nil) != ok {
			t.Errorf("%s: %v", origin, err)
		}
		if err == nil {
			_ = ws.Close()
		}
		_ = response.Body.Close()
	}
}

// TestOriginBehindProxy: nginx asks a node for the name of its upstream unless it is
// told otherwise. A page of an advertised URL is the node's own all the same.
func TestOriginBehindProxy(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	nodetest.Serve(t, mpreg.Config{AdvertisedURLs: []string{"wss://app.example.com/mpreg", "ws://localhost:6747"}, Insecure: true},
		mpreg.WithListener(l))
	for _, row := range []struct {
		origin, host string
		want         int
	}{
		{"https://app.example.com", "backend", http.StatusSwitchingProtocols},
		{"https://app.example.com", "app.example.com:443", http.StatusSwitchingProtocols},
		{"https://app.example.com:8443", "app.example.com:8443", http.StatusSwitchingProtocols},
		{"https://app.example.com:8443", "backend", http.StatusForbidden},
		{"http://localhost:6747", "backend", http.StatusSwitchingProtocols},
		{"http://localhost:5173", "localhost:6747", http.StatusForbidden},
		{"https://evil.example", "backend", http.StatusForbidden},
		{"http://backend", "backend", http.StatusForbidden},
	} {
		if got, _ := openPage(t, "ws://"+l.Addr().String(), row.origin, row.host); got != row.want {
			t.Errorf("a page of %s, asked for %s: status %d, want %d", row.origin, row.host, got, row.want)
		}
	}
}

// openPage does what new WebSocket(url) does in a page, and returns the answer.
func openPage(t *testing.T, url, origin, host string) (status int, body string) {
	t.Helper()
	header := http.Header{"Origin": {origin}}
	if host != "" {
		header.Set("Host", host)
	}
	ws, response, err := websocket.DefaultDialer.DialContext(t.Context(), url, header)
	if response == nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if err == nil {
		_ = ws.Close()
		return response.StatusCode, ""
	}
	text, err := io.ReadAll(response.Body)
	testkit.Must(t, err)
	return response.StatusCode, strings.TrimSpace(string(text))
}

// TestOriginRejected: the page and, once for each origin, the log are told which setting
// lets it in.
func TestOriginRejected(t *testing.T) {
	var log testkit.Journal
	s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithLogger(log.Logger()))
	stop := nodetest.Run(t, s)
	const (
		one  = "origin not allowed: add http://localhost:5173 to MPREG_ALLOWED_ORIGINS (Config.AllowedOrigins) to allow it"
		file = "origin not allowed: the page has no origin (a local file, for example); " +
			"serve it over HTTP and add its origin to MPREG_ALLOWED_ORIGINS (Config.AllowedOrigins)"
	)
	for _, row := range [][2]string{{"http://localhost:5173", one}, {"http://localhost:5173", one}, {"null", file}, {"https://evil.example", ""}} {
		if _, body := openPage(t, s.URL(), row[0], ""); body != row[1] && row[1] != "" {
			t.Errorf("a page of %s is told %q, want %q", row[0], body, row[1])
		}
	}
	testkit.Must(t, stop())
	logged := strings.Join(log.Final(t), "\n")
	for _, text := range []string{one, file, "add https://evil.example to MPREG_ALLOWED_ORIGINS"} {
		if got := strings.Count(logged, text); got != 1 {
			t.Errorf("%d lines with %q in\n%s", got, text, logged)
		}
	}
}

// serveNamed runs a node that advertises a name instead of its address, and returns the
// address.
func serveNamed(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	nodetest.Serve(t, mpreg.Config{AdvertisedURLs: []string{"ws://node.test"}, AllowedOrigins: []string{"HTTPS://app.test"}}, mpreg.WithListener(l))
	return l.Addr().String()
}
