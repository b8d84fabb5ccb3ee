package main

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
)

func TestDescribe(t *testing.T) {
	type settings struct {
		LR   float64        `json:"lr" jsonschema:"the learning rate"`
		Tags map[string]int `json:"tags,omitempty"`
	}
	url := startNode(t, func(register func(name string, fn any, locs ...string)) {
		train := mpreg.Func(func(string, settings) (bool, error) { return true, nil },
			mpreg.Doc("Trains.\n\nUntil it is good."), mpreg.Idempotent())
		register("train", train, "gpu", "big")
		register("train", func([]byte, ...float64) {})
	})
	want := `train([]uint8, ...float64)
  nodes       node-1
  idempotent  no
  args[0]     string (base64), or null
  args[1]     number, variadic

train(string, main.settings) bool
  Trains.

  Until it is good.
  locs        big,gpu
  nodes       node-1
  idempotent  yes
  args[0]     string
  args[1]     object, or keyword arguments
    lr        number  the learning rate
    tags      map of integer, or null
  result      boolean
`
	got := execute(t.Context(), "", "describe", "--url", url, "train")
	if diff := cmp.Diff(outcome{exitOK, want, ""}, got, cmp.AllowUnexported(outcome{})); diff != "" {
		t.Errorf("in text (-want +got):\n%s", diff)
	}

	called := execute(t.Context(), "", "call", "--url", url, "-o", "json", "mpreg.describe", "train")
	got = execute(t.Context(), "", "describe", "--url", url, "-o", "json", "train")
	var indented bytes.Buffer
	if err := json.Indent(&indented, []byte(called.out), "", "  "); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(outcome{exitOK, indented.String(), ""}, got, cmp.AllowUnexported(outcome{})); diff != "" {
		t.Errorf("in JSON (-want +got):\n%s", diff)
	}
}

// TestDescribeReserved: the functions that every node has are described too,
// even mpreg.describe itself, which has the same name as the request's command.
func TestDescribeReserved(t *testing.T) {
	url := startNode(t, nil)
	for fun, want := range map[string]string{
		"echo": `echo(any) any
  Returns its argument.
  nodes       every node
  idempotent  yes
  args[0]     any
  result      any
`,
	} {
		got := execute(t.Context(), "", "describe", "--url", url, fun)
		if diff := cmp.Diff(outcome{exitOK, want, ""}, got, cmp.AllowUnexported(outcome{})); diff != "" {
			t.Errorf("%s (-want +got):\n%s", fun, diff)
		}
	}
	for _, fun := range []string{"mpreg.describe", "mpreg.peers"} {
		if got := execute(t.Context(), "", "describe", "--url", url, fun); got.status != exitOK || got.err != "" {
			t.Errorf("%s: got %+v, want status %v and err %q", fun, got, exitOK, "")
		}
	}
}

func TestDescribeUnknown(t *testing.T) {
	url := startNode(t, nil)
	for _, output := range []string{"text", "json"} {
		c := &describeCommand{target: target{URL: url, Output: output}, Fun: "nope"}
		err := c.Run(t.Context(), stdio{})
		var out bytes.Buffer
		report(&out, err)
		if !bytes.Contains(out.Bytes(), []byte(map[string]string{"text": "executed  no\n", "json": `"executed":"no"`}[output])) {
			t.Errorf("as %s: it says that nope was executed: %s", output, out.String())
		}
		if status := exitStatus(t.Context(), err); status != exitNotExecuted || !bytes.Contains(out.Bytes(), []byte("nope")) || !bytes.Contains(out.Bytes(), []byte("mpreg functions --url "+url+" lists the available functions and their locs")) {
			t.Errorf("as %s: status %d, %s", output, status, out.String())
		}
	}
}

// TestDescriptionOfOtherNodes: fields may be missing, and texts may have
// control characters.
func TestDescriptionOfOtherNodes(t *testing.T) {
	var list []description
	const answer = `[{"name":"f","signature":"(x)","doc":"Clears.\u001b[2J"},
		{"name":"g","keywords":{"type":"object"},"params":[],"result":{"type":"object","properties":{"a\tb":{"type":"string"}}}},
		{"name":"h","keywords":{"type":"object","properties":{"k":{"type":"string"}}},"params":[true,{"type":"object","required":["k"]}],"variadic":false}]`
	if err := json.Unmarshal([]byte(answer), &list); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := writeDescriptions(&out, list, []offering{{offer{Name: "f", Signature: "(x)"}, []string{"n1", "n2"}}}); err != nil {
		t.Fatal(err)
	}
	want := `f(x)
  Clears.\x1b[2J
  nodes       n1,n2
  idempotent  no

g
  idempotent  no
  result      object
    a\tb      string

h
  idempotent  no
  args[0]     any
  args[1]     object, or keyword arguments
    k         string
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestDescribeWorker(t *testing.T) {
	var d description
	must(t, json.Unmarshal([]byte(`{"name": "classify", "signature": "(image: bytes, k: int = 5, *, mode)", "worker": true,
		"params": [{"title": "image", "type": "string", "contentEncoding": "base64"},
			{"title": "k", "anyOf": [{"type": "integer"}, {"type": "null"}], "default": 5}],
		"keywords": {"type": "object", "properties": {"image": {}, "k": {}, "mode": {"type": "string", "enum": ["fast", "exact"]}}}}`), &d))
	var got bytes.Buffer
	d.write(&got, "", d.values())
	want := `classify(image: bytes, k: int = 5, *, mode)
  idempotent  no
  image       string (base64)
  k           integer or null, default 5
  mode        "fast" or "exact", by keyword only
`
	if diff := cmp.Diff(want, got.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestDescribeVersions(t *testing.T) {
	before, after := offer{Name: "f", Signature: "()"}, offer{Name: "f", Signature: "() int"}
	offered := []offering{{before, []string{"a"}}, {after, []string{"b", "c"}}, {offer{Name: "g"}, []string{"a"}}}
	for name, c := range map[string]struct {
		list []description
		want string
	}{
		"both are described": {
			[]description{{offer: before, Nodes: []string{"a"}}, {offer: after, Nodes: []string{"b", "c"}}},
			"f()\n  nodes       a (other nodes have a different version)\n  idempotent  no\n\n" +
				"f() int\n  nodes       b,c (other nodes have a different version)\n  idempotent  no\n",
		},
		"the nodes of one do not respond": {
			[]description{{offer: before}},
			"f()\n  nodes       a\n  idempotent  no\n\nf() int\n  nodes    b,c\n  details  not available\n",
		},
	} {
		var got bytes.Buffer
		if err := writeDescriptions(&got, c.list, offered); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(c.want, got.String()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
