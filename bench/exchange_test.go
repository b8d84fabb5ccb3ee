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
	e, err := openExchange(t.Context(), address, websocket.BinaryMessage, readBare)
	if err != nil {
		t.Fatal(err)
	}
	call := func() error {
		_, err := e.call(func(uint64) ([]byte, error) { return make([]byte, bareHeader), nil })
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
