package protocoltest_test

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/wire"
)

// itemMessage is an item of a stream in JSON.
type itemMessage struct {
	Role, U, Name string
	N             int
	Item          any
}

// streaming serves three functions: count(n), which yields 1 to n and records
// in yielded how far it got; fail, which fails after two items; and add.
func streaming(t *testing.T, yielded *atomic.Int64) *mpreg.Server {
	s := nodetest.Serve(t, mpreg.Config{Name: "n1"})
	testkit.Must(t, s.Register("count", func(ctx context.Context, n int) iter.Seq2[int, error] {
		return func(yield func(int, error) bool) {
			for i := 1; i <= n; i++ {
				yielded.Store(int64(i))
				if !yield(i, nil) {
					yielded.Store(-1)
					return
				}
			}
		}
	}))
	testkit.Must(t, s.Register("fail", func() iter.Seq2[string, error] {
		return func(yield func(string, error) bool) {
			_ = yield("a", nil) && yield("b", nil) && yield("", errors.New("no more"))
		}
	}))
	testkit.Must(t, s.Register("add", func(a, b int) int { return a + b }))
	return s
}

// said returns all messages that a node answers with, up to the response.
func said(s *testkit.Socket, message string) []string {
	s.T.Helper()
	s.Send(message)
	var list []string
	for {
		a := s.Receive()
		list = append(list, a.Text)
		if a.Role == "rpc-response" {
			return list
		}
	}
}

