package mpreg_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// inputOffers are a worker's functions with a schema and a signature, with only a schema, and with neither.
const inputOffers = `
	{"fun":"store","input":{"position":1,"bytes":true},"signature":"(name: str, body: BinaryIO, n: int)",
		"schema":{"params":[{"type":"string"},{"type":"string","contentEncoding":"base64"},{"type":"integer"}],"result":{}}},
	{"fun":"only","input":{"position":0,"bytes":true},"schema":{"params":[true],"result":{}}},
	{"fun":"flags","input":{"position":0},"schema":{"params":[{"type":"array","items":{"type":"boolean"}}],"result":{}}},
	{"fun":"listed","schema":{"params":[{"type":"array","items":{"type":"boolean"}}],"result":{}}},
	{"fun":"untyped","input":{"position":0}}`

// inputWorker connects a worker with inputOffers to node 0.
func (h *httpInput) inputWorker() testkit.Worker {
	w := testkit.DialWorker(h.t, h.cluster.Node(0).URL(), websocket.Dialer{NetDialContext: h.cluster.Dial})
	w.Register(inputOffers)
	h.cluster.WaitConverged()
	return w
}

// readInput handles the next call of w, and returns its arguments and items.
func readInput(w testkit.Worker) (args string, items []string) {
	call := w.NextCall()
	w.Send(`{"role":"pull","u":"` + call.U + `","bytes":1048576}`)
	for {
		var m struct{ Item json.RawMessage }
		testkit.Must(w.T, json.Unmarshal([]byte(w.Next()), &m))
		if m.Item == nil {
			w.Respond(call, `"done"`)
			return fmt.Sprintf("%s", call.Args), items
		}
		items = append(items, string(m.Item))
	}
}

func TestHTTPInputToWorker(t *testing.T) {
	onHTTPInputPaths(t, func(t *testing.T, h *httpInput) {
		w := h.inputWorker()
		for _, row := range []struct{ call, mediaType, body, want string }{
			{"PUT store?arg=2024&arg=7", "", "1\n", `["2024" null 7] ["MQo="]`},
			{"POST only", typeForm, "1\n", `[null] ["MQo="]`},
			{"POST only", typeNDJSON, "1\n", `[null] ["MQo="]`},
			{"POST flags", typeNDJSON, "true\nfalse", `[null] [true false]`},
			{"PUT untyped?arg=7", "", "1\n", `[null 7] [1]`},
		} {
			received := testkit.Later(func() (string, error) {
				args, items := readInput(w)
				return fmt.Sprint(args, " ", items), nil
			})
			h.expect(200, "done", row.call, row.mediaType, strings.NewReader(row.body))
			if got := testkit.Within(t, "the worker's input", received).Value; got != row.want {
				t.Errorf("%s: the worker got %s, want %s", row.call, got, row.want)
			}
		}
		h.expect(405, "use POST", "PUT listed", "", strings.NewReader("1"))
	})
}

func TestLongListIsFedToWorker(t *testing.T) {
	const count = 4
	s := nodetest.Serve(t, mpreg.Config{KeepBytes: 1 << 10, MaxMessageBytes: 64 << 10})
	other := nodetest.Serve(t, mpreg.Config{KeepBytes: 1 << 10, MaxMessageBytes: 64 << 10, Peers: []string{s.URL()}})
	other.MustRegister("list", func() []int { return make([]int, count) })
	other.MustRegister("part", func(int) string { return strings.Repeat("x", 40_000) })
	w := testkit.RegisterWorker(t, other.URL(), inputOffers)
	testkit.Eventually(t, "the coordinator knows the functions", func() bool {
		return slices.ContainsFunc(s.Members(), func(m mpreg.Member) bool { return len(m.Functions) == len(other.Functions()) })
	})
	r := mpreg.NewRequest()
	r.Add("untyped", r.Add("part", r.Add("list").Each()))
	received := testkit.Later(func() ([]string, error) {
		_, items := readInput(w)
		return items, nil
	})
	_, err := s.Client().Do(t.Context(), r)
	testkit.Must(t, err)
	if items := testkit.Within(t, "the worker's input", received).Value; len(items) != count {
		t.Errorf("the worker got %d items, want %d", len(items), count)
	}
}
