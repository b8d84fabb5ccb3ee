package session

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

func TestWhichRequestIsFromAnotherMachine(t *testing.T) {
	for _, c := range []struct{ peer, host, headers, want string }{
		{},
		{peer: "127.0.0.6:1"},
		{peer: "[::1]:1", host: "[::1]:80"},
		{peer: "[::ffff:127.0.0.1]:1", host: "0.0.0.0:80"},
		{peer: "@", host: "any-name"},
		{host: "App.Localhost.:3000"},
		{host: "shop.test"},
		{peer: httptestAddr},
		{headers: "X-Forwarded-For: 127.0.0.1, ::1\nX-Forwarded-Proto: https"},
		{headers: `Forwarded: For="[::1]:4711";proto=https;by=10.0.0.1`},

		{peer: "10.0.0.2:1", want: "10.0.0.2"},
		{peer: "192.0.2.1:1235", want: "192.0.2.1"},
		{peer: httptestAddr, headers: "X-Forwarded-For: 10.0.0.2", want: "10.0.0.2"},
		{peer: "10.0.0.2", want: "10.0.0.2"},
		{peer: "[fe80::1%eth0]:1", want: "fe80::1"},
		{peer: "10.0.0.2:1", headers: "X-Forwarded-For: 127.0.0.1", want: "10.0.0.2"},
		{headers: "X-Forwarded-For: 127.0.0.1, 10.0.0.2", want: "10.0.0.2"},
		{headers: "X-Forwarded-For: 10.0.0.2,127.0.0.1", want: "10.0.0.2"},
		{headers: "X-Forwarded-For: 127.0.0.1\nX-Forwarded-For: 10.0.0.2", want: "10.0.0.2"},
		{headers: "X-Forwarded-For: 127.0.0.1\nX-Real-IP: 10.0.0.2", want: "10.0.0.2"},
		{headers: "Forwarded: for=127.0.0.1, for=_hidden", want: "_hidden"},
		{headers: "Forwarded: proto=https", want: "Forwarded"},
		{headers: "X-Forwarded-Proto: https", want: "X-Forwarded-Proto"},
		{headers: "X-Forwarded-Host: shop.example", want: "X-Forwarded-Host"},
		{headers: "Via: 1.1 proxy", want: "Via"},
		{peer: "@", headers: "X-Forwarded-For: 10.0.0.2", want: "10.0.0.2"},
		{host: "shop.example", want: "shop.example"},
		{host: "notlocalhost", want: "notlocalhost"},
		{host: "10.0.0.1:80", want: "10.0.0.1"},
	} {
		r := &http.Request{RemoteAddr: "127.0.0.1:1", Host: "localhost:80", Header: http.Header{}}
		if c.peer != "" {
			r.RemoteAddr = c.peer
		}
		if c.host != "" {
			r.Host = c.host
		}
		for line := range strings.Lines(c.headers) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
			r.Header.Add(name, value)
		}
		if got := remoteRequest(r); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: got the sign %q", c, got)
		}
	}
}

// Some middleware replaces RemoteAddr with what the caller claims.
func TestClaimedLoopbackAddressDoesNotCount(t *testing.T) {
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1)})
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/", nil)
	r.RemoteAddr = "127.0.0.1"
	if got := remoteRequest(r); !strings.Contains(got, "10.0.0.1") {
		t.Errorf("got the sign %q, want the address that was dialed", got)
	}
}

func TestWhichEntranceServesOtherMachines(t *testing.T) {
	for entrance, open := range map[Entrance]bool{OwnRoute: false, Extension: false, HostHandler: true} {
		for _, insecure := range []bool{false, true} {
			m := newTestManager()
			m.node.Config.Insecure = insecure
			_, rejection, _ := m.identify(&http.Request{RemoteAddr: "10.0.0.2:1"}, entrance)
			if served := rejection == nil; served != (open || insecure) || !served && rejection.Code != rpcerr.PermissionDenied {
				t.Errorf("entrance %d, insecure %t: got %v", entrance, insecure, rejection)
			}
		}
	}
}
