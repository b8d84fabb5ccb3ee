package httpapi

import (
	"errors"
	"net"
	"net/http"
	"testing"
)

func TestStoppableListenerClose(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	in := &stoppableListener{Listener: l}
	if err := errors.Join(in.Close(), in.Close()); err != nil {
		t.Errorf("closing twice: %v", err)
	}
	if _, err := in.Accept(); !errors.Is(err, http.ErrServerClosed) {
		t.Errorf("Accept = %v, want ErrServerClosed", err)
	}
}
