package httpapi

import (
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestConnTrackerEvictsOldest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := newConnTracker()
		conns := make([]net.TCPConn, maxIdleConns+4)
		track := func(i int, state http.ConnState, want net.Conn) {
			t.Helper()
			testkit.Pass(time.Millisecond)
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

		// Connections 3 to 5 were next in line when the first was evicted.
		track(3, http.StateActive, nil)
		track(maxIdleConns+2, http.StateIdle, nil) // an active connection does not count
		track(4, http.StateActive, nil)
		track(4, http.StateIdle, nil)
		track(5, http.StateClosed, nil)
		track(3, http.StateIdle, nil)
		track(maxIdleConns+3, http.StateIdle, &conns[6])
	})
}

func TestConnTrackerConcurrentEvictions(t *testing.T) {
	const workers, excess = 4, 400
	tracker := newConnTracker()
	conns := make([]net.TCPConn, maxIdleConns+excess)
	var evicted atomic.Int64
	var running sync.WaitGroup
	for part := range slices.Chunk(conns, len(conns)/workers) {
		running.Go(func() {
			for i := range part {
				tracker.track(&part[i], http.StateActive)
				if tracker.track(&part[i], http.StateIdle) != nil {
					evicted.Add(1)
				}
			}
		})
	}
	running.Wait()
	if got := evicted.Load(); got != excess {
		t.Errorf("evicted %d connections, want %d", got, excess)
	}
	for i := range conns {
		tracker.track(&conns[i], http.StateClosed)
	}
	if n := len(slices.Collect(tracker.all)); n != 0 || tracker.open.Load() != 0 {
		t.Errorf("%d records and a count of %d after all connections have closed", n, tracker.open.Load())
	}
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
