package httpapi

import (
	"net"
	"net/http"
	"testing"
)

func TestIdleConnsEvictOldest(t *testing.T) {
	var idle idleConns
	conns := make([]net.TCPConn, maxIdleConns+2)
	track := func(i int, state http.ConnState, want net.Conn) {
		t.Helper()
		if got := idle.track(&conns[i], state); got != want {
			t.Fatalf("connection %d became %v: evicted %p, want %p", i, state, got, want)
		}
	}
	for i := range maxIdleConns {
		track(i, http.StateIdle, nil)
	}
	track(0, http.StateActive, nil)
	track(0, http.StateIdle, nil)
	track(maxIdleConns, http.StateIdle, &conns[1])
	track(1, http.StateClosed, nil)
	track(maxIdleConns+1, http.StateIdle, &conns[2])
}
