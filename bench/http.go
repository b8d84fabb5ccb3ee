package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
)

const httpPath = "/call/" + echoFunction

// overHTTP returns a contender that posts echoes to a server.
func overHTTP(s server) contender {
	return contender{servers: []server{s}, connect: connectHTTP, unshared: true}
}

// serveHTTPEcho serves the echo with a minimal net/http handler.
func serveHTTPEcho(ctx context.Context, _ []string) (string, io.Closer, error) {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+httpPath, func(w http.ResponseWriter, r *http.Request) {
		var m Message
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(m) // the client reports a missing response
	})
	return startHTTP(ctx, mux)
}

// httpConnection carries HTTP/1.1 requests, one at a time. It costs less than an http.Client, which would
// hide much of the difference between servers.
type httpConnection struct {
	net.Conn
	responses *bufio.Reader
	body      bytes.Buffer
}

func connectHTTP(ctx context.Context, address string) (client, error) {
	conn, err := dial(ctx, strings.TrimPrefix(address, "ws://"))
	if err != nil {
		return client{}, err
	}
	c := &httpConnection{Conn: conn, responses: bufio.NewReader(conn)}
	return echoClientOf(c, c.echo), nil
}

// echo returns an operation that repeats one prepared request.
func (c *httpConnection) echo(size int) operation {
	message, err := json.Marshal(newMessage(size))
	if err != nil {
		return func(context.Context) error { return err }
	}
	request := fmt.Appendf(nil, "POST %s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		httpPath, c.RemoteAddr(), clientToken, len(message), message)
	return func(context.Context) error {
		body, err := c.roundTrip(request)
		if err == nil && !bytes.Equal(bytes.TrimSpace(body), message) {
			err = fmt.Errorf("%w: %s", errDifferentEcho, body)
		}
		return err
	}
}

// roundTrip returns the body of the response. It is valid until the next request.
func (c *httpConnection) roundTrip(request []byte) ([]byte, error) {
	if _, err := c.Write(request); err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(c.responses, nil)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	c.body.Reset()
	_, err = c.body.ReadFrom(response.Body)
	return c.body.Bytes(), err
}
