package protocoltest_test

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/wire"
)

// nearAndFar runs two nodes of a cluster: far has all functions, near none.
func nearAndFar(t testing.TB) (near, far *mpreg.Server) {
	t.Helper()
	far = nodetest.NewServer(t, mpreg.Config{Name: "far", MaxMessageBytes: 4 << 20}, mpreg.WithCodec(codec.CBOR{}))
	nodetest.RegisterFunctions(t, &far.Registry)
	for name, fn := range map[string]any{
		// echo and echos run on the node that is asked; these run only on far.
		"keep":  func(v mpreg.Value) mpreg.Value { return v },
		"keeps": func(v ...mpreg.Value) []mpreg.Value { return append([]mpreg.Value{}, v...) },
		"text":  func() string { return "in JSON" },
	} {
		testkit.Must(t, far.Register(name, fn))
	}
	nodetest.Run(t, far)
	near = nodetest.Serve(t, mpreg.Config{Name: "near", MaxMessageBytes: 4 << 20, Peers: []string{far.URL()}}, mpreg.WithCodec(codec.CBOR{}))
	nodetest.Acquainted(t, near, far)
	return near, far
}

// entry is a way by which Go callers reach the functions of a node.
type entry struct {
	name   string
	client *mpreg.Client
	node   *mpreg.Server // the node that the caller is connected to
	hops   int           // hops from that node to the functions
	cbor   bool          // values are in CBOR, otherwise in JSON
}

// entries returns all ways to the functions of far: at far itself and one hop
// away, with values in JSON and in CBOR, through a socket and within a node.
func entries(t testing.TB, near, far *mpreg.Server) []entry {
	t.Helper()
	cbor := mpreg.WithCodec(codec.CBOR{})
	return []entry{
		{"json", nodetest.Connect(t, far.URL()), far, 0, false},
		{"cbor", nodetest.Connect(t, far.URL(), cbor), far, 0, true},
		{"cbor within the node", far.Client(), far, 0, true},
		{"json one hop away", nodetest.Connect(t, near.URL()), near, 1, false},
		{"cbor one hop away", nodetest.Connect(t, near.URL(), cbor), near, 1, true},
		{"cbor within a node one hop away", near.Client(), near, 1, true},
	}
}

// hopOf returns the hop in the details of an error, or 0 if there is none.
func hopOf(details map[string]any) int64 {
	switch hop := details["hop"].(type) {
	case int64:
		return hop
	case float64:
		return int64(hop)
	}
	return 0
}

// remote replaces the functions of a message by those that only far has.
var remote = strings.NewReplacer(`"fun":"echo"`, `"fun":"keep"`, `"fun":"echos"`, `"fun":"keeps"`)

// socketEntry is a way by which hand-written messages reach the functions of a
// node.
type socketEntry struct {
	name string
	node *mpreg.Server // the node that the caller is connected to
	hops int           // hops from that node to the functions
	json bool          // the messages are sent as they are, otherwise as frames
	cbor bool          // values are in CBOR, otherwise in JSON
	// ask sends a message and returns its answer. It fails the test if the
	// connection does not work afterwards.
	ask func(t testing.TB, message string) testkit.Answer
}

// socketEntries returns ways for JSON messages, and for frames with values in
// JSON and CBOR, at far and one hop away.
func socketEntries(near, far *mpreg.Server) []socketEntry {
	overJSON := func(s *mpreg.Server) func(t testing.TB, message string) testkit.Answer {
		return func(t testing.TB, message string) testkit.Answer {
			t.Helper()
			ws := testkit.Dial(t, s.URL(), websocket.Dialer{})
			if utf8.ValidString(message) {
				ws.Send(message)
			} else { // as text, it would close the connection
				testkit.Must(t, ws.WriteMessage(websocket.BinaryMessage, []byte(message)))
			}
			a := ws.Receive()
			ws.Alive()
			return a
		}
	}
	overFrames := func(s *mpreg.Server, c codec.Codec) func(t testing.TB, message string) testkit.Answer {
		return func(t testing.TB, message string) testkit.Answer {
			t.Helper()
			p := clientAt(t, s)
			a := p.ask(message, c)
			p.alive()
			return a
		}
	}
	return []socketEntry{
		{"json messages", far, 0, true, false, overJSON(far)},
		{"json in frames", far, 0, false, false, overFrames(far, codec.JSON{})},
		{"cbor in frames", far, 0, false, true, overFrames(far, codec.CBOR{})},
		{"json messages one hop away", near, 1, true, false, overJSON(near)},
		{"json in frames one hop away", near, 1, false, false, overFrames(near, codec.JSON{})},
		{"cbor in frames one hop away", near, 1, false, true, overFrames(near, codec.CBOR{})},
	}
}

// askID is the id of requests that are made from JSON messages. The u of these
// messages is the same number.
const askID = 7

// ask sends the request of a JSON message as a frame, with its values in c. It
// returns the answer in the form of a JSON answer.
func (p *rawPeer) ask(message string, c codec.Codec) testkit.Answer {
	p.t.Helper()
	r := new(wire.Request)
	testkit.Must(p.t, json.Unmarshal([]byte(message), r))
	for i := range r.Commands {
		cmd := &r.Commands[i]
		for j, arg := range cmd.Args {
			cmd.Args[j] = in(p.t, c, arg)
		}
		for key, arg := range cmd.Kwargs {
			cmd.Kwargs[key] = in(p.t, c, arg)
		}
	}
	if c.Name() != (codec.JSON{}).Name() {
		r.Accept = c.Name()
	}
	for _, f := range inChunks(written(p.t, func(f *wire.Frame) error { return f.Request(askID, r) })) {
		p.send(f)
	}
	h, body, err := p.next()
	testkit.Must(p.t, err)
	if h.ID != askID {
		p.t.Fatalf("want an answer to %d, got %v to %d", askID, h.Kind, h.ID)
	}
	response, err := wire.DecodeFrameResponse(h, body, nil)
	testkit.Must(p.t, err)
	response.U = r.U
	if r.IsCall() && response.Error == nil {
		response.Results[0].Name = r.Commands[0].Name
	}
	return p.asJSON(response)
}

// asJSON returns the response as a JSON message.
func (p *rawPeer) asJSON(r *wire.Response) testkit.Answer {
	p.t.Helper()
	data, err := wire.AppendResponse(nil, r, 0)
	testkit.Must(p.t, err)
	return testkit.ReadAnswer(p.t, string(data))
}

// inChunks returns f, or its chunks if it can't be sent in one piece.
func inChunks(f []byte) [][]byte {
	const large = 64 << 10
	if len(f) > large {
		return chunks(1, f)
	}
	return [][]byte{f}
}

func in(t testing.TB, c codec.Codec, v codec.Value) codec.Value {
	t.Helper()
	v, err := v.In(c)
	testkit.Must(t, err)
	return v
}

// explicit is [testkit.Request] with references as explicit places.
func explicit(cmds string) string {
	return `{"role":"rpc","u":"7","refs":"explicit","cmds":[` + cmds + `]}`
}
