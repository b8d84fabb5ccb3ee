package protocoltest_test

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// CBOR values in hexadecimal.
const (
	cborBlob   = "420102"
	cborMatrix = "d82882820202d8555000" + "00803f000000400000404000008040" // float32 [[1, 2], [3, 4]]
	cborRow0   = "d855480000803f00000040"
	cborRow1   = "d855480000404000008040"
)

// cborPeer is a client or worker that has negotiated attachments.
type cborPeer struct{ testkit.Worker }

func dialCBOR(t *testing.T, s *mpreg.Server) cborPeer {
	t.Helper()
	w := testkit.DialWorker(t, s.URL(), websocket.Dialer{Subprotocols: []string{"mpreg", "mpreg.cbor"}})
	if w.Subprotocol() != "mpreg.cbor" {
		t.Fatalf("the node selected %q", w.Subprotocol())
	}
	return cborPeer{w}
}

// attach returns the message text with attachments, which are pairs of a pointer and hexadecimal CBOR.
func attach(text string, attachments ...string) []byte {
	var list []string
	var rest []byte
	for i := 0; i < len(attachments); i += 2 {
		data, _ := hex.DecodeString(attachments[i+1])
		list, rest = append(list, fmt.Sprintf("[%q,%d]", attachments[i], len(data))), append(rest, data...)
	}
	text = strings.TrimSuffix(text, "}") + `,"cbor":[` + strings.Join(list, ",") + "]}"
	return append(append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(text))), text...), rest...)
}

func (p cborPeer) send(text string, attachments ...string) {
	p.T.Helper()
	testkit.Must(p.T, p.WriteMessage(websocket.BinaryMessage, attach(text, attachments...)))
}

// received is a message with its attachments in hexadecimal, by pointer.
type received struct {
	text, u string
	values  map[string]string
}

// expect reads a message whose text contains part, and which has exactly the given attachments.
func (p cborPeer) expect(part string, attachments ...string) received {
	p.T.Helper()
	m, want := p.read(), map[string]string{}
	for i := 0; i < len(attachments); i += 2 {
		want[attachments[i]] = attachments[i+1]
	}
	if !strings.Contains(m.text, part) || !reflect.DeepEqual(m.values, want) {
		p.T.Fatalf("got %s with %.200v\nwant %s with %.200v", m.text, m.values, part, want)
	}
	return m
}

func (p cborPeer) read() received {
	p.T.Helper()
	testkit.Must(p.T, p.SetReadDeadline(time.Now().Add(testkit.Patience)))
	kind, text, err := p.ReadMessage()
	testkit.Must(p.T, err)
	var rest []byte
	if kind == websocket.BinaryMessage {
		end := 5 + binary.BigEndian.Uint32(text[1:])
		text, rest = text[5:end], text[end:]
	}
	var head struct {
		U    string
		CBOR [][2]any
	}
	testkit.Must(p.T, json.Unmarshal(text, &head))
	m := received{string(text), head.U, map[string]string{}}
	for _, entry := range head.CBOR {
		size := int(entry[1].(float64))
		m.values[entry[0].(string)], rest = hex.EncodeToString(rest[:size]), rest[size:]
	}
	return m
}

func (p cborPeer) answer(call received, value string) {
	p.T.Helper()
	p.send(`{"role":"internal-answer","u":"`+call.u+`","answer":null}`, "/answer", value)
}

func strictRequest(cmds string) string {
	return `{"role":"rpc","u":"7","refs":"strict","wait_for_route":true,"cmds":[` + cmds + `]}`
}

// eachPlacement runs f with a worker that offers "f" and "g" on the caller's node, on another node, and on
// another node that holds every intermediate result.
func eachPlacement(t *testing.T, f func(t *testing.T, entry *mpreg.Server, caller, worker cborPeer)) {
	for _, name := range []string{"local", "remote", "held"} {
		t.Run(name, func(t *testing.T) {
			var cfg mpreg.Config
			if name == "held" {
				cfg.KeepBytes = 1
			}
			entry := nodetest.Serve(t, cfg)
			home := entry
			if name != "local" {
				cfg.Peers = []string{entry.URL()}
				home = nodetest.Serve(t, cfg)
			}
			entry.MustRegister("sums", func(rows [][]float64) (sums []float64) {
				for _, row := range rows {
					sums = append(sums, row[0]+row[1])
				}
				return sums
			})
			worker := dialCBOR(t, home)
			worker.Register(`{"fun":"f"},{"fun":"g"},{"fun":"binary","accept":"cbor"}`)
			if home != entry {
				nodetest.Acquainted(t, entry, home)
			}
			f(t, entry, dialCBOR(t, entry), worker)
		})
	}
}

