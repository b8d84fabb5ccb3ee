package main

import (
	"testing"

	"github.com/gorilla/websocket"
)

// TestExchangeLost ends the connection under a call that waits.
func TestExchangeLost(t *testing.T) {
	asked, release := make(chan struct{}), make(chan struct{})
	address, running, err := serveWebsocket(func(request []byte) []byte {
		close(asked)
		<-release
		return request
	})(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	e, err := openExchange(t.Context(), address, websocket.BinaryMessage, readPlain)
	if err != nil {
		t.Fatal(err)
	}
	call := func() error {
		_, err := e.call(func(number uint64) ([]byte, error) { return appendPlain(nil, number, newMessage(100)), nil })
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- call() }()
	<-asked
	if err := e.Close(); err != nil {
		t.Error(err)
	}
	if err := <-ended; err == nil {
		t.Error("a call ended well whose answer never came")
	}
	if err := call(); err == nil {
		t.Error("a call ended well after the connection had ended")
	}
	close(release)
	if err := running.Close(); err != nil {
		t.Error(err)
	}
}

func TestPlainMessageRoundTrip(t *testing.T) {
	message := appendPlain(nil, 7, newMessage(100))
	if number, m, err := readPlain(message); number != 7 || !m.equal(newMessage(100)) || err != nil {
		t.Errorf("got %d, %v, %v", number, m, err)
	}
	for _, size := range []int{0, 16, 17, 25} {
		if _, _, err := readPlain(message[:size]); err == nil {
			t.Errorf("%d bytes are a message", size)
		}
	}
}
