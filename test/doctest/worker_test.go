package doctest_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// startProtocolWorker runs the Python worker in docs/protocol/workers.md against the node at url
// until the test ends. prelude is Python code that runs first.
func startProtocolWorker(t *testing.T, python testkit.Interpreter, url, prelude string) {
	t.Helper()
	script := read(t, "docs/protocol/workers.md").section(t, "A worker in Python").block(t, "python")
	if !strings.Contains(script, readmeURL) {
		t.Fatalf("the worker does not connect to %s:\n%s", readmeURL, script)
	}
	script = prelude + strings.ReplaceAll(script, readmeURL, url)
	worker := python.Command(t.Context(), "-c", script)
	var stderr bytes.Buffer
	worker.Stderr = &stderr
	testkit.Must(t, worker.Start())
	t.Cleanup(func() {
		_ = worker.Process.Kill()
		_ = worker.Wait()
		if t.Failed() {
			t.Logf("worker's stderr: %s", &stderr)
		}
	})
}

// TestProtocolWorker checks that the documented Python worker returns results and errors.
func TestProtocolWorker(t *testing.T) {
	python := testkit.Python(t)
	server := nodetest.Serve(t, mpreg.Config{})
	startProtocolWorker(t, python, server.URL(), "")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	call := server.Client().With(mpreg.At("python"), mpreg.WaitForRoute())
	got, err := mpreg.Call[string](ctx, call, "shout", "hi")
	if err != nil || got != "HI" {
		t.Errorf(`shout("hi") = %q, %v, want "HI"`, got, err)
	}
	if _, err := call.Call(ctx, "shout", 1); !errors.Is(err, mpreg.Failed) {
		t.Errorf("shout(1): %v, want failed", err)
	}
}

// pairs is a prelude that makes shout("pair") block until two such calls are running.
const pairs = `
import json, threading
both = threading.Barrier(2, timeout=60)
class Text(str):
    def upper(self):
        if self == "pair":
            both.wait()
        return str.upper(self)
loads = json.loads
def with_texts(text):
    m = loads(text)
    return {**m, "args": [Text(a) for a in m.get("args", [])]}
json.loads = with_texts
`

// TestWorkerKeepsReading checks that the documented Python worker keeps reading while functions run, and
// after the node has rejected a result.
func TestWorkerKeepsReading(t *testing.T) {
	python := testkit.Python(t)
	s := nodetest.Serve(t, mpreg.Config{MaxMessageBytes: 1 << 16})
	startProtocolWorker(t, python, s.URL(), pairs)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := s.Client().With(mpreg.WaitForRoute())

	// Python writes this letter in JSON with six bytes, and the node with two.
	_, err := c.Call(ctx, "shout", strings.Repeat("é", 1<<14))
	if e := nodetest.AsError(t, err); e.Code != mpreg.ResourceExhausted || e.Details["limit"] != "message_bytes" {
		t.Errorf("a large result: %v", err)
	}
	pair := func() (string, error) { return mpreg.Call[string](ctx, c, "shout", "pair") }
	for _, result := range []<-chan testkit.Outcome[string]{testkit.Later(pair), testkit.Later(pair)} {
		if got := <-result; got.Value != "PAIR" || got.Err != nil {
			t.Errorf("two calls at a time: %q, %v", got.Value, got.Err)
		}
	}
}
