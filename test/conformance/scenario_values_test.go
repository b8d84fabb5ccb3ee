package conformance_test

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/specimen"
)

func roundTrip(c *cell) {
	for _, value := range []json.RawMessage{
		[]byte(`null`),
		[]byte(`[0, -1, -0.5, 9007199254740993, 18446744073709551615, -123456789012345678901234567890]`),
		[]byte(`["", "<&>\"\\", "\u0000\n\u2028", "ü 日本語 🙂", "\ud83d\ude42"]`),
		[]byte(`{"": [], "a/b": {"ü": [null, true, false, {}]}, "deep": ` + strings.Repeat("[", 100) + strings.Repeat("]", 100) + `}`),
	} {
		c.wantResult(c.do(call("identity", value)), value)
	}
}

func byteValues(c *cell) {
	if c.executor == javascriptWorker { // it returns a Buffer, whose JSON form is not base64
		c.requireBinaryValues()
	}
	c.wantResult(c.do(call("reverse", []byte{0, 'a', 0xfe, 0xff})), []byte{0xff, 0xfe, 'a', 0})
	long := bytes.Repeat([]byte{1, 0xff, 1}, 1000) // which Go packs
	c.wantResult(c.do(call("reverse", long)), long)
}

func wholeFloat(c *cell) {
	c.wantResult(c.do(call("identity", json.RawMessage(`[1.0]`))), json.RawMessage(`[1.0]`))
}

// binaryCall passes value as the caller's own type for bytes or arrays.
func binaryCall(fun, kind string, value any) request {
	r := call(fun, value)
	r.binary = kind
	return r
}

// requireBinaryValues skips the cell if an SDK on its path lacks the packages for binary values.
func (c *cell) requireBinaryValues() {
	for _, s := range []*script{c.callerScript, c.workerScript} {
		if s != nil {
			s.requireBinaryValues(c.T)
		}
	}
}

func binaryArguments(c *cell) {
	c.requireBinaryValues()
	data := bytes.Repeat([]byte{0, 'a', 0xfe, 0xff}, 20<<10) // more than one frame
	want := slices.Clone(data)
	slices.Reverse(want)
	c.wantResult(c.do(binaryCall("reverse", binaryBytes, data)), want)
	c.wantResult(c.do(binaryCall("reverse", binaryBytes, []byte{})), []byte{})
	c.wantResult(c.do(binaryCall("halve", binaryFloats, []float32{1, -0.5, 1025})), []float32{0.5, -0.25, 512.5})
}

func binaryResults(c *cell) {
	c.requireBinaryValues()
	for kind, value := range map[string]any{binaryBytes: []byte{0, 0xff}, binaryFloats: []float32{0.5, -1.25}} {
		got := c.do(binaryCall("identity", kind, value))
		c.wantResult(got, value)
		c.wantJSON(got.Binary, kind)
	}
}

func signature(c *cell) {
	var described []struct{ Params []struct{ Type string } }
	got := c.do(call("mpreg.describe", "repeat"))
	if json.Unmarshal(got.Results["mpreg.describe"], &described) != nil || len(described) != 1 {
		c.Fatalf("got %v, want one description", got)
	}
	c.wantJSON(described[0].Params, []map[string]string{{"Type": "string"}, {"Type": "integer"}})
}

func keywords(c *cell) {
	r := call("greet")
	r.commands[0].Kwargs = map[string]json.RawMessage{"name": encode("Ada"), "age": encode(36)}
	c.wantResult(c.do(r), "Ada is 36")

	r = call("join", []string{"a", "b"})
	r.commands[0].Kwargs = map[string]json.RawMessage{"separator": encode("=")}
	c.wantResult(c.do(r), "a=b")
}

// churn makes requests that would overwrite the memory of earlier ones if it were reused.
func churn(c *cell) {
	for range 3 {
		c.wantResult(c.do(call("identity", strings.Repeat("#", 100))), strings.Repeat("#", 100))
	}
}

func storedValue(c *cell) {
	p := c.newProbe()
	value := map[string]any{"owner": "alice", "items": []int{1, 2, 3}}
	c.wantResult(c.do(call("record", p.key, value)), "done")
	churn(c)
	c.wantJSON((<-p.started).value, value)
}

func headers(c *cell) {
	p := c.newProbe()
	for _, r := range []request{call("block", p.key), call("nested", "block", p.key)} {
		r.headers = map[string]string{"tenant": "blue", "Language": "日本語"}
		_, running := c.startRunning(r, p)
		c.wantHeaders(running.host.info(running.ctx).Headers, r.headers)
	}
}

