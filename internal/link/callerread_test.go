package link_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/url"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/link"
)

// pendingCall is a call that awaits its response.
type pendingCall struct {
	done chan struct{}
	data string
}

// echoClient makes calls over a link, as a client does.
type echoClient struct {
	link *link.Link

	mu     sync.Mutex
	calls  map[uint64]*pendingCall
	lastID uint64
}

func (c *echoClient) put(call *pendingCall) (id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastID++
	c.calls[c.lastID] = call
	return c.lastID
}

func (c *echoClient) take(id uint64) (*pendingCall, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	call, ok := c.calls[id]
	delete(c.calls, id)
	return call, ok
}

func (c *echoClient) pending() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.calls)
}

// Message handles a response, which echoes the request and its 8-byte ID.
func (c *echoClient) Message(_ link.Kind, data []byte) {
	if call, ok := c.take(binary.BigEndian.Uint64(data[2:])); ok {
		call.data = string(data[10:])
		call.done <- struct{}{}
	}
}

func (c *echoClient) Oversized(link.Kind, []byte, int64) {}
func (c *echoClient) Malformed([]byte, error)            {}

// call sends data and returns the response.
func (c *echoClient) call(ctx context.Context, data string) (string, error) {
	call := &pendingCall{done: make(chan struct{}, 1)}
	id := c.put(call)
	frame := binary.BigEndian.AppendUint64([]byte{smallFrame, 0}, id)
	if err := c.link.SendParts(ctx, [][]byte{frame, []byte(data)}, link.SendOptions{}, nil); err != nil {
		return "", err
	}
	c.link.ReadUntil(ctx, call.done)
	select {
	case <-call.done:
	case <-ctx.Done():
		if _, ok := c.take(id); ok {
			return "", ctx.Err()
		}
		<-call.done
	case <-c.link.Done():
		return "", c.link.Err()
	}
	return call.data, nil
}

// newEchoClient returns a client, the server's link and a channel for the client link's
// error. Pings are disabled, so an unread response hangs the test. The server echoes every
// frame but "silence".
func newEchoClient(t *testing.T, secure bool, through func(network string) string) (c *echoClient, server *link.Link, ended <-chan error) {
	t.Helper()
	listen := newHost
	if secure {
		listen = newTLSHost
	}
	h := listen(t, link.Config{Framed: framed, PingInterval: -1}, false)
	c = &echoClient{calls: map[uint64]*pendingCall{}}
	opts := link.DialOptions{TLS: h.tls, NetDial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		u, err := url.Parse(h.url)
		if err != nil {
			return nil, err
		}
		var d net.Dialer
		return d.DialContext(ctx, network, through(u.Host))
	}}
	client, err := link.Dial(t.Context(), h.url, opts, link.Config{Framed: framed, PingInterval: -1, Pending: c.pending, MayPark: func() bool { return c.pending() == 0 }})
	if err != nil {
		t.Fatal(err)
	}
	c.link, server = client, <-h.links
	t.Cleanup(func() { client.Abort(nil); server.Abort(nil) })
	serve(t, server, handler(func(kind link.Kind, data []byte) {
		if !bytes.HasSuffix(data, []byte("silence")) {
			if err := server.TrySend(kind, data); err != nil {
				t.Error(err)
			}
		}
	}))
	return c, server, serve(t, client, c)
}

// direct connects to the host without a proxy.
func direct(host string) string { return host }

// inPieces starts a proxy that forwards the host's output two bytes at a time, which
// separates websocket headers from their payloads, and splits TLS records.
func inPieces(t *testing.T) func(host string) string {
	t.Helper()
	return func(host string) string {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		t.Cleanup(func() { _ = ln.Close(); running.Wait() })
		running.Go(func() {
			client, err := ln.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", host)
			if err != nil {
				t.Error(err)
				return
			}
			running.Go(func() {
				_, _ = io.Copy(server, client)
				_ = server.Close()
			})
			buf := make([]byte, 4<<10)
			for {
				n, err := server.Read(buf)
				for piece := range slices.Chunk(buf[:n], 2) {
					_, _ = client.Write(piece)
					runtime.Gosched()
				}
				if err != nil {
					_ = client.Close()
					return
				}
			}
		})
		return ln.Addr().String()
	}
}

