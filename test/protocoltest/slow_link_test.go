package protocoltest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// slowBytes is what a slow connection delivers per second. A result or call of that size is large.
const slowBytes = 1 << 20

// A slowConn receives at slowBytes per second of fake time.
type slowConn struct{ net.Conn }

func (c slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), 16<<10)])
	testkit.Pass(time.Duration(n) * time.Second / slowBytes)
	return n, err
}

func slowDialer(c *mpregtest.Cluster) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := c.Dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return slowConn{conn}, nil
	}
}

// dialSlowly connects a slow JSON client to a node with the functions f, and get(size), which returns size bytes.
func dialSlowly(t *testing.T) *testkit.Socket {
	c := newQuietCluster(t, 1)
	new(producer).register(c.Node(0).Server())
	c.Node(0).Server().MustRegister("get", func(size int) string { return strings.Repeat("x", size) })
	return testkit.Dial(t, "ws://node-0", websocket.Dialer{NetDialContext: slowDialer(c)})
}

// getRequest asks for size bytes. A timeout of 0 is none.
func getRequest(u string, size int, timeout time.Duration) string {
	return fmt.Sprintf(`{"role":"rpc","u":%q,"timeout_ms":%d,"cmds":[{"name":"g","fun":"get","args":[%d]}]}`, u, timeout.Milliseconds(), size)
}

// bytesBefore returns the size of the messages that precede the first one that contains text.
func bytesBefore(ws *testkit.Socket, text string) (size int) {
	ws.T.Helper()
	for m := ws.Next(); !strings.Contains(m, text); m = ws.Next() {
		size += len(m)
	}
	return size
}

// TestSmallResponseOvertakesJSONStreams: a response waits for a bounded number of bytes, however wide the windows are.
func TestSmallResponseOvertakesJSONStreams(t *testing.T) {
	for name, size := range map[string]int{"small items": 1000, "large items": 100_000} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ws := dialSlowly(t)
				for i := range 8 {
					request := streamRequest(1_000_000, size, `"window":131072,"window_bytes":16777216`)
					ws.Send(strings.Replace(request, `"u":"s"`, fmt.Sprintf(`"u":"%d"`, i), 1))
				}
				streams := make(map[string]int)
				for range slowBytes / size * 2 {
					streams[ws.Receive().U]++
				}
				if len(streams) != 8 {
					t.Errorf("not all streams have had a turn: %v", streams)
				}
				synctest.Wait()
				ws.Send(getRequest("small", 1, 0))
				synctest.Wait()
				if before := bytesBefore(ws, `"u":"small"`); before > slowBytes/2 {
					t.Errorf("%d bytes preceded the response", before)
				}
				_ = ws.Close()
			})
		})
	}
}

// TestSmallResponseOvertakesJSONResults: it waits only for the message that is being written.
func TestSmallResponseOvertakesJSONResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ws := dialSlowly(t)
		for i := range 4 {
			ws.Send(getRequest(fmt.Sprint(i), slowBytes, 0))
		}
		synctest.Wait()
		ws.Send(getRequest("small", 1, 0))
		synctest.Wait()
		if before := bytesBefore(ws, `"u":"small"`); before >= 2*slowBytes {
			t.Errorf("%d bytes preceded the response", before)
		}
		for range 3 {
			if a := ws.Receive(); len(a.R["g"]) != slowBytes+len(`""`) {
				t.Errorf("got %.200s", a.Text)
			}
		}
	})
}

// TestQueuedJSONResultIsWithdrawn: if a request ends while its result waits for the connection, an error replaces the
// result. The function has run, so the error must not deny that.
func TestQueuedJSONResultIsWithdrawn(t *testing.T) {
	for name, test := range map[string]struct {
		size int
		code mpreg.Code
	}{
		"expired large":  {slowBytes, mpreg.DeadlineExceeded},
		"expired small":  {30_000, mpreg.DeadlineExceeded},
		"canceled large": {slowBytes, mpreg.Canceled},
		"canceled small": {30_000, mpreg.Canceled},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ws := dialSlowly(t)
				ws.Send(getRequest("first", slowBytes, 0))
				synctest.Wait()
				if test.code == mpreg.DeadlineExceeded {
					ws.Send(getRequest("queued", test.size, 100*time.Millisecond))
				} else {
					ws.Send(getRequest("queued", test.size, 0))
					synctest.Wait()
					ws.Send(`{"role":"cancel","u":"queued"}`)
				}
				if a := ws.Receive(); a.U != "first" || a.Error != nil {
					t.Fatalf("got %.200s, want U %q", a.Text, "first")
				}
				a := ws.Receive()
				if a.U != "queued" || a.Error == nil || a.Error.Code != int(test.code) || a.Error.Details["executed"] == "no" {
					t.Errorf("got %.200s, want %v for the queued request, which may have run", a.Text, test.code)
				}
				wantStalled(ws)
			})
		})
	}
}

// A busyWorker's connection needs a second for the call that the node is writing.
type busyWorker struct {
	testkit.Worker
	client   *mpreg.Client
	failures chan error // of calls, as the node's interceptors see them
}