// wantHeaders checks the headers that a function sees. A stub adds one that says that its call has no metadata.
func (c *cell) wantHeaders(got, want map[string]string) {
	c.Helper()
	const metadata = "mpreg.call.grpc"
	if c.caller.name == stubsCaller && got[metadata] == "" {
		got = maps.Clone(got)
		delete(got, metadata)
	}
	c.wantJSON(got, want)
}

func keptContext(c *cell) {
	p := c.newProbe()
	req, kept := c.startRunning(call("block", p.key), p)
	want := encode(mpreg.InfoFromContext(kept.ctx))
	p.release()
	c.wantResult(c.await(req), "done")
	c.awaitDone(kept)

	churn(c)
	other := c.newProbe()
	c.startRunning(call("block-stubbornly", other.key), other)
	c.wantJSON(mpreg.InfoFromContext(kept.ctx), want)

	// Its client still works, but only with a context that is not done.
	client := goCaller{mpreg.FromContext(kept.ctx), codec.JSON{}}
	c.wantError(client.send(kept.ctx, call("add", 1, 2)), mpreg.Canceled, no)
	c.wantResult(client.send(c.ctx, call("add", 1, 2)), 3)
}

// A deployment has parts that decode themselves, and declares only one of the fields of its status.
type deployment struct {
	Pods   map[podState]int `json:"pods"`
	Port   port             `json:"port"`
	Status struct {
		Ready int `json:"ready"`
	} `json:"status"`
}

type podState int

func (s *podState) UnmarshalJSON(data []byte) error {
	*s = map[string]podState{`"pending"`: 1, `"running"`: 2}[string(data)]
	return nil
}

type port int

func (p *port) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, (*int)(p)) }

func (service) numbers(_ context.Context, d deployment) ([]int, error) {
	return []int{d.Pods[1], d.Pods[2], int(d.Port), d.Status.Ready}, nil
}

func ownMethods(c *cell) {
	sent := json.RawMessage(`{"pods": {"1": 10, "2": 20}, "port": 8080.0, "status": {"wanted": 3}}`)
	c.wantResult(c.do(call("numbers", sent)), []int{10, 20, 8080, 0})
}

func (service) size(_ context.Context, tags []string, counts map[string]int) (int, error) {
	return len(tags) + len(counts), nil
}

func nilContainers(c *cell) {
	c.wantResult(c.do(call("size", []string(nil), map[string]int(nil))), 0)
}

func (service) verbatim(_ context.Context, v specimen.Verbatim) (specimen.Verbatim, error) {
	return v, nil
}

func exactJSON(c *cell) {
	const price specimen.Verbatim = "12.50"
	client := c.goClient()
	called, err := mpreg.Call[specimen.Verbatim](c.ctx, client, "verbatim", price)
	testkit.Must(c, err)

	r := mpreg.NewRequest()
	last := r.Add("verbatim", r.Add("verbatim", price))
	fanOut := r.Add("verbatim", r.Add("identity", []specimen.Verbatim{price}).Each())
	response, err := client.Do(c.ctx, r)
	testkit.Must(c, err)
	inGraph, err := mpreg.Get[specimen.Verbatim](response, last)
	if called != price || inGraph != price {
		c.Errorf("got %s from a call, and %s with error %v from a graph; want %s", called, inGraph, err, price)
	}
	if list, err := mpreg.Get[[]specimen.Verbatim](response, fanOut); len(list) != 1 || list[0] != price {
		c.Errorf("got %s and error %v from a fan-out, want [%s]", list, err, price)
	}
}

// A receipt has parts that CBOR would change, beside one that JSON would change.
type receipt struct {
	Total   specimen.Verbatim `json:"total"`
	Ranking specimen.Verbatim `json:"ranking"`
	Rate    any               `json:"rate"`
}

func (service) receipt(_ context.Context, _ []byte) (receipt, error) {
	return receipt{"12.50", `{"pen":2,"apple":1}`, float32(0.1)}, nil
}

func mixedValue(c *cell) {
	c.requireBinaryValues()
	response := c.do(binaryCall("receipt", binaryBytes, []byte("pdf"))) // bytes make an SDK use CBOR
	var got struct {
		Total   float64
		Ranking json.RawMessage
	}
	err := json.Unmarshal(response.Results["receipt"], &got)
	ranksPenFirst := bytes.Index(got.Ranking, []byte("pen")) < bytes.Index(got.Ranking, []byte("apple"))
	if err != nil || got.Total != 12.5 || !ranksPenFirst {
		c.Errorf("got %v and error %v, want the number 12.5, and pen before apple", response, err)
	}
}
