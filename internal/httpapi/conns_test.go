package httpapi

import (
	"net"
	"net/http"
	"testing"
	"testing/synctest"
)

func TestConnTrackerEvictsOldest(t *testing.T) {
	tracker := newConnTracker()
	conns := make([]net.TCPConn, maxIdleConns+2)
	track := func(i int, state http.ConnState, want net.Conn) {
		t.Helper()
		if got := tracker.track(&conns[i], state); got != want {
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

func TestConnTrackerWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := newConnTracker()
		used, unused := new(net.TCPConn), new(net.TCPConn)
		tracker.track(unused, http.StateNew)
		tracker.wait(t.Context(), firstRequestGrace) // returns although no request ever arrives

		tracker.track(used, http.StateNew)
		returned := make(chan struct{}, 1)
		go func() {
			tracker.wait(t.Context(), firstRequestGrace)
			returned <- struct{}{}
		}()
		for _, next := range []http.ConnState{http.StateActive, http.StateHijacked} {
			synctest.Wait()
			if len(returned) > 0 {
				t.Fatalf("wait returned before the connection became %v", next)
			}
			tracker.track(used, next)
		}
		synctest.Wait()
		if len(returned) == 0 {
			t.Error("wait blocks without an active request")
		}
	})
}
