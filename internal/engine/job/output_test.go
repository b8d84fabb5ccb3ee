package job_test

import (
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/testkit"
)

// Limits count the length of a result, so they would miss the rest of its buffer.
func TestSmallResultDoesNotKeepALargeBuffer(t *testing.T) {
	j := enginetest.NewJob(t, enginetest.NewEnv(t), enginetest.Request(enginetest.Command("a", "f")))
	j.Output.Open(nil, make([]byte, 0, 64))
	j.Output.Expect(1 << 20)
	text := strings.Repeat("a", 5000)
	v, err := j.Output.Encode(text)
	testkit.Must(t, err)
	if got := v.Bytes(); string(got) != `"`+text+`"` || cap(got) > 2*len(got) {
		t.Errorf("got %d bytes in a buffer of %d", len(got), cap(got))
	}
}
