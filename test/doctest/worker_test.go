package doctest_test

import (
	"context"
	"os/exec"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// pairs makes the function of the Python worker in docs/protocol/json.md wait until two calls
// run, if the text of a call is "pair".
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

// TestWorkerGoesOn: the Python worker of docs/protocol/json.md reads on while functions run, and
// after a result that the node does not take.
func TestWorkerGoesOn(t *testing.T) {
	python := interpreter(t, "PYTHON", websockets...)
	s := testkit.Serve(t, mpreg.Config{MaxMessageBytes: 1 << 16})
	script := pairs + strings.ReplaceAll(read(t, "docs/protocol/json.md").section(t, "A worker in Python").block(t, "python"), readmeURL, s.URL())
	worker := exec.CommandContext(t.Context(), python[0], append(python[1:], script)...)
	testkit.Must(t, worker.Start())
	defer func() {
		_ = worker.Process.Kill()
		_ = worker.Wait()
	}()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := s.Client().With(mpreg.WaitForRoute())

	// Python writes this letter in JSON with six bytes, and the node with two.
	_, err := c.Call(ctx, "shout", strings.Repeat("é", 1<<14))
	if e := testkit.AsError(t, err); e.Code != mpreg.ResourceExhausted || e.Details["limit"] != "message_bytes" {
		t.Errorf("a large result: %v", err)
	}
	pair := func() (string, error) { return mpreg.Call[string](ctx, c, "shout", "pair") }
	for _, result := range []<-chan testkit.Outcome[string]{testkit.Later(pair), testkit.Later(pair)} {
		if got := <-result; got.Value != "PAIR" || got.Err != nil {
			t.Errorf("two calls at a time: %q, %v", got.Value, got.Err)
		}
	}
}
