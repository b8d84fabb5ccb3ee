package protocoltest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestCanceledCallKeepsSlot: a worker that answers canceled calls gets no other call until it has.
func TestCanceledCallKeepsSlot(t *testing.T) {
	for name, final := range map[string]string{"call": `"answer":1`, "stream": `"items":1`, "malformed": `"error":1`} {
		t.Run(name, func(t *testing.T) {
			s := nodetest.Serve(t, mpreg.Config{})
			w := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
			w.Exchange(`{"what":"HELLO","answers_canceled":true,"offers":[{"fun":"f","max_concurrent":1}]}`,
				`{"role":"server-response","u":"h","r":"ADDED","error":null}`)
			caller := testkit.Dial(t, s.URL(), websocket.Dialer{})
			caller.Send(fmt.Sprintf(`{"role":"rpc","u":"1","stream":%t,"cmds":[{"name":"a","fun":"f"}]}`, name == "stream"))
			first := w.NextCall()
			caller.Send(`{"role":"cancel","u":"1"}`)
			if got := caller.Receive(); got.Error == nil || got.Error.Code != int(mpreg.Canceled) || !strings.Contains(w.Next(), `"cancel"`) {
				t.Fatalf("got %s, want canceled and the text %s", got.Text, `"cancel"`)
			}
			queue := callQueue{t, s}
			second := queue.call(t.Context(), "f")
			w.Send(`{"role":"internal-answer","u":"` + first.U + `","item":1}`)
			w.Exchange(`{"what":"STATUS"}`, `{"role":"server-response","u":"h","r":"STATUS","error":null}`)
			if queue.queued() != 1 {
				t.Fatal("an item released the slot")
			}
			w.Send(`{"role":"internal-answer","u":"` + first.U + `",` + final + `}`)
			var next testkit.WorkerCall
			for next.Role != "internal-rpc" { // a malformed answer is also rejected
				testkit.Must(t, json.Unmarshal([]byte(w.Next()), &next))
			}
			w.Respond(next, `"second"`)
			if got := testkit.Within(t, "the second call", second); got.Value != "second" {
				t.Errorf("got %v, want %q", got, "second")
			}
		})
	}
}

// TestCanceledCallCountsAsRunning: a hung function stays visible after its caller has given up.
func TestCanceledCallCountsAsRunning(t *testing.T) {
	for _, end := range []string{"answer", "disconnect"} {
		t.Run(end, func(t *testing.T) {
			s := nodetest.Serve(t, mpreg.Config{})
			running := func() (n int) {
				for _, a := range s.Activity() {
					n += a.Running
				}
				return n
			}
			w := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
			w.Exchange(`{"what":"HELLO","answers_canceled":true,"offers":[{"fun":"f"}]}`,
				`{"role":"server-response","u":"h","r":"ADDED","error":null}`)
			caller := testkit.Dial(t, s.URL(), websocket.Dialer{})
			caller.Send(`{"role":"rpc","u":"1","cmds":[{"name":"a","fun":"f"}]}`)
			call := w.NextCall()
			caller.Send(`{"role":"cancel","u":"1"}`)
			if got := w.Next(); !strings.Contains(got, `"cancel"`) {
				t.Fatalf("got %s, want the text %s", got, `"cancel"`)
			}
			testkit.Eventually(t, "the request to end", func() bool { return s.Status().InFlight == 0 && running() == 1 })
			if end == "answer" {
				w.Respond(call, "1")
			} else {
				w.Close()
			}
			testkit.Eventually(t, "the call to end", func() bool { return running() == 0 })
		})
	}
}

// TestGoodbyeLosesNoCall replaces workers under load. Each leaves as soon as it has read GONE.
func TestGoodbyeLosesNoCall(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	argument := strings.Repeat("x", 32<<10) // takes a while to encode
	var callers []<-chan testkit.Outcome[bool]
	for range 8 {
		callers = append(callers, testkit.Later(func() (bool, error) {
			for {
				if _, err := s.Client().Call(ctx, "f", argument); err != nil {
					return ctx.Err() != nil, err
				}
			}
		}))
	}
	for range 30 {
		w.Respond(w.NextCall(), "1")
		next := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
		next.Notify(`{"what":"HELLO","offers":[{"fun":"f"}]}`)
		first := next.Next() // ADDED or a call; either way it is registered
		w.Notify(`{"what":"GOODBYE"}`)
		serve := func(w testkit.Worker, text string) {
			var j testkit.WorkerCall
			if testkit.Must(t, json.Unmarshal([]byte(text), &j)); j.Role == "internal-rpc" {
				w.Respond(j, "1")
			}
		}
		for text := w.Next(); !strings.Contains(text, `"GONE"`); text = w.Next() {
			serve(w, text)
		}
		w.Exchange(`{"what":"STATUS"}`, `{"role":"server-response","u":"h","r":"STATUS","error":null}`) // no call in between
		testkit.Must(t, w.Close())
		for w = next; !strings.Contains(first, `"ADDED"`); first = w.Next() {
			serve(w, first)
		}
	}
	stop()
	for _, caller := range callers {
		if got := testkit.Within(t, "a caller", caller); !got.Value {
			t.Errorf("a call failed: %v", got.Err)
		}
	}
}

func TestDrainNotice(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{MaxMessageBytes: 1 << 20})
	stop := nodetest.Run(t, s)
	w, other := testkit.DialWorker(t, s.URL(), websocket.Dialer{}), testkit.RegisterWorker(t, s.URL(), `{"fun":"g"}`)
	w.Exchange(`{"what":"HELLO","drain_notice":true,"offers":[{"fun":"f"}]}`,
		`{"role":"server-response","u":"h","r":"ADDED","error":null,"message_bytes":1048576}`)
	result := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), s.Client(), "f") })
	running := w.NextCall()
	stopped := testkit.Later(func() (bool, error) { return true, stop() })
	if got := w.Next(); got != `{"role":"draining"}` {
		t.Fatalf("got %s, want %s", got, `{"role":"draining"}`)
	}
	w.Respond(running, `"done"`)
	if got := testkit.Within(t, "the call", result); got.Value != "done" {
		t.Errorf("got %v, want %q", got, "done")
	}
	for _, worker := range []testkit.Worker{w, other} {
		if _, message, err := worker.ReadMessage(); err == nil {
			t.Errorf("got %s, want the connection to close", message)
		}
	}
	testkit.Must(t, testkit.Within(t, "the drain", stopped).Err)
}

// TestDeclinedCallsMove: when a node's last worker leaves and declines its calls, all of them move to another
// node, however many they are.
func TestDeclinedCallsMove(t *testing.T) {
	const calls = 300
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	var results []<-chan testkit.Outcome[string]
	var jobs []testkit.WorkerCall
	for range calls {
		results = append(results, testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), s.Client(), "f") }))
		jobs = append(jobs, w.NextCall())
	}
	other := nodetest.Serve(t, mpreg.Config{Peers: []string{s.URL()}})
	other.MustRegister("f", func() string { return "moved" })
	nodetest.Acquainted(t, s, other)
	w.Exchange(`{"what":"GOODBYE"}`, `{"role":"server-response","u":"h","r":"GONE","error":null}`)
	for _, j := range jobs {
		w.Send(`{"role":"internal-answer","u":"` + j.U + `","executed":"no","error":{"code":1012,"message":"stopping"}}`)
	}
	for _, result := range results {
		if got := testkit.Within(t, "a call", result); got.Value != "moved" {
			t.Fatalf("got %v, want %q", got, "moved")
		}
	}
}
