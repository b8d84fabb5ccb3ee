package protocoltest_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// The original mpreg is written in Python. Its programs speak an older form of the JSON
// protocol, and expect some things that the document does not promise to others.

// TestOriginalWorker: a program of the original names the functions that every program of
// it has. The others are offered all the same.
func TestOriginalWorker(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
	const added = `{"role":"server-response","u":"h","r":"ADDED","error":null}`
	w.Exchange(`{"what":"HELLO","funs":["echo","echos","list_peers"],"locs":[]}`, added)
	w.Exchange(`{"what":"HELLO","funs":["echo","echos","f"],"locs":["gpu"],"cluster_id":"default-cluster"}`, added)
	if diff := cmp.Diff([]string{"f[gpu]"}, offersOf(s)); diff != "" {
		t.Errorf("offered (-want +got):\n%s", diff)
	}
	roundTrip(w, nodetest.Connect(t, s.URL()), "f")
}

// TestOriginalServer: a server of the original can't be called over the connection that it
// opens. Its functions are refused, and it learns what to do instead.
func TestOriginalServer(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
	for _, funs := range []string{`"echo","echos","double"`, `"late"`} { // each new function has a HELLO of its own
		w.Notify(`{"what":"HELLO","funs":[` + funs + `],"locs":["py"],"cluster_id":"default-cluster","advertised_urls":["ws://127.0.0.1:9"]}`)
		a := w.Rejection()
		for _, part := range []string{"ws://127.0.0.1:9", "register as a worker instead", `without "advertised_urls"`} {
			if a.Error.Code != int(mpreg.InvalidRequest) || !strings.Contains(a.Error.Message, part) {
				t.Errorf("want %q in %s", part, a.Text)
			}
		}
	}
	if got := offersOf(s); len(got) > 0 {
		t.Errorf("offered: %q", got)
	}
	w.Alive()
}

// TestOriginalEcho: echo takes its argument by the keyword "arg" too, byte for byte.
func TestOriginalEcho(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{Name: "n"})
	w := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
	for command, want := range map[string]string{
		`"kwargs":{"arg":[1.0, 1e3]}`:                               `"r":{"a":[1.0, 1e3]},"error":null`,
		`"args":[1.0],"kwargs":{}`:                                  `"r":{"a":1.0},"error":null`,
		`"args":[1],"kwargs":{"arg":2}`:                             `function does not accept keyword arguments`,
		`"kwargs":{"arg":2,"more":3}`:                               `function does not accept keyword arguments`,
		`"kwargs":{"text":"x"}`:                                     `function does not accept keyword arguments`,
		`"kwargs":{"arg":"b"}},{"name":"b","fun":"echo","args":[7]`: `"r":{"a":7},"error":null`,
	} {
		w.Send(`{"role":"rpc","u":"1","cmds":[{"name":"a","fun":"echo",` + command + `}]}`)
		if got := w.Next(); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", command, got, want)
		}
	}
	described, err := mpreg.Call[[]mpreg.Description](t.Context(), s.Client(), "mpreg.describe", "echo")
	if err != nil || len(described) != 1 || string(described[0].Keywords) != "null" || described[0].Signature != "(any) any" {
		t.Errorf("described as %+v, %v", described, err)
	}
}

// TestOriginalListPeers: entries of list_peers have the fields that clients of the original
// read, besides those of mpreg.peers.
func TestOriginalListPeers(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{ClusterID: "c1", Resources: []string{"gpu"}})
	s.MustRegister("f", func() {}, "b", "a")
	s.MustRegister("f", func() {}, "a")
	s.MustRegister("e", func() {})
	want := map[string]any{"url": s.URL(), "cluster_id": "c1", "funs": []any{"e", "f"}, "locs": []any{"a", "b", "gpu"}}
	c := nodetest.Connect(t, s.URL())
	for _, args := range [][]any{
		nil, {map[string]any{}}, {map[string]any{"scope": "zone"}}, {mpreg.Kwargs{"scope": "local", "cluster_id": "c1"}},
	} {
		list, err := mpreg.Call[[]map[string]any](t.Context(), c, "list_peers", args...)
		if err != nil || len(list) != 1 {
			t.Fatalf("%v: %v, %v", args, list, err)
		}
		member, err := json.Marshal(s.Members()[0])
		testkit.Must(t, err)
		var fields map[string]any
		testkit.Must(t, json.Unmarshal(member, &fields))
		got := map[string]any{}
		for key, value := range list[0] {
			if _, ok := fields[key]; !ok {
				got[key] = value
			}
			delete(fields, key)
		}
		if diff := cmp.Diff(want, got); diff != "" || len(fields) > 0 {
			t.Errorf("%v: lacks %v (-want +got):\n%s", args, fields, diff)
		}
	}
	if list, err := mpreg.Call[[]any](t.Context(), c, "list_peers", mpreg.Kwargs{"cluster_id": "c2"}); list == nil || len(list) > 0 || err != nil {
		t.Errorf("another cluster: %v, %v", list, err)
	}
	if _, err := c.Call(t.Context(), "list_peers", mpreg.Kwargs{"scope": "planet"}); nodetest.AsError(t, err).Code != mpreg.InvalidArgument {
		t.Errorf("an unknown scope: %v", err)
	}
}
