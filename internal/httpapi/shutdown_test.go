package httpapi

import (
	"errors"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
)

func TestIntakeWaitsForFirstRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := newIntake(nil)
		used, unused := new(net.TCPConn), new(net.TCPConn)
		in.track(unused, http.StateNew)
		in.wait(t.Context()) // returns although no request ever arrives

		in.track(used, http.StateNew)
		returned := false
		go func() {
			in.wait(t.Context())
			returned = true
		}()
		synctest.Wait()
		if returned {
			t.Fatal("wait returned before the first request")
		}
		in.track(used, http.StateActive)
		synctest.Wait()
		if !returned {
			t.Error("wait blocks after the first request")
		}
	})
}

func TestIntakeClose(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	in := newIntake(l)
	if err := errors.Join(in.Close(), in.Close()); err != nil {
		t.Errorf("closing twice: %v", err)
	}
	if _, err := in.Accept(); !errors.Is(err, http.ErrServerClosed) {
		t.Errorf("Accept = %v, want ErrServerClosed", err)
	}
}
