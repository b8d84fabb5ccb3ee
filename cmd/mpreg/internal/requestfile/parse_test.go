package requestfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"testing"

	"github.com/mpreg/mpreg"
)

// FuzzRequestFile checks that a file means what it would to a node, and that a syntax error has a position in it.
func FuzzRequestFile(f *testing.F) {
	for _, seed := range []string{
		requestExample, `{"rpc":{"cmds":[{"name":"a","function":"echo"}]}}`, `{"commands":[]}`,
		"{\n\"cmds\": [1,]}", `{"a":"b\x"}`, `{"a":[tru`, "cmds:\n- a", " ",
	} {
		f.Add([]byte(seed))
	}
	located := regexp.MustCompile(`file:(\d+):\d+: malformed JSON: \S`)
	f.Fuzz(func(t *testing.T, data []byte) {
		_, err := Parse("file", data)
		if _, want := mpreg.ParseRequest(data); (err == nil) != (want == nil) {
			t.Fatalf("got %v, want %v", err, want)
		}
		if json.Valid(data) || len(bytes.TrimSpace(data)) == 0 {
			return
		}
		var line int
		if match := located.FindStringSubmatch(err.Error()); match != nil {
			fmt.Sscan(match[1], &line)
		}
		if !errors.Is(err, mpreg.InvalidRequest) || line < 1 || line > 1+bytes.Count(data, []byte("\n")) {
			t.Fatalf("got %v", err)
		}
	})
}
