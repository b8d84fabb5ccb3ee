package memorytest_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
)

// A caller sends a call with one JSON argument, without copying that. It reports the outcome to its network.
type caller func(id int, function string, argument []byte)

// A transport connects a caller.
type transport func(context.Context, *network) (caller, error)

var transports = map[string]transport{"binary": connectBinary, "json": connectJSON, "http": connectHTTP}

func connectBinary(ctx context.Context, n *network) (caller, error) {
	c := mpreg.NewClient(n.url, mpreg.WithDialer(n.dial), mpreg.WithLogger(testkit.Quiet), mpreg.Timeout(time.Hour))
	n.callers.Go(func() {
		<-ctx.Done()
		_ = c.Close()
	})
	connecting, cancel := context.WithTimeout(ctx, time.Minute) // the client would redial a crashed node forever
	defer cancel()
	return func(_ int, function string, argument []byte) {
		_, err := c.Call(ctx, function, codec.Raw(codec.JSON{}, argument))
		n.report(err)
	}, c.Ready(connecting)
}

func connectJSON(ctx context.Context, n *network) (caller, error) {
	ws, response, err := (&websocket.Dialer{NetDialContext: n.dial}).DialContext(ctx, n.url, nil)
	if err != nil {
		return nil, err
	}
	n.callers.Go(func() {
		for {
			_, message, err := ws.NextReader()
			if err != nil {
				n.report(err)
				return
			}
			n.report(errorIn(message))
		}
	})
	writing := make(chan struct{}, 1) // fake time cannot pass while a goroutine waits for a mutex
	return func(id int, function string, argument []byte) {
		writing <- struct{}{}
		defer func() { <-writing }()
		if w, err := ws.NextWriter(websocket.TextMessage); err == nil {
			_, _ = fmt.Fprintf(w, `{"role":"rpc","u":"%d","cmds":[{"name":"a","fun":%q,"args":[`, id, function)
			_, _ = w.Write(argument)
			_, _ = io.WriteString(w, "]}]}")
			_ = w.Close()
		}
	}, response.Body.Close()
}

// maxHTTPCalls limits the connections of a scenario, since HTTP needs one for each call.
const maxHTTPCalls = 400

func connectHTTP(ctx context.Context, n *network) (caller, error) {
	host := strings.TrimPrefix(n.url, "ws://")
	return func(id int, function string, argument []byte) {
		if n.outcome == nil && id >= maxHTTPCalls {
			return
		}
		conn, err := n.dial(ctx, "tcp", host)
		if err != nil {
			n.report(err)
			return
		}
		n.callers.Go(func() {
			response, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err == nil {
				err = errorIn(response.Body)
				_ = response.Body.Close()
				if response.Close {
					_ = conn.Close()
				}
			}
			n.report(err)
		})
		_, _ = fmt.Fprintf(conn, "POST /call/%s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n", url.PathEscape(function), host, len(argument))
		_, _ = conn.Write(argument)
	}, nil
}

// A network makes connections that can stall. They close when closed does.
type network struct {
	url     string
	connect func(ctx context.Context, network, addr string) (net.Conn, error)
	closed  context.Context
	callers sync.WaitGroup
	outcome func(error) // may be nil

	stallReads atomic.Bool
	writeLimit atomic.Int64 // bytes after which a connection stops sending; 0 for no limit
}

func (n *network) report(err error) {
	if n.outcome != nil {
		n.outcome(err)
	}
}

// errorIn reads a JSON response, and returns its error. It keeps little of a large result in memory.
func errorIn(r io.Reader) error {
	var response struct {
		Error *struct {
			Code    int
			Message string
		}
	}
	_ = json.NewDecoder(io.LimitReader(r, 4<<10)).Decode(&response) // a result may have any form
	_, err := io.Copy(io.Discard, r)
	if e := response.Error; e != nil {
		return &mpreg.Error{Code: mpreg.Code(e.Code), Message: e.Message}
	}
	return err
}

func (n *network) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := n.connect(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(n.closed, func() { _ = conn.Close() })
	return &stallingConn{Conn: conn, network: n}, nil
}

type stallingConn struct {
	net.Conn
	network *network
	written atomic.Int64
}

func (c *stallingConn) Read(p []byte) (int, error) {
	if c.network.stallReads.Load() {
		<-c.network.closed.Done()
	}
	return c.Conn.Read(p)
}

func (c *stallingConn) Write(p []byte) (int, error) {
	limit := c.network.writeLimit.Load()
	if excess := c.written.Add(int64(len(p))) - limit; limit > 0 && excess > 0 {
		n, _ := c.Conn.Write(p[:max(int64(len(p))-excess, 0)])
		<-c.network.closed.Done()
		return n, net.ErrClosed
	}
	return c.Conn.Write(p)
}
