package clienttest_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestLostCall: the answer to a call whose connection was lost does not go to a call of the next connection
// that has the same id.
func TestLostCall(t *testing.T) {
	eachLanguage(t, func(t *testing.T, l language) {
		sockets := make(chan *testkit.Socket, 2)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			ws, err := (&websocket.Upgrader{Subprotocols: websocket.Subprotocols(r)}).Upgrade(w, r, nil)
			if err == nil {
				sockets <- &testkit.Socket{T: t, Conn: ws}
			}
		}))
		defer server.Close()
		worker := l.worker()
		worker.Env = append(worker.Env, "MPREG_URL=ws"+strings.TrimPrefix(server.URL, "http"), "MPREG_SUPERVISED=1")
		life, err := worker.StdinPipe()
		testkit.Must(t, err)
		worker.Stderr = io.Discard
		testkit.Must(t, worker.Start())
		call := func(seconds string) *testkit.Socket {
			s := testkit.Within(t, "a connection", sockets)
			if hello := s.Next(); !strings.Contains(hello, `"HELLO"`) {
				t.Fatalf("got %s, want the text %s", hello, `"HELLO"`)
			}
			s.Send(`{"role":"server-response","u":"hello","r":"ADDED","error":null}`)
			s.Send(fmt.Sprintf(`{"role":"internal-rpc","u":"w1","command":"%s_sleep","args":[%s],"kwargs":{},"locs":[]}`, strings.ToLower(l.name), seconds))
			return s
		}
		testkit.Must(t, call("0.5").Close())
		s := call("1.5")
		if answer := strings.ReplaceAll(s.Next(), " ", ""); !strings.Contains(answer, `"answer":1.5`) {
			t.Errorf("got %s, want the text %s", answer, `"answer":1.5`)
		}
		testkit.Must(t, life.Close())
		if goodbye := s.Next(); !strings.Contains(goodbye, `"GOODBYE"`) {
			t.Errorf("got %s, want the text %s", goodbye, `"GOODBYE"`)
		}
		_ = s.Close()
		testkit.Must(t, worker.Wait())
	})
}
