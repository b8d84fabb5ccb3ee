package observe

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// TestRecordOfWideRequest checks that a record stays bounded, and keeps the commands that explain the request.
func TestRecordOfWideRequest(t *testing.T) {
	fail := func(e *hook.Event, code rpcerr.Code) { e.Kind, e.Err = hook.CommandFailed, &rpcerr.Error{Code: code} }
	for name, test := range map[string]struct {
		change func(i int, e *hook.Event)
		want   []string
	}{
		"other functions": {func(int, *hook.Event) {}, []string{"list", "merge"}},
		"slow elements": {func(i int, e *hook.Event) {
			e.Duration = time.Duration(i%1000) * time.Millisecond
		}, []string{"list", "999", "5999", "9999", "merge"}},
		"a failure before slower cancellations": {func(i int, e *hook.Event) {
			if i == 4000 {
				fail(e, rpcerr.Internal)
			} else if i > 4000 {
				fail(e, rpcerr.Canceled)
				e.Duration = time.Second
			}
		}, []string{"list", "4000", "merge"}},
		"a slow element among failures": {func(i int, e *hook.Event) {
			if i == 7000 || i == 8000 {
				e.Duration = time.Second
			}
			if i != 7000 {
				fail(e, rpcerr.Internal)
			}
		}, []string{"list", "0", "7000", "8000", "9999", "merge"}},
		"distinct functions": {func(i int, e *hook.Event) {
			if e.Function = e.Command; i == 7000 {
				e.Duration = time.Second
			} else if i%4000 == 7 {
				fail(e, rpcerr.Internal)
			}
		}, []string{"list", "7", "4007", "7000", "8007"}},
	} {
		var r Recorder
		r.Add(hook.Event{Kind: hook.CommandFinished, Command: "list", Function: "list"})
		for i := range 10_000 {
			e := hook.Event{Kind: hook.CommandFinished, Command: fmt.Sprint(i), Function: "count"}
			test.change(i, &e)
			r.Add(e)
		}
		r.Add(hook.Event{Kind: hook.CommandFinished, Command: "merge", Function: "merge"})
		var got []string
		for i := range r.record.Commands {
			got = append(got, r.record.Commands[i].Command)
		}
		wanted := slices.DeleteFunc(slices.Clone(got), func(c string) bool { return !slices.Contains(test.want, c) })
		if r.record.Count != 10_002 || len(got) != maxRecordedCommands || !slices.Equal(wanted, test.want) || len(r.calls) > len(got) {
			t.Errorf("%s: %d commands, of which the record has %q", name, r.record.Count, got)
		}
	}
}
