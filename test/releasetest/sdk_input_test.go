package releasetest_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestJavaScriptInputWithReleasedNodes checks that a node without input streams rejects one unread, that a
// later one passes it on, and that the callers of both reach a function that takes one with a list.
func TestJavaScriptInputWithReleasedNodes(t *testing.T) {
	runtime := testkit.NodeJS(t)
	eachRelease(t, func(t *testing.T, old, _ *version) {
		n := serve(t, old, "old-node", settings{})
		want := "1006 no the node is too old for input streams; upgrade it, or pass a list or bytes\n6\n"
		if old.modern {
			want = "6\n0\n" // the stream has used up the generator
		}
		if got := runtime.Run(t, "testdata/input.mjs", n.url); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		n.leave()
	})
}
