package mpreg_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// congestedRate is the bandwidth of a congestedConn in each direction, in bytes per second of fake time.
const congestedRate = 1_250_000

// A congestedConn also has the buffer and the latency of the test network, so a message arrives well after it is written.
type congestedConn struct{ net.Conn }

func transmit(n int) { testkit.Pass(time.Duration(n) * time.Second / congestedRate) }

func (c congestedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	transmit(n)
	return n, err
}

func (c congestedConn) Write(p []byte) (int, error) {
	transmit(len(p))
	return c.Conn.Write(p)
}

// congestedNode returns a way to dial a node that sends and receives text. Its queues hold less than a second of that.
func congestedNode(t *testing.T) mpreg.DialFunc {
	text := strings.Repeat("x", 3<<20)
	c := mpregtest.NewCluster(t, 1, mpregtest.Latency(5*time.Millisecond),
		mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxQueueBytes = 1 << 20 }),
		mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			s.MustRegister("store", func(string) {})
			s.MustRegister("time left", func(ctx context.Context, _ string) time.Duration {
				deadline, _ := ctx.Deadline()
				return time.Until(deadline)
			})
			return s.Register("fetch", func(size int) string { return text[:size] })
		}))
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := c.Dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return congestedConn{conn}, nil
	}
}

func congestedClient(t *testing.T, dial mpreg.DialFunc) *mpreg.Client {
	client := mpreg.NewClient("ws://node-0", mpreg.WithDialer(dial), mpreg.WithCodec(codec.CBOR{}), mpreg.WithLogger(testkit.Quiet))
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// A transferCall moves size bytes, and reports whether that succeeded within timeout.
type transferCall func(size int, timeout time.Duration) bool

var transferKinds = map[string]func(*testing.T, mpreg.DialFunc) transferCall{
	"results": func(t *testing.T, dial mpreg.DialFunc) transferCall {
		client := congestedClient(t, dial)
		return func(size int, timeout time.Duration) bool {
			_, err := client.With(mpreg.Timeout(timeout)).Call(t.Context(), "fetch", size)
			return err == nil
		}
	},
	"arguments": func(t *testing.T, dial mpreg.DialFunc) transferCall {
		client, text := congestedClient(t, dial), strings.Repeat("x", 1<<20)
		return func(size int, timeout time.Duration) bool {
			_, err := client.With(mpreg.Timeout(timeout)).Call(t.Context(), "store", text[:size])
			return err == nil
		}
	},
	"JSON results": jsonFetcher,
}

func jsonFetcher(t *testing.T, dial mpreg.DialFunc) transferCall {
	ws, response, err := (&websocket.Dialer{NetDialContext: dial}).DialContext(t.Context(), "ws://node-0", nil)
	testkit.Must(t, err)
	testkit.Must(t, response.Body.Close())
	var reading sync.WaitGroup
	t.Cleanup(func() {
		_ = ws.Close()
		reading.Wait()
	})
	var sizes sync.Map // of the responses, by ID
	reading.Go(func() {
		for {
			_, data, err := ws.ReadMessage()
			if err != nil {
				return
			}
			var id int64
			_, _ = fmt.Sscanf(string(data[:min(len(data), 50)]), `{"role":"rpc-response","u":"%d"`, &id)
			sizes.Store(id, len(data))
		}
	})
	var lastID atomic.Int64
	writing := make(chan struct{}, 1)
	return func(size int, timeout time.Duration) bool {
		id, expired := lastID.Add(1), time.After(timeout)
		writing <- struct{}{}
		err := ws.WriteMessage(websocket.TextMessage,
			fmt.Appendf(nil, `{"role":"rpc","u":"%d","timeout_ms":%d,"cmds":[{"name":"a","fun":"fetch","args":[%d]}]}`, id, timeout.Milliseconds(), size))
		<-writing
		<-expired
		got, ok := sizes.Load(id)
		return err == nil && ok && got.(int) > size
	}
}

// usefulShare starts calls at a multiple of the link's capacity. It returns the share of that capacity which successful
// calls use once the backlog has built up.
func usefulShare(call transferCall, size int, timeout time.Duration, load float64) float64 {
	warmUp, span := 6*timeout, 6*time.Second
	var calls sync.WaitGroup
	var bytes atomic.Int64
	gap := time.Duration(float64(size) / congestedRate / load * float64(time.Second))
	for at := time.Duration(0); at < warmUp+span+timeout; at += gap {
		calls.Go(func() {
			if call(size, timeout) && at >= warmUp && at < warmUp+span {
				bytes.Add(int64(size))
			}
		})
		testkit.Pass(gap)
	}
	calls.Wait()
	return float64(bytes.Load()) / (congestedRate * span.Seconds())
}

func TestOverloadedLinkStaysUseful(t *testing.T) {
	testkit.Large(t)
	for kind, connect := range transferKinds {
		for _, row := range []struct {
			size    int
			timeout time.Duration
		}{{20_000, time.Second}, {100_000, 500 * time.Millisecond}, {100_000, 3 * time.Second}, {300_000, time.Second}} {
			for _, load := range []float64{0.9, 1.2, 3} {
				t.Run(fmt.Sprintf("%s/%d bytes in %v/load %v", kind, row.size, row.timeout, load), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						got := usefulShare(connect(t, congestedNode(t)), row.size, row.timeout, load)
						if want := min(load-0.05, 0.8); got < want || load < 1 && got < load-0.05 {
							t.Errorf("successful calls use %.2f of the link", got)
						}
						t.Logf("share %.2f", got)
					})
				})
			}
		}
	}
}

