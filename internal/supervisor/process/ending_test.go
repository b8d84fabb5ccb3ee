package process

import (
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

func TestExplain(t *testing.T) {
	failed, killed := errors.New("exit status 1"), errors.New("signal: killed")
	for _, test := range []struct {
		ending
		age  time.Duration // of the last output
		want string
	}{
		{ending{}, 0, "<nil>"},
		{ending{err: exec.ErrWaitDelay}, 0, "<nil>"},
		{ending{err: failed}, 0, `exit status 1 (last output: "boom")`},
		{ending{err: failed, oomKill: oomSome}, 3 * time.Second, `exit status 1 (last output, 3s earlier: "boom")`},
		{ending{err: failed}, 6 * time.Second, "exit status 1"},
		{ending{err: errors.New("signal: aborted"), signal: syscall.SIGABRT}, 0, `signal: aborted (last output: "boom")`},
		{ending{err: errors.New("signal: terminated"), signal: syscall.SIGTERM}, 0, "signal: terminated (from outside)"},
		{ending{err: killed, signal: syscall.SIGKILL, oomKill: oomNone}, 0, "signal: killed (from outside)"},
		{ending{err: killed, signal: syscall.SIGKILL}, 0, "signal: killed (from outside, or out of memory)"},
		{ending{err: killed, signal: syscall.SIGKILL, oomKill: oomSome}, 0, "signal: killed (probably out of memory)"},
		{ending{err: killed, signal: syscall.SIGKILL, oomKill: oomSome, killedFor: errors.New("hung")}, 0, "killed by the node: hung"},
		{ending{err: errors.New("exit status 137"), shellSignal: syscall.SIGKILL, oomKill: oomSome}, 0, "exit status 137 (probably out of memory)"},
		{ending{err: errors.New("exit status 137"), shellSignal: syscall.SIGKILL, oomKill: oomNone}, 0, "exit status 137"},
	} {
		test.at = time.Now()
		test.output = outputLine{"boom", test.at.Add(-test.age)}
		if got := fmt.Sprint(test.explain()); got != test.want {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
}

func TestPublicReason(t *testing.T) {
	missing := &fs.PathError{Op: "fork/exec", Path: "/srv/worker", Err: fs.ErrNotExist}
	for want, err := range map[string]error{
		"exit status 1":                  ending{err: errors.New("exit status 1"), output: outputLine{text: "secret"}}.explain(),
		"killed by the node: hung":       ending{err: errors.New("signal: killed"), killedFor: errors.New("hung")}.explain(),
		"fork/exec: file does not exist": missing,
		exec.ErrNotFound.Error():         &exec.Error{Name: "/srv/worker", Err: exec.ErrNotFound},
	} {
		if got := PublicReason(err); got != want {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}
