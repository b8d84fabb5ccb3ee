package releasetest_test

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/testkit"
)

// talk is a connection of a client or a worker that knows of mpreg what
// docs/protocol said when the first version was released.
type talk struct{ *testkit.Socket }

func dial(t *testing.T, n *node) talk {
	t.Helper()
	s := testkit.Dial(t, n.url, websocket.Dialer{})
	testkit.Must(t, s.SetReadDeadline(time.Now().Add(patience)))
	return talk{s}
}

func (c talk) say(message string) {
	c.T.Helper()
	testkit.Must(c.T, c.WriteMessage(websocket.TextMessage, []byte(message)))
}

// hear reads a message, which must have all that is in want: a reader ignores what it
// does not know. "?" is any string that is not empty.
func (c talk) hear(want string) map[string]any {
	c.T.Helper()
	return c.match(c.read(), want)
}

// end is hear for an answer before which an event may come.
func (c talk) end(want string) {
	c.T.Helper()
	message := c.read()
	if message["role"] == "rpc-event" {
		message = c.read()
	}
	c.match(message, want)
}

func (c talk) read() map[string]any {
	c.T.Helper()
	_, data, err := c.ReadMessage()
	testkit.Must(c.T, err)
	message, ok := parse(c.T, string(data)).(map[string]any)
	if !ok {
		c.T.Fatalf("got %s, want an object", data)
	}
	return message
}

func (c talk) match(got map[string]any, want string) map[string]any {
	c.T.Helper()
	if !has(got, parse(c.T, want)) {
		c.T.Fatalf("got %v, want %s", got, want)
	}
	return got
}

func parse(t testing.TB, text string) (v any) {
	t.Helper()
	dec := json.NewDecoder(strings.NewReader(text))
	dec.UseNumber() // 1.0 is not 1
	testkit.Must(t, dec.Decode(&v))
	return v
}

func compact(t *testing.T, text string) string {
	t.Helper()
	var out bytes.Buffer
	testkit.Must(t, json.Compact(&out, []byte(text)))
	return out.String()
}

func has(got, want any) bool {
	object, ok := want.(map[string]any)
	if !ok {
		text, _ := got.(string)
		return want == "?" && text != "" || reflect.DeepEqual(got, want)
	}
	members, ok := got.(map[string]any)
	for key, value := range object {
		if member, there := members[key]; !there || !has(member, value) {
			return false
		}
	}
	return ok
}

// TestJSON: clients and workers in other languages work with nodes of both versions,
// and through a node of one with what a node of the other offers.
func TestJSON(t *testing.T) {
	withRelease(t, func(t *testing.T, old, today *version) {
		a := serve(t, old, "old-node", settings{})
		b := serve(t, today, "new-node", settings{peers: []*node{a}})
		for _, way := range [][2]*node{{a, b}, {b, a}} {
			by, at := way[0], way[1]
			t.Run("client of "+by.name, func(t *testing.T) {
				c := dial(t, by)
				c.calls(at.name)
				c.flow(at.name)
			})
			t.Run("worker of "+at.name, func(t *testing.T) { work(t, dial(t, at), dial(t, by), at.name) })
		}
		b.leave()
		a.leave()
	})
}

// calls makes calls that run at a loc.
func (c talk) calls(loc string) {
	c.T.Helper()
	for _, row := range [][2]string{
		{
			`{"role":"rpc","u":"1","wait_for_route":true,"timeout_ms":60000,"cmds":[{"name":"sum","fun":"add","args":[1,2],"locs":["LOC"]}]}`,
			`{"role":"rpc-response","u":"1","r":{"sum":3},"error":null}`,
		},
		{
			`{"role":"rpc","u":"2","future":1,"cmds":[{"name":"m","fun":"train","args":["rows"],"kwargs":{"lr":0.5,"epochs":2},"locs":["LOC"]}],"cluster_id":"default-cluster"}`,
			`{"role":"rpc-response","u":"2","r":{"m":"rows lr=0.5 epochs=2"},"error":null}`,
		},
		{
			`{"role":"rpc","u":"3","cmds":[{"name":"a","fun":"same","args":[{"b":[1.0,18446744073709551616]}],"locs":["LOC"]},{"name":"c","fun":"same","args":["a.b.1"]}]}`,
			`{"role":"rpc-response","u":"3","r":{"c":18446744073709551616},"error":null}`,
		},
		{
			`{"role":"rpc","u":"4","refs":"explicit","return":["a"],"cmds":[{"name":"a","fun":"add","args":[1,2]},{"name":"b","fun":"join","args":["a",null],"refs":{"/args/1":["s"]},"locs":["LOC"]},{"name":"s","fun":"kind","args":[1.0]}]}`,
			`{"role":"rpc-response","u":"4","r":{"a":3,"b":"[a float64 1]"},"error":null}`,
		},
		{
			`{"role":"rpc","rpc":{"u":"5","cmds":[{"name":"x","fun":"coded","locs":["LOC"]}]}}`,
			`{"role":"rpc-response","u":"5","r":null,"error":{"code":2001,"message":"out of paper","details":{"command":"x","function":"coded","executed":"yes","node":"LOC"}}}`,
		},
		{
			`{"role":"rpc","u":"6","cmds":[{"name":"x","fun":"nothing"}]}`,
			`{"role":"rpc-response","u":"6","r":null,"error":{"code":1001,"message":"?","details":{"executed":"no"}}}`,
		},
		{
			`{"role":"rpc","u":"7","cluster_id":"another","cmds":[{"name":"x","fun":"add","args":[1,2]}]}`,
			`{"role":"rpc-response","u":"7","r":null,"error":{"code":1005,"message":"?","details":{"executed":"no"}}}`,
		},
		{
			`{"role":"rpc","u":"8","timeout_ms":20,"cmds":[{"name":"x","fun":"wait","args":["json-LOC"],"locs":["LOC"]}]}`,
			`{"role":"rpc-response","u":"8","r":null,"error":{"code":1007,"message":"?"}}`,
		},
		{`hello`, `{"role":"rpc-response","u":"unknown","r":null,"error":{"code":1004,"message":"?"}}`},
		{`{"role":"auth","u":"0","token":"any"}`, `{"role":"rpc-response","u":"0","r":{},"error":null}`},
	} {
		c.say(strings.ReplaceAll(row[0], "LOC", loc))
		c.hear(strings.ReplaceAll(row[1], "LOC", loc))
	}
}

// flow has a stream, events and a cancel.
func (c talk) flow(loc string) {
	c.T.Helper()
	c.say(`{"role":"rpc","u":"s","cmds":[{"name":"n","fun":"count","args":[3],"locs":["` + loc + `"]}],"stream":true,"window":2}`)
	c.hear(`{"role":"rpc-item","u":"s","name":"n","n":0,"item":0}`)
	c.hear(`{"role":"rpc-item","u":"s","name":"n","n":1,"item":1}`)
	c.say(`{"role":"ack","u":"s","n":1}`)
	c.hear(`{"role":"rpc-item","u":"s","name":"n","n":2,"item":2}`)
	c.hear(`{"role":"rpc-response","u":"s","r":{"n":null},"error":null,"items":3}`)

	c.say(`{"role":"rpc","u":"e","cmds":[{"name":"w","fun":"wait","args":["canceled"],"locs":["` + loc + `"]}],"events":true}`)
	c.hear(`{"role":"rpc-event","u":"e","name":"w","fun":"wait","what":"started","node":"?"}`)
	c.say(`{"role":"cancel","u":"e"}`)
	c.end(`{"role":"rpc-response","u":"e","r":null,"error":{"code":1008,"message":"?"}}`)
}
