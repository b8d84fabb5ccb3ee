package protocoltest_test

import (
	"encoding/json"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// The stated window of a result stream: at the start, and for a worker without adaptive_window.
const (
	firstWindow       = 64
	firstWindowBytes  = 1 << 20
	fixedWorkerWindow = 16
)

// farAway is the round trip of a distant cluster.
const farAway = 100 * time.Millisecond

// newQuietCluster starts a cluster that logs nothing.
func newQuietCluster(t *testing.T, nodes int, opts ...mpregtest.Option) *mpregtest.Cluster {
	t.Helper()
	quiet := mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet)} })
	return mpregtest.NewCluster(t, nodes, append(opts, quiet)...)
}

// joinWorker registers a worker for the function "f" at node 0.
func joinWorker(t *testing.T, dial dialFunc, adaptive bool) testkit.Worker {
	t.Helper()
	w := testkit.DialWorker(t, "ws://node-0", websocket.Dialer{NetDialContext: dial})
	offerStream(w, adaptive)
	return w
}

// offerStream registers the function "f".
func offerStream(w testkit.Worker, adaptive bool) {
	w.T.Helper()
	w.Exchange(fmt.Sprintf(`{"what":"HELLO","adaptive_window":%t,"offers":[{"fun":"f"}]}`, adaptive),
		`{"role":"server-response","u":"h","r":"ADDED","error":null}`)
}

// numbered returns item n of the function f(count, size): n, padded to size bytes.
func numbered(n int64, size int) string { return fmt.Sprintf("%0*d", size, n) }

// A producer runs f(count, size), which yields numbered items as fast as it may.
type producer struct {
	sent  atomic.Int64 // items, by all calls
	acks  atomic.Int64 // received by a worker
	first atomic.Int64 // the window with which a worker's latest call started, in items
}

// register makes p a Go function of the node.
func (p *producer) register(s *mpreg.Server) {
	s.MustRegister("f", func(count int64, size int) iter.Seq2[string, error] {
		return func(yield func(string, error) bool) {
			for n := int64(0); n < count && yield(numbered(n, size), nil); n++ {
				p.sent.Add(1)
			}
		}
	})
}

// nodeMessage is a call, an ack or a cancellation, as a worker receives it.
type nodeMessage struct {
	Role, U     string
	Args        []int64
	Window, N   int64
	WindowBytes int64 `json:"window_bytes"`
	Bytes       int64
}

// credit is what a worker may still send for a call.
type credit struct {
	call         nodeMessage
	items, bytes int64
}

func newCredit(call nodeMessage) *credit { return &credit{call, call.Window, call.WindowBytes} }

func (c *credit) allows() bool { return c.items > 0 && (c.bytes > 0 || c.call.WindowBytes == 0) }

func (c *credit) add(ack nodeMessage) {
	c.items += ack.N
	c.bytes += ack.Bytes
}

// spend returns the message for an item.
func (c *credit) spend(item string) string {
	message := `{"role":"internal-answer","u":"` + c.call.U + `","item":"` + item + `"}`
	c.items--
	c.bytes -= int64(len(message))
	return message
}

// serve makes p a worker that runs one call at a time, until the test ends.
func (p *producer) serve(t testing.TB, w testkit.Worker) {
	testkit.Must(t, w.SetReadDeadline(time.Time{}))
	go func() {
		for {
			var m nodeMessage
			if w.ReadJSON(&m) != nil {
				return
			}
			if m.Role == "internal-rpc" {
				p.stream(w.Conn, m)
			}
		}
	}()
}

// stream runs a worker's call. It ignores write errors, because reading fails too.
func (p *producer) stream(conn *websocket.Conn, call nodeMessage) {
	p.first.Store(call.Window)
	credit := newCredit(call)
	for n := range call.Args[0] {
		for !credit.allows() {
			var m nodeMessage
			if conn.ReadJSON(&m) != nil || m.U == call.U && m.Role == "cancel" {
				return
			}
			if m.U == call.U {
				p.acks.Add(1)
				credit.add(m)
			}
		}
		_ = conn.WriteMessage(websocket.TextMessage, []byte(credit.spend(numbered(n, int(call.Args[1])))))
		p.sent.Add(1)
	}
	_ = conn.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, `{"role":"internal-answer","u":%q,"items":%d}`, call.U, call.Args[0]))
}

// A consumer reads a stream of f at the pace that the test sets.
type consumer struct {
	t     *testing.T
	next  func() (string, error, bool)
	size  int
	count int64 // of the items that it has read
}

const endless = 1 << 40

