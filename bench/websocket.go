package main

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/gorilla/websocket"
)

// serveWebsocket returns a server that passes each message to answer, and sends
// back what that returns.
func serveWebsocket(answer func([]byte) []byte) server {
	return func(ctx context.Context, _ []string) (string, io.Closer, error) {
		l, err := listen(ctx)
		if err != nil {
			return "", nil, err
		}
		var upgrader websocket.Upgrader
		s := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			conn, err := upgrader.Upgrade(w, r, nil)
			if err != nil {
				return // the client got an error
			}
			defer conn.Close()
			for err == nil {
				var message []byte
				if _, message, err = conn.ReadMessage(); err == nil {
					err = conn.WriteMessage(websocket.BinaryMessage, answer(message))
				}
			}
		})}
		stop := func() { _ = s.Close() } // the listener's error: Serve returns it too
		return "ws://" + l.Addr().String(), inBackground(func() error { return s.Serve(l) }, stop, http.ErrServerClosed), nil
	}
}
