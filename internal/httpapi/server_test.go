package httpapi

import (
	"net"
	"net/url"
	"slices"
	"testing"
)

func TestListenerURLs(t *testing.T) {
	for want, addr := range map[string]*net.TCPAddr{
		"ws://127.0.0.1:80":  {IP: net.IPv4(127, 0, 0, 1), Port: 80},
		"ws://[::1%25lo]:80": {IP: net.IPv6loopback, Port: 80, Zone: "lo"},
	} {
		if got := dialableURLs(url.URL{Scheme: "ws", Host: addr.String()}, false); !slices.Equal(got, []string{want}) {
			t.Errorf("dialableURLs(%v) = %q, want %q", addr, got, want)
		}
	}
}