func consume(t *testing.T, c *mpreg.Client, count int64, size int) *consumer {
	next, stop := iter.Pull2(mpreg.Stream[string](t.Context(), c, "f", count, size))
	t.Cleanup(stop)
	return &consumer{t: t, next: next, size: size}
}

// read checks the next n items, and spends each on every one.
func (c *consumer) read(n int, each time.Duration) {
	c.t.Helper()
	for range n {
		item, err, ok := c.next()
		if !ok || err != nil || item != numbered(c.count, c.size) {
			c.t.Fatalf("item %d: got %.20q, %v, %t", c.count, item, err, ok)
		}
		c.count++
		if each > 0 {
			testkit.Pass(each)
		}
	}
}

// readToEnd reads the last n items and the end of the stream.
func (c *consumer) readToEnd(n int) {
	c.t.Helper()
	c.read(n, 0)
	if item, err, more := c.next(); more {
		c.t.Fatalf("after the last item: got %.20q, %v", item, err)
	}
}

// pause stops reading until p has stalled, and returns the number of items that p is then ahead.
func (c *consumer) pause(p *producer) int64 {
	c.t.Helper()
	testkit.Pass(5 * time.Second)
	sent := p.sent.Load()
	testkit.Pass(5 * time.Second)
	if more := p.sent.Load() - sent; more > 0 {
		c.t.Fatalf("the producer has not stalled: it sent %d more items", more)
	}
	return sent - c.count
}

// A streamPath connects a consumer to a producer across a distant cluster.
type streamPath struct {
	name    string
	windows int64 // one for each connection that the items cross
	connect func(t *testing.T, p *producer) *mpreg.Client
}

var streamPaths = []streamPath{
	{"function to client", 1, func(t *testing.T, p *producer) *mpreg.Client {
		c := newQuietCluster(t, 1, mpregtest.Latency(farAway/2))
		p.register(c.Node(0).Server())
		return c.Client()
	}},
	{"function to relay to client", 2, func(t *testing.T, p *producer) *mpreg.Client {
		c := newQuietCluster(t, 2, mpregtest.Latency(farAway/2))
		p.register(c.Node(1).Server())
		c.WaitConverged()
		return c.Node(0).Client()
	}},
	{"worker to node", 1, func(t *testing.T, p *producer) *mpreg.Client {
		c := newQuietCluster(t, 1, mpregtest.Latency(farAway/2))
		p.serve(t, joinWorker(t, c.Dial, true))
		return c.Node(0).Server().Client()
	}},
	{"worker to client", 2, func(t *testing.T, p *producer) *mpreg.Client {
		c := newQuietCluster(t, 1, mpregtest.Latency(farAway/2))
		p.serve(t, joinWorker(t, c.Dial, true))
		return c.Client()
	}},
}

func onStreamPaths(t *testing.T, test func(t *testing.T, path streamPath)) {
	for _, path := range streamPaths {
		t.Run(path.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, path) })
		})
	}
}

// TestWindowFollowsReader: a window grows while its reader keeps up, and shrinks when the reader slows down.
func TestWindowFollowsReader(t *testing.T) {
	onStreamPaths(t, func(t *testing.T, path streamPath) {
		const fast = 1200 // items, at 200 per round trip
		var p producer
		c := consume(t, path.connect(t, &p), endless, 1)
		c.read(1, 0)
		start := time.Now()
		c.read(fast, farAway/200)
		if roundTrips := time.Since(start) / farAway; roundTrips > 12 {
			t.Errorf("%d items took %d round trips; a fixed window needs %d", fast, roundTrips, fast/firstWindow)
		}
		wide := c.pause(&p)
		if wide < 2*path.windows*firstWindow {
			t.Errorf("the producer is only %d items ahead of a fast reader", wide)
		}
		c.read(2*int(wide), farAway/2)
		if narrow := c.pause(&p); narrow > path.windows*(firstWindow+1) {
			t.Errorf("the producer is %d items ahead of a slow reader, and was %d ahead of a fast one", narrow, wide)
		}
	})
}

// TestSlowReaderKeepsFirstWindow: a reader that pauses or is slow from the start stops its producer within 64 items
// or 1 MiB per window. Each window's reader holds one more item.
func TestSlowReaderKeepsFirstWindow(t *testing.T) {
	for name, size := range map[string]int{"items": 1, "bytes": 100_000} {
		t.Run(name, func(t *testing.T) {
			onStreamPaths(t, func(t *testing.T, path streamPath) {
				window := min(firstWindow, firstWindowBytes/size+1)
				most := path.windows * int64(window+1)
				var p producer
				c := consume(t, path.connect(t, &p), endless, size)
				for _, items := range []int{1, window + 1} {
					c.read(items, 5*farAway)
					if ahead := c.pause(&p); ahead > most {
						t.Errorf("after %d items, the producer is %d ahead, want at most %d", c.count, ahead, most)
					}
				}
			})
		})
	}
}

