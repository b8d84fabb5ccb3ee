package releasetest_test

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestAttachments checks that the nodes and Go clients of early releases, which drop unknown CBOR tags, never
// take a typed array for bytes, or a decimal for a list. TestSDKsWithReleasedNodes covers later releases.
func TestAttachments(t *testing.T) {
	// A float32 array, the decimal 19.90 and a UUID.
	tagged, _ := hex.DecodeString("83" + "d855480000c03f00002040" + "c482211907c6" + "d82550000102030405060708090a0b0c0d0e0f")
	const id = "00010203-0405-0607-0809-0a0b0c0d0e0f"
	const kind = "[]interface {} [[1.5 2.5] 19.9 " + id + "]"
	eachReleaseBefore(t, thirdRelease, func(t *testing.T, old, _ *version) {
		released := serve(t, old, "old-1", settings{})
		s := nodetest.Serve(t, mpreg.Config{Name: "new-1", Peers: []string{released.url}, KeepBytes: 1})
		dialer := websocket.Dialer{Subprotocols: []string{"mpreg", "mpreg.cbor"}}
		if got := testkit.Dial(t, released.url, dialer).Subprotocol(); got != "mpreg" {
			t.Errorf("the released node selected %q", got)
		}
		worker, caller := talk{testkit.Dial(t, s.URL(), dialer)}, talk{testkit.Dial(t, s.URL(), dialer)}
		worker.say(`{"role":"server","u":"h","server":{"what":"HELLO","offers":[{"fun":"make","signature":"(n: int = 0) -> list"}]}}`)
		worker.hear(`{"r":"ADDED"}`)
		attach := func(c talk, text, pointer string) {
			text = fmt.Sprintf(`{%s,"cbor":[[%q,%d]]}`, text, pointer, len(tagged))
			message := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(text))), text...)
			testkit.Must(t, c.WriteMessage(websocket.BinaryMessage, append(message, tagged...)))
		}
		answer := func() {
			attach(worker, `"role":"internal-answer","answer":null,"u":"`+worker.called(`{"command":"make"}`)+`"`, "/answer")
		}

		attach(caller, `"role":"rpc","u":"1","wait_for_route":true,"cmds":[{"name":"a","fun":"kind","args":[null]}]`, "/cmds/0/args/0")
		caller.hear(`{"r":{"a":"` + kind + `"}}`)

		// The released node fetches the result, as the coordinator or for a command that the new node sends.
		for _, c := range []talk{dial(t, released), caller} {
			c.say(`{"role":"rpc","u":"2","wait_for_route":true,"cmds":[{"name":"a","fun":"make"},{"name":"b","fun":"kind","args":["a"]},` +
				`{"name":"c","fun":"kind","args":["a.0.1"]}]}`)
			answer()
			c.hear(`{"r":{"b":"` + kind + `","c":"float64 2.5"}}`)
		}

		// A Go type may write the same tags. Its bytes reach a released node and come back unchanged, and today's
		// node decodes them as a released one does.
		s.MustRegister("keep", func(v mpreg.Value) mpreg.Value { return v })
		s.MustRegister("show", func(x any) string { return fmt.Sprintf("%T %v", x, x) })
		for _, url := range []string{released.url, s.URL()} {
			client := nodetest.Connect(t, url, mpreg.WithoutDiscovery(), mpreg.WithCodec(codec.CBOR{}), mpreg.WaitForRoute(), mpreg.Timeout(patience))
			own := codec.Raw(codec.CBOR{}, tagged)
			for _, function := range []string{"same", "keep"} {
				if got, err := client.Call(t.Context(), function, own); err != nil || !bytes.Equal(got.Bytes(), tagged) {
					t.Errorf("%s through %s: got %x, %v", function, url, got.Bytes(), err)
				}
			}
			want, err := mpreg.Call[string](t.Context(), client, "kind", own)
			testkit.Must(t, err)
			if got, err := mpreg.Call[string](t.Context(), client, "show", own); err != nil || got != want {
				t.Errorf("through %s: got %q, %v, want %q", url, got, err, want)
			}
			testkit.Must(t, client.Close())
		}

		command := start(t, "", "env", "MPREG_URL="+s.URL(), old.command, "call", "-o", "json", "make")
		answer()
		if got := strings.Join(strings.Fields(command.rest()), ""); got != `[[1.5,2.5],19.9,"`+id+`"]` {
			t.Errorf("the released Go client got %s", got)
		}
		released.leave()
	})
}
