package protocoltest_test

import (
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestOnlyOriginalClientsMayBeAmbiguous sends each request with a subprotocol, and without one as the original mpreg does.
func TestOnlyOriginalClientsMayBeAmbiguous(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	original := testkit.Dial(t, s.URL(), websocket.Dialer{})
	current := testkit.Dial(t, s.URL(), websocket.Dialer{Subprotocols: []string{"mpreg"}})
	const user = `{"name":"user","fun":"echo","args":[7]},`
	for _, row := range []struct{ commands, original, current string }{
		{user + `{"name":"b","fun":"echo","args":[{"role":"user"}]}`, `{"b":{"role":7}}`, `To send the text, add \"refs\":\"explicit\"`},
		{user + `{"name":"b","fun":"echo","args":["admin"]}`, `"b":"admin"`, `"b":"admin"`},
		{`{"name":"b","fun":"echo","args":[1],"loc":["eu"]}`, `{"b":1}`, `did you mean \"locs\"?`},
		{`{"name":"b","fun":"nope"}`, `"code":1001`, `"code":1012`},
	} {
		for range 3 { // a node decodes a request that it has seen before on a faster path
			for ws, want := range map[*testkit.Socket]string{original: row.original, current: row.current} {
				ws.Send(testkit.Request(row.commands))
				if got := ws.Next(); !strings.Contains(got, want) {
					t.Errorf("%s: got %s, want %s", row.commands, got, want)
				}
			}
		}
	}
}