// TestCallerReads exercises every transfer of the read side between the read loop and callers.
func TestCallerReads(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes more than a second")
	}
	for name, test := range map[string]struct {
		secure  bool
		through func(string) string
		rounds  int
	}{
		"direct":        {false, direct, 10},
		"in pieces":     {false, inPieces(t), 10},
		"TLS":           {true, direct, 10},
		"TLS in pieces": {true, inPieces(t), 2},
	} {
		t.Run(name, func(t *testing.T) {
			c, server, _ := newEchoClient(t, test.secure, test.through)
			call := func(ctx context.Context, n int) {
				for i := range n {
					want := string(bytes.Repeat([]byte{byte('a' + i%26)}, i%300))
					if got, err := c.call(ctx, want); err != nil || got != want {
						t.Errorf("call %d: got %q, %v; want %q", i, got, err, want)
						return
					}
				}
			}
			for range test.rounds {
				for before := c.link.ReadByCallers(); c.link.ReadByCallers() < before+20 && !t.Failed(); { // after a stall the read loop resumes
					call(context.Background(), 50)
				}
				ctx, cancel := context.WithCancel(t.Context())
				call(ctx, 50)
				var others sync.WaitGroup
				for range 3 {
					others.Go(func() { call(t.Context(), 50) })
				}
				others.Wait()
				call(ctx, 50)
				// A canceled caller stops reading while others wait.
				others.Go(func() {
					if got, err := c.call(ctx, "silence"); err == nil {
						t.Errorf("got %q, which was not sent", got)
					}
				})
				call(t.Context(), 50)
				cancel()
				others.Wait()
				late := append([]byte{smallFrame, 0}, "the response to a call that is over"...)
				if err := server.TrySend(link.Binary, late); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// TestCallerReadsEnd checks that a parked read loop notices every way in which a link can end.
func TestCallerReadsEnd(t *testing.T) {
	for name, end := range map[string]func(client, server *link.Link){
		"the server aborts": func(_, server *link.Link) { server.Abort(nil) },
		"the server closes": func(_, server *link.Link) { server.BeginClose(link.StatusNormal, "") },
		"the client aborts": func(client, _ *link.Link) { client.Abort(nil) },
		"the client closes": func(client, _ *link.Link) { client.BeginClose(link.StatusNormal, "") },
	} {
		for variant, test := range map[string]struct{ secure, waiting bool }{
			"idle": {false, false}, "waiting": {false, true}, "TLS idle": {true, false}, "TLS waiting": {true, true},
		} {
			t.Run(name+"/"+variant, func(t *testing.T) {
				c, server, ended := newEchoClient(t, test.secure, direct)
				for c.link.ReadByCallers() == 0 {
					if _, err := c.call(context.Background(), "x"); err != nil {
						t.Fatal(err)
					}
				}
				var caller sync.WaitGroup
				if test.waiting {
					caller.Go(func() {
						if got, err := c.call(context.Background(), "silence"); err == nil {
							t.Errorf("got %q from a link that has ended", got)
						}
					})
				}
				end(c.link, server)
				<-ended
				caller.Wait()
			})
		}
	}
}

// TestInterruptCaller interrupts a caller without a deadline, whose response never comes. Later calls must still work.
func TestInterruptCaller(t *testing.T) {
	for _, secure := range []bool{false, true} {
		c, _, _ := newEchoClient(t, secure, direct)
		if _, callerReads := c.link.FastPaths(); !callerReads {
			t.Skip("callers do not read on this system")
		}
		for interrupted := 0; interrupted < 3; {
			c.link.InterruptCaller() // without a caller, it does nothing
			_, err := c.call(context.Background(), "x")
			check(t, err)
			before := c.link.ReadByCallers()
			var caller sync.WaitGroup
			var returned atomic.Bool
			caller.Go(func() {
				c.link.ReadUntil(context.Background(), nil)
				returned.Store(true)
			})
			for !returned.Load() {
				c.link.InterruptCaller()
				runtime.Gosched()
			}
			caller.Wait()
			if c.link.ReadByCallers() > before {
				interrupted++
			}
		}
	}
}

// A caller whose context ends in the middle of a frame leaves the rest of that to the next reader.
func TestInterruptedCallerRead(t *testing.T) {
	for _, size := range []int{200, 4 << 10, 32 << 10, 60 << 10} {
		server, peer := newHost(t, link.Config{PingInterval: -1, MayPark: func() bool { return true }}, false).peer(t, false)
		if _, callerReads := server.FastPaths(); !callerReads {
			t.Skip("callers do not read on this system")
		}
		messages := newInbox()
		serve(t, server, messages)
		payload := bytes.Repeat([]byte{'x'}, size)
		frame := binary.BigEndian.AppendUint16([]byte{0x82, 0xfe}, uint16(size))
		frame = append(append(frame, 0, 0, 0, 0), payload...) // masked with zeros
		write := func(data []byte) {
			_, err := peer.NetConn().Write(data)
			check(t, err)
		}
		for server.ReadByCallers() < 3 { // the read loop parks only now and then
			write(frame[:size/2])
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			server.ReadUntil(ctx, nil)
			cancel()
			write(frame[size/2:])
			if got := messages.next(t); got.Data != string(payload) {
				t.Fatalf("%d bytes arrived as %v", size, got)
			}
		}
	}
}

// signaler signals each message.
type signaler struct {
	link.Handler
	done chan struct{}
}

func (s signaler) Message(link.Kind, []byte) { s.done <- struct{}{} }

// A function keeps reading its own input stream if the items are larger than the input buffer.
func TestCallerReadsLargeItems(t *testing.T) {
	const size, wanted = 32 << 10, 4
	server, peer := newHost(t, link.Config{PingInterval: -1, MayPark: func() bool { return true }}, false).peer(t, false)
	if _, callerReads := server.FastPaths(); !callerReads {
		t.Skip("callers do not read on this system")
	}
	handler := signaler{newInbox(), make(chan struct{}, 1)}
	serve(t, server, handler)
	frame := binary.BigEndian.AppendUint16([]byte{0x82, 0xfe}, size)
	frame = append(frame, make([]byte, 4+size)...)
	for sent, inRow := 0, 0; inRow < wanted; sent++ {
		if sent == 20_000 {
			t.Fatalf("a caller never read %d items in a row", wanted)
		}
		before := server.ReadByCallers()
		_, err := peer.NetConn().Write(frame)
		check(t, err)
		server.ReadUntil(t.Context(), handler.done)
		<-handler.done
		if inRow++; server.ReadByCallers() == before {
			inRow = 0
		}
	}
}
