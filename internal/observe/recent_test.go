package observe

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/hook"
)

// TestRecordOfWideRequest checks that a record stays bounded, and keeps every function and the last failure.
func TestRecordOfWideRequest(t *testing.T) {
	for _, test := range []struct {
		name     string
		function func(i int) string
		want     []string // the end of the record
	}{
		{"fan-out", func(int) string { return "count" }, []string{"count[46]", "count[9007]", "merge"}},
		{"distinct functions", func(i int) string { return fmt.Sprint("f", i) }, []string{"count[46]", "count[47]", "count[9007]"}},
	} {
		var r Recorder
		r.Add(hook.Event{Kind: hook.CommandFinished, Command: "list", Function: "list"})
		for i := range 10_000 {
			e := hook.Event{Kind: hook.CommandFinished, Command: fmt.Sprintf("count[%d]", i), Function: test.function(i)}
			if i > 50 && i%1000 == 7 {
				e.Kind, e.Err = hook.CommandFailed, errors.New("failed")
			}
			r.Add(e)
		}
		r.Add(hook.Event{Kind: hook.CommandFinished, Command: "merge", Function: "merge"})
		var got []string
		for i := range r.record.Commands {
			got = append(got, r.record.Commands[i].Command)
		}
		if r.record.Count != 10_002 || len(got) != maxRecordedCommands || got[0] != "list" || !slices.Equal(got[47:], test.want) {
			t.Errorf("%s: %d commands, of which the record has %q", test.name, r.record.Count, got)
		}
	}
}