func newBusyWorker(t *testing.T) busyWorker {
	failures := make(chan error, 8)
	record := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			v, err := next(ctx, inv)
			if err != nil {
				failures <- err
			}
			return v, err
		}
	}
	c := mpregtest.NewCluster(t, 1, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
		return []mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet), mpreg.WithInterceptors(record)}
	}))
	w := busyWorker{joinWorker(t, slowDialer(c), true), c.Node(0).Server().Client(), failures}
	w.call(t.Context(), "first", slowBytes)
	return w
}

// wantFailure checks how the next call fails.
func (w busyWorker) wantFailure(code mpreg.Code, executed mpreg.Executed) {
	w.T.Helper()
	e := nodetest.AsError(w.T, testkit.Within(w.T, "a failure", w.failures))
	if e.Code != code || e.Executed != executed {
		w.T.Errorf("got %v, executed %v; want %v, executed %v", e, e.Executed, code, executed)
	}
}

// call queues a call of f(name, padding), with size bytes of padding.
func (w busyWorker) call(ctx context.Context, name string, size int) <-chan testkit.Outcome[mpreg.Value] {
	defer synctest.Wait()
	return testkit.Later(func() (mpreg.Value, error) { return w.client.Call(ctx, "f", name, strings.Repeat("x", size)) })
}

// serve responds to the next call, which must have this name.
func (w busyWorker) serve(name string) testkit.WorkerCall {
	w.T.Helper()
	call := w.NextCall()
	var got string
	testkit.Must(w.T, json.Unmarshal(call.Args[0], &got))
	if got != name {
		w.T.Fatalf("got the call %q, want %q", got, name)
	}
	w.Respond(call, "null")
	return call
}

// wantIdle checks that the node has nothing more to send.
func (w busyWorker) wantIdle() {
	w.T.Helper()
	testkit.Pass(time.Second)
	w.Exchange(`{"what":"STATUS"}`, `{"role":"server-response","u":"h","r":"STATUS","error":null}`)
}

func TestSmallCallOvertakesWorkerCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBusyWorker(t)
		w.call(t.Context(), "second", slowBytes)
		w.call(t.Context(), "third", slowBytes)
		w.call(t.Context(), "small", 1)
		for _, name := range []string{"first", "small", "second", "third"} {
			w.serve(name)
		}
	})
}

// TestQueuedWorkerCallIsWithdrawn: the worker hears nothing of a call that ends before it is written.
func TestQueuedWorkerCallIsWithdrawn(t *testing.T) {
	for name, size := range map[string]int{"small": 1, "large": slowBytes} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newBusyWorker(t)
				expiring, stop := context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer stop()
				canceled, cancel := context.WithCancel(t.Context())
				w.call(expiring, "expired", size)
				w.call(canceled, "canceled", size)
				cancel()
				w.wantFailure(mpreg.Canceled, mpreg.ExecutedNo)
				w.wantFailure(mpreg.DeadlineExceeded, mpreg.ExecutedNo)
				w.serve("first")
				w.wantIdle()
			})
		})
	}
}

// TestWrittenWorkerCallIsCanceled: a call that has started to leave may run, and its cancellation follows it.
func TestWrittenWorkerCallIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBusyWorker(t)
		w.serve("first")
		ctx, cancel := context.WithCancel(t.Context())
		w.call(ctx, "second", slowBytes)
		cancel()
		w.wantFailure(mpreg.Canceled, mpreg.ExecutedMaybe)
		call := w.serve("second")
		if got, want := w.Next(), fmt.Sprintf(`{"role":"cancel","u":%q}`, call.U); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

// TestQueuedWorkerCallOfLostWorker: a call that never left has not run.
func TestQueuedWorkerCallOfLostWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBusyWorker(t)
		outcome := w.call(t.Context(), "queued", 1)
		testkit.Must(t, w.Close())
		if e := nodetest.AsError(t, (<-outcome).Err); e.Executed != mpreg.ExecutedNo {
			t.Errorf("got %v, executed %v", e, e.Executed)
		}
	})
}

// TestWorkerTimeoutExcludesQueueing: timeout_ms is the time that is left when the call is written.
func TestWorkerTimeoutExcludesQueueing(t *testing.T) {
	for name, size := range map[string]int{"small": 1, "large": slowBytes} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newBusyWorker(t)
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				w.call(ctx, "queued", size)
				w.serve("first")
				// The first call took a second, less what the connection buffers.
				if ms := *w.serve("queued").TimeoutMS; ms < 8900 || ms > 9200 {
					t.Errorf("timeout_ms is %v, want about 9000", ms)
				}
			})
		})
	}
}

// TestGoneFollowsQueuedCalls: the response to a GOODBYE is small, but must not overtake the worker's last calls.
func TestGoneFollowsQueuedCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBusyWorker(t)
		w.call(t.Context(), "second", slowBytes)
		w.call(t.Context(), "third", 30_000)
		w.Notify(`{"what":"GOODBYE"}`)
		for range 3 {
			w.Respond(w.NextCall(), "null")
		}
		if got := w.Next(); !strings.Contains(got, `"GONE"`) {
			t.Errorf("got %.200s, want the text %s", got, `"GONE"`)
		}
	})
}
