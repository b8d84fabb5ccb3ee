package testkit

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/gorilla/websocket"
)

// Worker is a worker of the JSON protocol that the test drives message by message, without this library.
// Its methods take JSON text. It is not safe for concurrent use.
type Worker struct{ *Socket }

// WorkerCall is a call as a worker receives it.
type WorkerCall struct {
	Role      string                     `json:"role"`
	U         string                     `json:"u"`
	Command   string                     `json:"command"`
	Args      []json.RawMessage          `json:"args"`
	Kwargs    map[string]json.RawMessage `json:"kwargs"`
	TimeoutMS *float64                   `json:"timeout_ms"`

	Text string `json:"-"` // the message as it came
}

// DialWorker connects a worker that has not registered yet.
func DialWorker(t testing.TB, url string, dialer websocket.Dialer) Worker {
	t.Helper()
	return Worker{Dial(t, url, dialer)}
}

// RegisterWorker connects a worker and calls [Worker.Register].
func RegisterWorker(t testing.TB, url, offers string) Worker {
	t.Helper()
	w := DialWorker(t, url, websocket.Dialer{})
	w.Register(offers)
	return w
}

// Register sends a HELLO with a comma-separated list of offers, which the node must accept. Calls that were waiting for
// the functions can arrive before the response. They are kept for [Worker.NextCall].
func (w Worker) Register(offers string) {
	w.T.Helper()
	w.Notify(`{"what":"HELLO","offers":[` + offers + `]}`)
	var calls []string
	got := w.Next()
	for strings.HasPrefix(got, `{"role":"internal-rpc",`) {
		calls = append(calls, got)
		got = w.Next()
	}
	w.unread = calls
	const want = `{"role":"server-response","u":"h","r":"ADDED","error":null}`
	if got != want {
		w.T.Fatalf("HELLO with %s: got %s, want %s", offers, got, want)
	}
}

// Exchange sends a notice and fails the test unless the response is want.
func (w Worker) Exchange(notice, want string) {
	w.T.Helper()
	w.Notify(notice)
	got := w.Next()
	if got != want {
		w.T.Fatalf("%s\n got %s\nwant %s", notice, got, want)
	}
}

// Notify sends a notice, such as HELLO or GOODBYE, with the ID "h".
func (w Worker) Notify(notice string) {
	w.T.Helper()
	w.Send(`{"role":"server","u":"h","server":` + notice + `}`)
}

// Rejection returns the next response, which must be an error.
func (w Worker) Rejection() Answer {
	w.T.Helper()
	a := w.Receive()
	if a.Error == nil {
		w.T.Fatalf("want an error, got %s", a.Text)
	}
	return a
}

// NextCall returns the next message, which must be a call.
func (w Worker) NextCall() WorkerCall {
	w.T.Helper()
	call := WorkerCall{Text: w.Next()}
	Must(w.T, json.Unmarshal([]byte(call.Text), &call))
	if call.Role != "internal-rpc" {
		w.T.Fatalf("want a call, got %s", call.Text)
	}
	return call
}

// Respond sends the result of a call.
func (w Worker) Respond(call WorkerCall, result string) {
	w.T.Helper()
	w.answer(call, "answer", result)
}

// RespondError fails a call with an error object.
func (w Worker) RespondError(call WorkerCall, failure string) {
	w.T.Helper()
	w.answer(call, "error", failure)
}

// SendItem sends an item of a call's stream.
func (w Worker) SendItem(call WorkerCall, item string) {
	w.T.Helper()
	w.answer(call, "item", item)
}

// EndStream ends a call's stream after that many items.
func (w Worker) EndStream(call WorkerCall, items int) {
	w.T.Helper()
	w.answer(call, "items", strconv.Itoa(items))
}

func (w Worker) answer(call WorkerCall, key, value string) {
	w.T.Helper()
	w.Send(fmt.Sprintf(`{"role":"internal-answer","u":%q,%q:%s}`, call.U, key, value))
}
