package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func TestRunExplain(t *testing.T) {
	url := startNode(t, functions)
	const request = `{"cmds":[{"name":"a","fun":"where","locs":["gpu"]},{"name":"b","fun":"fail","args":["a"]},{"name":"c","fun":"missing"}]}`
	got := execute(t.Context(), request, "run", "-", "--url", url, "--explain")
	if got.status != exitOK || got.err != "" {
		t.Fatalf("got %+v, want status %v and err %q", got, exitOK, "")
	}
	lines := strings.Split(got.out, "\n")
	for i, words := range [][]string{
		{"COMMAND", "FUNCTION", "NODE", "WHY"},
		{"a", "where", "only provider with locs gpu"},
		{"b", "fail", "only provider"},
		{"c", "missing", " - ", "no node"},
	} {
		for _, word := range words {
			if !strings.Contains(lines[i], word) {
				t.Errorf("no %q in %q", word, lines[i])
			}
		}
	}
	got = execute(t.Context(), request, "run", "-", "--url", url, "--explain", "-o", "json")
	var list []map[string]any
	if err := json.Unmarshal([]byte(got.out), &list); err != nil || len(list) != 3 || list[1]["after"] == nil {
		t.Errorf("%v: %+v", err, got)
	}
	got = execute(t.Context(), `{"cmds":[{"name":"a","fun":"echo","args":["b"]},{"name":"b","fun":"echo","args":["a"]}]}`, "run", "-", "--url", url, "--explain")
	if got.status != exitUsage {
		t.Errorf("a circle: %+v", got)
	}
}

// TestRunTimeline: the file has a span for each command, also for one that fails, at the process of its node.
func TestRunTimeline(t *testing.T) {
	url := startNode(t, functions)
	file := filepath.Join(t.TempDir(), "out.json")
	const request = `{"refs":"strict","cmds":[{"name":"a","fun":"echo","args":[1]},{"name":"b","fun":"fail","optional":{"fallback":2}},` +
		`{"name":"c","fun":"echos","args":[null,null],"refs":{"/args/0":["a"],"/args/1":["b"]}}]}`
	got := execute(t.Context(), request, "run", "-", "--url", url, "-o", "json", "--timeline", file)
	if got.status != exitOK || got.out != `{"c":[1,2]}`+"\n" || !strings.Contains(got.err, `optional command failed, using its fallback: failed: the disk is full`) {
		t.Errorf("%+v", got)
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var trace struct {
		TraceEvents []struct {
			Name, Ph, Cat string
			Dur           int64
			Pid           int
		}
	}
	if err := json.Unmarshal(data, &trace); err != nil {
		t.Fatal(err)
	}
	kinds := make(map[string]string)
	for _, e := range trace.TraceEvents {
		kinds[e.Name] = e.Ph + " " + e.Cat
		if e.Pid != 1 || e.Ph == "X" && e.Dur < 1 {
			t.Errorf("%+v", e)
		}
	}
	if diff := cmp.Diff(map[string]string{"process_name": "M ", "a": "X finished", "b": "X failed", "c": "X finished"}, kinds); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	got = execute(t.Context(), request, "run", "-", "--url", url, "--timeline", filepath.Join(file, "x"))
	if got.status != exitOK || !strings.Contains(got.err, "cannot write the timeline") {
		t.Errorf("a file that can't be written: %+v", got)
	}
}

func TestCallWithKeyAndPrefer(t *testing.T) {
	first := nodetest.Serve(t, mpreg.Config{Name: "cpu"})
	second := nodetest.Serve(t, mpreg.Config{Name: "gpu", Peers: []string{first.URL()}})
	for _, s := range []*mpreg.Server{first, second} {
		s.MustRegister("where", s.Name, s.Name())
	}
	testkit.Eventually(t, "the first node knows both providers", func() bool {
		owners, _ := first.Owners(t.Context(), "where", "k", 2)
		return len(owners) == 2
	})
	wantNode := func(want string, flags ...string) {
		t.Helper()
		got := execute(t.Context(), "", append([]string{"call", "where", "--url", first.URL()}, flags...)...)
		if got.status != exitOK || !strings.Contains(got.out, want) {
			t.Errorf("mpreg call %v = %+v, want the result %q", flags, got, want)
		}
	}
	keyOf := map[string]string{} // by its owner
	for i := range 32 {
		owners, err := first.Owners(t.Context(), "where", strconv.Itoa(i), 1)
		testkit.Must(t, err)
		keyOf[owners[0].Name] = strconv.Itoa(i)
	}
	for node, other := range map[string]string{"cpu": "gpu", "gpu": "cpu"} {
		wantNode(node, "--key", keyOf[node])
		wantNode(node, "--prefer", node)
		wantNode(node, "--key", keyOf[node], "--prefer", other) // all callers must agree on the owner of a key
	}
}