func TestAttachedCalls(t *testing.T) {
	large := "5a00030000" + strings.Repeat("7b22", 3<<15)
	eachPlacement(t, func(_ *testing.T, _ *mpreg.Server, caller, worker cborPeer) {
		for _, value := range []string{cborMatrix, large} {
			caller.send(strictRequest(`{"name":"a","fun":"f","args":[1,null],"kwargs":{"k":null}}`), "/cmds/0/args/1", value, "/cmds/0/kwargs/k", cborBlob)
			worker.answer(worker.expect(`"args":[1,null],"kwargs":{"k":null}`, "/args/1", value, "/kwargs/k", cborBlob), value)
			caller.expect(`"r":{"a":null},"error":null`, "/r/a", value)
		}

		caller.Send(`{"role":"rpc","u":"7","stream":true,"cmds":[{"name":"a","fun":"f"}]}`)
		call := worker.expect(`"stream":true`)
		worker.send(`{"role":"internal-answer","u":"`+call.u+`","item":null}`, "/item", cborMatrix)
		caller.expect(`"n":0,"item":null`, "/item", cborMatrix)
		worker.expect(`"ack"`)

		worker.send(`{"role":"rpc","u":"n","on_behalf_of":"`+call.u+`","cmds":[{"name":"a","fun":"g","args":[null]}]}`, "/cmds/0/args/0", cborBlob)
		worker.answer(worker.expect(`"command":"g"`, "/args/0", cborBlob), cborRow0)
		worker.expect(`"u":"n"`, "/r/a", cborRow0)
		worker.Send(`{"role":"internal-answer","u":"` + call.u + `","items":1}`)
		caller.expect(`"items":1`)

		caller.send(strictRequest(`{"name":"a","fun":"sums","args":[null]}`), "/cmds/0/args/0", cborMatrix)
		caller.expect(`"r":{"a":[3.0,7.0]}`)
		caller.send(`{"role":"rpc","u":"7","accept":"cbor","cmds":[{"name":"a","fun":"sums","args":[null]}]}`, "/cmds/0/args/0", cborMatrix)
		caller.expect(`"r":{"a":null}`, "/r/a", "82fb4008000000000000fb401c000000000000")
		caller.Send(`{"role":"rpc","u":"7","accept":"json","cmds":[{"name":"a","fun":"f"}]}`)
		worker.answer(worker.read(), cborBlob)
		caller.expect(`"r":{"a":"AQI="}`)
	})
}

// TestPartsOfAttachedResults merges a row of each result of a fan-out, in a request for a stream.
func TestPartsOfAttachedResults(t *testing.T) {
	const commands = `{"name":"a","fun":"echo","args":[[1,2]]},
		{"name":"b","fun":"f","args":[null],"refs":{"/args/0":["a"]},"for_each":["/args/0"]},
		{"name":"c","fun":"g","args":[null],"refs":{"/args/0":["b"]},"item_paths":{"/args/0":[1]}}`
	eachPlacement(t, func(t *testing.T, _ *mpreg.Server, caller, worker cborPeer) {
		caller.Send(`{"role":"rpc","u":"7","refs":"strict","wait_for_route":true,"stream":true,"cmds":[` + commands + `]}`)
		for range 2 {
			worker.answer(worker.expect(`"command":"f"`), cborMatrix)
		}
		call := worker.read()
		if got := call.values["/args/0"]; !strings.HasSuffix(got, cborRow1+cborRow1) {
			t.Errorf("the list arrived as %s with %s, want the second row of each result", call.text, got)
		}
		worker.answer(call, cborBlob)
		caller.expect(`"role":"rpc-item"`, "/item", cborBlob)
		caller.expect(`"error":null`)
	})
}

// TestAttachedResultsInGraphs: a result keeps its type on every way to a later command, although the request
// is plain JSON.
func TestAttachedResultsInGraphs(t *testing.T) {
	const first = `{"name":"a","fun":"f"},`
	eachPlacement(t, func(t *testing.T, _ *mpreg.Server, caller, worker cborPeer) {
		for second, want := range map[string]string{
			`"args":[null],"refs":{"/args/0":["a"]}`:                                                cborMatrix,
			`"args":[null],"refs":{"/args/0":["a",1]}`:                                              cborRow1,
			`"args":[{"z":null,"a":[1,null]}],"refs":{"/args/0/z":["a",0],"/args/0/a/1":["a",1,0]}`: "ba00000002617a" + cborRow0 + "61619a0000000201fa40400000",
		} {
			caller.Send(strictRequest(first + `{"name":"b","fun":"g",` + second + `}`))
			worker.answer(worker.expect(`"command":"f"`), cborMatrix)
			worker.answer(worker.expect(`"command":"g"`, "/args/0", want), cborBlob)
			caller.expect(`"error":null`, "/r/b", cborBlob)
		}

		// A float would round this number, so it becomes a decimal.
		caller.Send(strictRequest(first + `{"name":"b","fun":"g","args":[[1.00000000000000000001,null]],"refs":{"/args/0/1":["a",0]}}`))
		worker.answer(worker.read(), cborMatrix)
		worker.answer(worker.expect(`"command":"g"`, "/args/0", "9a00000002c4980233c249056bc75e2d63100001"+cborRow0), cborBlob)
		caller.read()

		const each = first + `{"name":"b","fun":"g","args":[null],"refs":{"/args/0":["a"]},"for_each":["/args/0"]}`
		for _, last := range []string{"", `,{"name":"c","fun":"f","args":[null],"refs":{"/args/0":["b"]}}`} {
			caller.Send(strictRequest(each + last))
			worker.answer(worker.read(), cborMatrix)
			for range 2 {
				call := worker.read()
				worker.answer(call, call.values["/args/0"])
			}
			if last == "" {
				caller.expect(`"error":null`, "/r/b", "82"+cborRow0+cborRow1)
				continue
			}
			call := worker.read()
			if got := call.values["/args/0"]; !strings.HasSuffix(got, cborRow0+cborRow1) {
				t.Errorf("the list arrived as %s with %s", call.text, got)
			}
			worker.answer(call, cborBlob)
			caller.expect(`"error":null`, "/r/c", cborBlob)
		}
	})
}