// jsonItem is an "rpc-item" message or a response.
type jsonItem struct {
	Role        string
	N           int64
	WindowBytes int64 `json:"window_bytes"`
	Item        string
	size        int64 // of the message
}

func nextItem(ws *testkit.Socket) jsonItem {
	ws.T.Helper()
	text := ws.Next()
	item := jsonItem{size: int64(len(text))}
	testkit.Must(ws.T, json.Unmarshal([]byte(text), &item))
	if item.Role != "rpc-item" {
		ws.T.Fatalf("want an item, got %.200s", text)
	}
	return item
}

// streamRequest asks for f(count, size) as request "s". window has the fields for flow control.
func streamRequest(count, size int, window string) string {
	return fmt.Sprintf(`{"role":"rpc","u":"s","stream":true,%s,"cmds":[{"name":"f","fun":"f","args":[%d,%d]}]}`, window, count, size)
}

// dialProducer connects a JSON client to a node with the function f.
func dialProducer(t *testing.T, opts ...mpregtest.Option) *testkit.Socket {
	c := newQuietCluster(t, 1, opts...)
	new(producer).register(c.Node(0).Server())
	return testkit.Dial(t, "ws://node-0", websocket.Dialer{NetDialContext: c.Dial})
}

// wantStalled checks that the node has nothing more to send.
func wantStalled(ws *testkit.Socket) {
	ws.T.Helper()
	testkit.Pass(time.Second)
	ws.Alive()
}

// TestJSONByteCredit: a node sends an item while it has credit in both items and bytes, and counts whole messages.
func TestJSONByteCredit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ws := dialProducer(t)
		ws.Send(streamRequest(10, 100, `"window":3,"window_bytes":10`))
		first := nextItem(ws)
		if first.WindowBytes != 10 {
			t.Errorf("the first item has window_bytes %d, want 10", first.WindowBytes)
		}
		wantStalled(ws)

		ws.Send(fmt.Sprintf(`{"role":"ack","u":"s","bytes":%d}`, first.size-10)) // from below 0 to 0
		wantStalled(ws)
		ws.Send(`{"role":"ack","u":"s","n":0,"bytes":1}`)
		if second := nextItem(ws); second.N != 1 || second.WindowBytes != 0 {
			t.Errorf("got %+v, want item 1 without window_bytes", second)
		}
		wantStalled(ws)

		ws.Send(`{"role":"ack","u":"s","bytes":1000000}`) // far more than the first window
		nextItem(ws)
		wantStalled(ws) // for lack of items
		ws.Send(`{"role":"ack","u":"s","n":7}`)
		for range 7 {
			nextItem(ws)
		}
		if end := ws.Next(); !strings.HasSuffix(end, `"error":null,"items":10}`) {
			t.Errorf("got %s", end) // the response needs no credit
		}
	})
}

// TestJSONWindowWithoutBytes: a client that counts only items gets its whole window, whatever their size.
func TestJSONWindowWithoutBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const window = 3
		ws := dialProducer(t)
		ws.Send(streamRequest(1000, firstWindowBytes/2, fmt.Sprintf(`"window":%d`, window)))
		for range 2 {
			for range window {
				if item := nextItem(ws); item.WindowBytes != 0 {
					t.Errorf("item %d has window_bytes", item.N)
				}
			}
			wantStalled(ws)
			ws.Send(fmt.Sprintf(`{"role":"ack","u":"s","n":%d}`, window))
		}
		_ = ws.Close()
	})
}

// TestJSONClientWidensWindow: a client that grants twice what it reads doubles its window in each round trip.
func TestJSONClientWidensWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count, batch = 2048, 16
		ws := dialProducer(t, mpregtest.Latency(farAway/2))
		start := time.Now()
		ws.Send(streamRequest(count, 1, `"window":64,"window_bytes":4096`))
		var bytes int64
		for n := range int64(count) {
			item := nextItem(ws)
			if item.N != n || item.Item != numbered(n, 1) {
				t.Fatalf("got %+v, want item %d", item, n)
			}
			bytes += item.size
			if n%batch == batch-1 {
				ws.Send(fmt.Sprintf(`{"role":"ack","u":"s","n":%d,"bytes":%d}`, 2*batch, 2*bytes))
				bytes = 0
			}
		}
		if roundTrips := time.Since(start) / farAway; roundTrips > 7 {
			t.Errorf("%d items took %d round trips", count, roundTrips)
		}
	})
}