// TestPatientCallsOnOverloadedLink mixes the calls that overload a link with those that can wait, or have no deadline. One
// is larger than the queue.
func TestPatientCallsOnOverloadedLink(t *testing.T) {
	testkit.Large(t)
	for _, size := range []int{20_000, 100_000} {
		t.Run(fmt.Sprint(size, " bytes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client := congestedClient(t, congestedNode(t))
				var patient sync.WaitGroup
				for _, size := range []int{100, 20_000, 100_000, 1_500_000} {
					for _, view := range []*mpreg.Client{client, client.With(mpreg.Timeout(time.Minute))} {
						patient.Go(func() {
							testkit.Pass(3 * time.Second)
							ctx, cancel := context.WithCancel(t.Context())
							defer time.AfterFunc(9*time.Second, cancel).Stop() // before the overload ends
							if _, err := view.Call(ctx, "fetch", size); err != nil {
								t.Errorf("a patient call of %d bytes: %v", size, err)
							}
						})
					}
				}
				hasty := func(size int, timeout time.Duration) bool {
					_, err := client.With(mpreg.Timeout(timeout)).Call(t.Context(), "fetch", size)
					return err == nil
				}
				if got := usefulShare(hasty, size, time.Second, 3); got < 0.5 {
					t.Errorf("successful calls use %.2f of the link", got)
				}
				patient.Wait()
			})
		})
	}
}

// TestSlowCallsKeepTheirOrder has callers that each wait for most of their timeout. Serving the newest first would fail some.
func TestSlowCallsKeepTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fetch := transferKinds["results"](t, congestedNode(t))
		var callers sync.WaitGroup
		for range 20 {
			callers.Go(func() {
				for range 4 {
					if !fetch(100_000, 2500*time.Millisecond) {
						t.Error("a call has timed out")
					}
				}
			})
		}
		callers.Wait()
	})
}

// A result that exceeds the queue arrives although smaller ones never let that become empty.
func TestLargeResultBesideSmallerOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fetch := transferKinds["results"](t, congestedNode(t))
		var done atomic.Bool
		var others sync.WaitGroup
		for range 3 {
			others.Go(func() {
				for !done.Load() {
					if !fetch(200_000, 3*time.Second) {
						t.Error("a smaller result has timed out")
					}
				}
			})
		}
		testkit.Pass(time.Second)
		if !fetch(3<<20, 15*time.Second) { // with a quarter of the link it takes 10 s
			t.Error("the large result has timed out")
		}
		done.Store(true)
		others.Wait()
	})
}

// In both protocols, the time that a large request takes to arrive counts against its timeout.
func TestTransitCountsAgainstTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial, text := congestedNode(t), strings.Repeat("x", 2*congestedRate)
		left, err := mpreg.Call[time.Duration](t.Context(), congestedClient(t, dial).With(mpreg.Timeout(10*time.Second)), "time left", text)
		testkit.Must(t, err)

		ws, response, err := (&websocket.Dialer{NetDialContext: dial}).DialContext(t.Context(), "ws://node-0", nil)
		testkit.Must(t, err)
		testkit.Must(t, response.Body.Close())
		defer ws.Close()
		testkit.Must(t, ws.WriteMessage(websocket.TextMessage,
			[]byte(`{"role":"rpc","u":"1","timeout_ms":10000,"cmds":[{"name":"left","fun":"time left","args":["`+text+`"]}]}`)))
		var inJSON struct{ R struct{ Left time.Duration } }
		testkit.Must(t, ws.ReadJSON(&inJSON))

		if left.Round(time.Second) != 8*time.Second || inJSON.R.Left.Round(time.Second) != 8*time.Second {
			t.Errorf("the function has %v in frames and %v in JSON, want 8 s", left, inJSON.R.Left)
		}

		testkit.Must(t, ws.WriteMessage(websocket.TextMessage,
			[]byte(`{"role":"rpc","u":"2","timeout_ms":1000,"cmds":[{"name":"left","fun":"time left","args":["`+text+`"]}]}`)))
		_, expired, err := ws.ReadMessage()
		testkit.Must(t, err)
		if !strings.Contains(string(expired), `"code":1007`) || !strings.Contains(string(expired), `"executed":"no"`) {
			t.Errorf("a request that has expired on its way got %s, want deadline_exceeded", expired)
		}
	})
}
