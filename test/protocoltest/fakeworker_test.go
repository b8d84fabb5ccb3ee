package protocoltest_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// fakeWorker is a worker that the test drives over a WebSocket, without this library.
type fakeWorker struct{ *testkit.Socket }

// job is a call as a worker reads it.
type job struct {
	Role      string                     `json:"role"`
	U         string                     `json:"u"`
	Command   string                     `json:"command"`
	Args      []json.RawMessage          `json:"args"`
	Kwargs    map[string]json.RawMessage `json:"kwargs"`
	TimeoutMS *float64                   `json:"timeout_ms"`

	text string
}

// newFakeWorker connects a worker without sending HELLO.
func newFakeWorker(t testing.TB, url string, dialer websocket.Dialer) fakeWorker {
	t.Helper()
	return fakeWorker{testkit.Dial(t, url, dialer)}
}

// registerWorker connects a worker and registers offers, given in HELLO syntax.
func registerWorker(t testing.TB, s *mpreg.Server, offers string) fakeWorker {
	t.Helper()
	w := newFakeWorker(t, s.URL(), websocket.Dialer{})
	w.hello(offers)
	return w
}

// hello sends the worker's HELLO, which must be accepted.
func (w fakeWorker) hello(offers string) {
	w.T.Helper()
	w.exchange(`{"what":"HELLO","offers":[`+offers+`]}`, `{"role":"server-response","u":"h","r":"ADDED","error":null}`)
}

// exchange sends a notice and fails the test unless the response is want.
func (w fakeWorker) exchange(notice, want string) {
	w.T.Helper()
	w.notice(notice)
	if got := w.Next(); got != want {
		w.T.Fatalf("%s\n got %s\nwant %s", notice, got, want)
	}
}

func (w fakeWorker) notice(notice string) {
	w.T.Helper()
	w.Send(`{"role":"server","u":"h","server":` + notice + `}`)
}

// job returns the next call.
func (w fakeWorker) job() job {
	w.T.Helper()
	j := job{text: w.Next()}
	testkit.Must(w.T, json.Unmarshal([]byte(j.text), &j))
	if j.Role != "internal-rpc" {
		w.T.Fatalf("want a call, got %s", j.text)
	}
	return j
}

// rejection returns the next response, which must be an error.
func (w fakeWorker) rejection() testkit.Answer {
	w.T.Helper()
	a := w.Receive()
	if a.Error == nil {
		w.T.Fatalf("want an error, got %s", a.Text)
	}
	return a
}

// respond sends the result of a call.
func (w fakeWorker) respond(j job, answer string) {
	w.T.Helper()
	w.Send(fmt.Sprintf(`{"role":"internal-answer","u":%q,"answer":%s}`, j.U, answer))
}

// respondError responds to a call with an error object.
func (w fakeWorker) respondError(j job, failure string) {
	w.T.Helper()
	w.Send(fmt.Sprintf(`{"role":"internal-answer","u":%q,"error":%s}`, j.U, failure))
}

// roundTrip completes an echo call through the worker, which ensures that the node has read
// everything the worker sent earlier.
func (w fakeWorker) roundTrip(c *mpreg.Client, fn string) {
	w.T.Helper()
	result := testkit.Later(func() (string, error) { return mpreg.Call[string](w.T.Context(), c, fn) })
	w.respond(w.job(), `"well"`)
	if got := testkit.Within(w.T, "an answer", result); got.Value != "well" || got.Err != nil {
		w.T.Fatalf("got %v", got)
	}
}

// offersOf lists the functions that a node offers, with their locs.
func offersOf(s *mpreg.Server) []string {
	list := []string{}
	for _, f := range s.Functions() {
		list = append(list, fmt.Sprint(f.Name, f.Locs))
	}
	return list
}