// TestAttachmentsAndOtherCallers: callers without attachments, and the workers that they call, see what they
// would if nobody had any.
func TestAttachmentsAndOtherCallers(t *testing.T) {
	eachPlacement(t, func(t *testing.T, entry *mpreg.Server, _, worker cborPeer) {
		client := nodetest.Connect(t, entry.URL(), mpreg.WithCodec(codec.CBOR{}), mpreg.WithoutDiscovery())
		for function, attachments := range map[string][]string{"f": nil, "binary": {"/args/0", cborBlob}} {
			result := testkit.Later(func() ([][]float32, error) {
				return mpreg.Call[[][]float32](t.Context(), client, function, []byte{1, 2})
			})
			worker.answer(worker.expect(map[string]string{"f": `"args":["AQI="]`, "binary": `"args":[null]`}[function], attachments...), cborMatrix)
			if got := testkit.Within(t, "the result", result); got.Err != nil || fmt.Sprint(got.Value) != "[[1 2] [3 4]]" {
				t.Errorf("%s: got %v", function, got)
			}
		}

		infinite := testkit.Later(func() (mpreg.Value, error) { return client.Call(t.Context(), "f", math.Inf(1)) })
		worker.answer(worker.expect(`"args":[null]`, "/args/0", "fb7ff0000000000000"), cborMatrix)
		testkit.Must(t, testkit.Within(t, "the result", infinite).Err)

		plain := testkit.Dial(t, entry.URL(), websocket.Dialer{})
		plain.Send(`{"role":"rpc","u":"7","accept":"cbor","cmds":[{"name":"a","fun":"f"}]}`)
		worker.answer(worker.read(), cborMatrix)
		if got := plain.Receive(); string(got.R["a"]) != "[[1.0,2.0],[3.0,4.0]]" {
			t.Errorf("got %s", got.Text)
		}

		row, _ := hex.DecodeString(cborRow0)
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http"+strings.TrimPrefix(entry.URL(), "ws")+"/call/f", bytes.NewReader(row))
		testkit.Must(t, err)
		request.Header, request.Close = http.Header{"Accept": {"application/cbor"}, "Content-Type": {"application/cbor"}}, true
		body := testkit.Later(func() ([]byte, error) {
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				return nil, err
			}
			defer response.Body.Close()
			return io.ReadAll(response.Body)
		})
		worker.answer(worker.expect(`"args":[[1.0,2.0]]`), cborRow1)
		if got := testkit.Within(t, "the HTTP response", body); hex.EncodeToString(got.Value) != "82fa40400000fa40800000" {
			t.Errorf("over HTTP: got %x, %v", got.Value, got.Err)
		}
	})
}

func TestRejectedAttachments(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxMessageBytes: 100 << 10})
	caller, worker := dialCBOR(t, s), dialCBOR(t, s)
	worker.Register(`{"fun":"f"}`)
	oversized := "5a00020000" + strings.Repeat("22", 1<<17)
	for value, want := range map[string]string{
		oversized:                         `"limit":"message_bytes"`,
		"4201":                            "malformed attachments",
		strings.Repeat("81", 1001) + "01": `"limit":"depth"`,
	} {
		caller.send(`{"cmds":[{"name":"a","fun":"f","args":[null]}],"role":"rpc","u":"last"}`, "/cmds/0/args/0", value)
		if got := caller.expect(want); got.u != "last" || !strings.Contains(got.text, `"executed":"no"`) {
			t.Errorf("got %s, want u %q and the text %s", got.text, "last", `"executed":"no"`)
		}
		caller.Send(testkit.Request(`{"name":"a","fun":"f"}`))
		worker.answer(worker.read(), value)
		worker.expect(want)
		caller.expect(`"executed":"yes"`)
	}
	caller.send(`{"role":"cancel","u":"1"}`)
	caller.expect("malformed attachments")

	plain := cborPeer{testkit.RegisterWorker(t, s.URL(), `{"fun":"g"}`)}
	caller.send(testkit.Request(`{"name":"a","fun":"g","args":[null]}`), "/cmds/0/args/0", cborBlob)
	plain.answer(plain.expect(`"args":["AQI="]`), cborBlob)
	caller.expect(`need the subprotocol \"mpreg.cbor\"`)
	caller.Alive()
}
