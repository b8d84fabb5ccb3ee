package httpapi

import (
	"net"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
)

func TestListenerURLs(t *testing.T) {
	for want, addr := range map[string]*net.TCPAddr{
		"ws://127.0.0.1:80":  {IP: net.IPv4(127, 0, 0, 1), Port: 80},
		"ws://[::1%25lo]:80": {IP: net.IPv6loopback, Port: 80, Zone: "lo"},
	} {
		if got := listenerURLs("ws", addr); !slices.Equal(got, []string{want}) {
			t.Errorf("listenerURLs(%v) = %q, want %q", addr, got, want)
		}
	}
}

func TestActiveConnsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := activeConns{conns: make(map[net.Conn]bool)}
		busy, unused := new(net.TCPConn), new(net.TCPConn)
		a.track(unused, http.StateNew)
		a.track(busy, http.StateActive)
		returned := false
		go func() {
			a.wait(t.Context())
			returned = true
		}()
		synctest.Wait()
		if returned {
			t.Fatal("wait returned during a request")
		}
		a.track(busy, http.StateHijacked)
		synctest.Wait()
		if !returned {
			t.Error("wait blocks without an active request")
		}
	})
}