// TestJSONStreams: the items of a stream come before its response, over JSON too.
func TestJSONStreams(t *testing.T) {
	var yielded atomic.Int64
	ws := testkit.Dial(t, streaming(t, &yielded).URL(), websocket.Dialer{})
	for _, row := range []struct {
		name, message string
		want          []string
	}{
		{
			"a stream", `{"role":"rpc","u":"2","stream":true,"cmds":[{"name":"count","fun":"count","args":[3]}]}`,
			[]string{
				`{"role":"rpc-item","u":"2","name":"count","n":0,"item":1}`,
				`{"role":"rpc-item","u":"2","name":"count","n":1,"item":2}`,
				`{"role":"rpc-item","u":"2","name":"count","n":2,"item":3}`,
				`{"role":"rpc-response","u":"2","r":{"count":null},"error":null,"items":3}`,
			},
		},
		{
			"no items", `{"role":"rpc","u":"2","stream":true,"cmds":[{"name":"c","fun":"count","args":[0]}]}`,
			[]string{`{"role":"rpc-response","u":"2","r":{"c":null},"error":null,"items":0}`},
		},
		{
			"a single result is one item", `{"role":"rpc","u":"2","stream":true,"cmds":[{"name":"a","fun":"add","args":[1,2]}]}`,
			[]string{
				`{"role":"rpc-item","u":"2","name":"a","n":0,"item":3}`,
				`{"role":"rpc-response","u":"2","r":{"a":null},"error":null,"items":1}`,
			},
		},
		{
			"unless a stream is asked for, the result is a list", `{"role":"rpc","u":"2","cmds":[{"name":"c","fun":"count","args":[3]}]}`,
			[]string{`{"role":"rpc-response","u":"2","r":{"c":[1,2,3]},"error":null}`},
		},
		{
			"after other commands", `{"role":"rpc","u":"2","stream":true,"cmds":[{"name":"n","fun":"add","args":[1,1]},{"name":"c","fun":"count","args":["n"]}]}`,
			[]string{
				`{"role":"rpc-item","u":"2","name":"c","n":0,"item":1}`,
				`{"role":"rpc-item","u":"2","name":"c","n":1,"item":2}`,
				`{"role":"rpc-response","u":"2","r":{"c":null},"error":null,"items":2}`,
			},
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			if diff := cmp.Diff(row.want, said(ws, row.message)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// TestJSONStreamFails: the error of a stream comes after its items. If a
// request can't be a stream, it is refused before anything runs.
func TestJSONStreamFails(t *testing.T) {
	var yielded atomic.Int64
	ws := testkit.Dial(t, streaming(t, &yielded).URL(), websocket.Dialer{})
	got := said(ws, `{"role":"rpc","u":"3","stream":true,"cmds":[{"name":"f","fun":"fail"}]}`)
	if len(got) != 3 || !strings.Contains(got[2], `"code":1003,"message":"no more"`) || !strings.Contains(got[2], `"executed":"yes"`) {
		t.Errorf("got %v", got)
	}
	got = said(ws, `{"role":"rpc","u":"3","stream":true,"cmds":[{"name":"a","fun":"count","args":[1]},{"name":"b","fun":"count","args":[1]}]}`)
	if len(got) != 1 || !strings.Contains(got[0], `"code":1004`) || yielded.Load() != 0 {
		t.Errorf("two leaves: got %v", got)
	}
	ws.Alive()
}

// TestJSONWindow: with a window, no more items are under way than the caller
// has allowed. A cancel ends the function.
func TestJSONWindow(t *testing.T) {
	var yielded atomic.Int64
	ws := testkit.Dial(t, streaming(t, &yielded).URL(), websocket.Dialer{})
	ws.Send(`{"role":"rpc","u":"4","stream":true,"window":2,"cmds":[{"name":"c","fun":"count","args":[1000]}]}`)
	next := func(n int) {
		t.Helper()
		var got itemMessage
		testkit.Must(t, json.Unmarshal([]byte(ws.Receive().Text), &got))
		if diff := cmp.Diff(itemMessage{"rpc-item", "4", "c", n, float64(n + 1)}, got); diff != "" {
			t.Error(diff)
		}
	}
	next(0)
	next(1)
	ws.Alive() // no other message is on its way
	ws.Send(`{"role":"ack","u":"4","n":3}`)
	for n := 2; n < 5; n++ {
		next(n)
	}
	ws.Alive()
	if got := yielded.Load(); got > 6 {
		t.Errorf("the function has yielded %d items for 5 that were allowed", got)
	}
	ws.Send(`{"role":"cancel","u":"4"}`)
	if a := ws.Receive(); a.Error == nil || a.Error.Code != int(mpreg.Canceled) {
		t.Errorf("after a cancel: %s", a.Text)
	}
	testkit.Eventually(t, "the function to end", func() bool { return yielded.Load() == -1 })
	for _, ack := range []string{`{"role":"ack","u":"4","n":3}`, `{"role":"ack","u":"nobody","n":1}`} {
		ws.Send(ack) // it crossed with the end, which is not an error
	}
	for _, bad := range []string{
		`{"role":"ack","u":"bad","n":0}`, `{"role":"ack","u":"bad","n":1073741825}`,
		`{"role":"rpc","u":"bad","stream":true,"window":1073741825,"cmds":[{"name":"c","fun":"count","args":[1]}]}`,
	} {
		ws.Send(bad)
		if a := ws.Receive(); a.U != "bad" || a.Error == nil || a.Error.Code != int(mpreg.InvalidRequest) {
			t.Errorf("%s: got %s, want U %q and invalid_request", bad, a.Text, "bad")
		}
	}
	ws.Alive()
}

// TestItemOverLimit: an item that is larger than a message may be ends its stream, with the error
// for a limit. The items before it are there.
func TestItemOverLimit(t *testing.T) {
	const most = 100_000
	s := nodetest.Serve(t, mpreg.Config{Name: "n1", MaxMessageBytes: most})
	testkit.Must(t, s.Register("grow", func() iter.Seq2[string, error] {
		return func(yield func(string, error) bool) {
			_ = yield("a", nil) && yield(strings.Repeat("b", most), nil)
		}
	}))
	check := func(code int, details map[string]any) {
		t.Helper()
		if code != int(mpreg.ResourceExhausted) || details["limit"] != "message_bytes" || details["executed"] != "yes" {
			t.Errorf("got code %d, details %v", code, details)
		}
	}
	ws := testkit.Dial(t, s.URL(), websocket.Dialer{})
	ws.Send(`{"role":"rpc","u":"1","stream":true,"cmds":[{"name":"g","fun":"grow"}]}`)
	if got, want := ws.Next(), `{"role":"rpc-item","u":"1","name":"g","n":0,"item":"a"}`; got != want {
		t.Errorf("got %s, want %v", got, want)
	}
	a := ws.Receive()
	if a.Error == nil {
		t.Fatalf("got %s", a.Text)
	}
	check(a.Error.Code, a.Error.Details)
	p := clientAt(t, s)
	p.send(frame(wire.KindCall, 0, 7, []byte("\x00\x00\x04grow\x00\x00\x01\x08\x02\x00\x00\x00\x00")...))
	p.receive(wire.KindItem)
	e := p.rejected(7, mpreg.ResourceExhausted)
	check(int(e.Code), e.WireDetails())
}

// An ack counts although it arrives while its request is still being decoded.
func TestEarlyAck(t *testing.T) {
	ws := testkit.Dial(t, streaming(t, new(atomic.Int64)).URL(), websocket.Dialer{})
	padding := strings.Repeat(" ", 1<<20)
	for _, u := range []string{"1", "2", "3"} {
		ws.Send(`{"role":"rpc","u":"` + u + `","stream":true,"window":1,` + padding + `"cmds":[{"name":"c","fun":"count","args":[3]}]}`)
		if got := said(ws, `{"role":"ack","u":"`+u+`","n":2}`); len(got) != 4 {
			t.Errorf("got %q, want three items and the response", got)
		}
	}
}
