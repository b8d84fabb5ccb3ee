package protocoltest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestProgress checks that a client that asks for progress messages gets one at the start, during an upload, and
// before a large message.
func TestProgress(t *testing.T) {
	t.Parallel()
	const idle = `{"role":"progress","bytes":0}`
	s := nodetest.Serve(t, mpreg.Config{})
	dialer := websocket.Dialer{Subprotocols: []string{"mpreg", "mpreg.progress"}, WriteBufferSize: 256}
	ws, response, err := dialer.DialContext(t.Context(), s.URL(), nil)
	testkit.Must(t, err)
	defer response.Body.Close()
	messages := make(chan string)
	go func() {
		defer close(messages)
		for _, data, err := ws.ReadMessage(); err == nil; _, data, err = ws.ReadMessage() {
			messages <- string(data)
		}
	}()
	defer func() {
		_ = ws.Close()
		for range messages {
			continue
		}
	}()
	if got := testkit.Within(t, "the first message", messages); got != idle || ws.Subprotocol() != "mpreg" {
		t.Fatalf("got %s with the subprotocol %s", got, ws.Subprotocol())
	}

	upload, err := ws.NextWriter(websocket.TextMessage)
	testkit.Must(t, err)
	fmt.Fprintf(upload, `{"role":"rpc","u":"1","cmds":[{"name":"a","fun":"echo","args":["%s`, strings.Repeat("x", 70<<10))
	testkit.Eventually(t, "a progress message during the upload", func() bool {
		fmt.Fprint(upload, strings.Repeat("x", 300))
		select {
		case got := <-messages:
			return got == idle
		default:
			return false
		}
	})
	fmt.Fprint(upload, `"]}]}`)
	testkit.Must(t, upload.Close())

	notice := idle
	for notice == idle {
		notice = testkit.Within(t, "the notice", messages)
	}
	size := len(testkit.Within(t, "the response", messages))
	if want := fmt.Sprintf(`{"role":"progress","bytes":%d}`, size); notice != want {
		t.Errorf("got %.100s, want %s", notice, want)
	}
}
