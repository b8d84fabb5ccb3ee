package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestRunExplain(t *testing.T) {
	url := startNode(t, functions)
	const request = `{"cmds":[{"name":"a","fun":"where","locs":["gpu"]},{"name":"b","fun":"fail","args":["a"]},{"name":"c","fun":"missing"}]}`
	got := execute(t.Context(), request, "run", "-", "--url", url, "--explain")
	if got.status != exitOK || got.err != "" {
		t.Fatalf("%+v", got)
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

// TestCallWithKeyAndPrefer: a call may have a key and a preferred loc.
func TestCallWithKeyAndPrefer(t *testing.T) {
	url := startNode(t, functions)
	got := execute(t.Context(), "", "call", "where", "--url", url, "--prefer", "gpu", "--key", "k")
	if got.status != exitOK || got.err != "" {
		t.Errorf("%+v", got)
	}
}
