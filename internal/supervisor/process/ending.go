package process

import (
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"syscall"
	"time"
)

// maxOutputAge is how long before its end a process must have written a line for that to be a likely cause.
// An interpreter may take seconds to exit after its traceback.
const maxOutputAge = 5 * time.Second

// oomKill says whether the kernel has killed any process for lack of memory during a run.
type oomKill int

const (
	oomUnknown oomKill = iota
	oomNone
	oomSome
)

// ending is what is known about the end of a process.
type ending struct {
	at          time.Time
	err         error          // of [exec.Cmd.Wait]
	killedFor   error          // the reason given to [Process.Kill], if any
	signal      syscall.Signal // that ended the process, or 0
	shellSignal syscall.Signal // that ended its command if the process is a shell, or 0
	oomKill     oomKill
	output      outputLine
}

// explain returns the reason for the end, or nil for exit status 0.
func (e ending) explain() error {
	killed := e.signal == syscall.SIGKILL || e.shellSignal == syscall.SIGKILL
	switch {
	case e.err == nil, errors.Is(e.err, exec.ErrWaitDelay):
		return nil
	case e.killedFor != nil:
		return fmt.Errorf("killed by the node: %w", e.killedFor)
	case killed && e.oomKill == oomSome:
		return fmt.Errorf("%w (probably out of memory)", e.err)
	case e.signal == syscall.SIGKILL && e.oomKill == oomUnknown:
		return fmt.Errorf("%w (from outside, or out of memory)", e.err)
	case isExternal(e.signal):
		return fmt.Errorf("%w (from outside)", e.err)
	}
	age := e.at.Sub(e.output.at)
	if killed || e.output.text == "" || age > maxOutputAge {
		return e.err
	}
	return &outputError{cause: e.err, output: e.output.text, age: age}
}

// outputError is a failure with the last line that the process wrote before it.
type outputError struct {
	cause  error
	output string
	age    time.Duration
}

func (e *outputError) Error() string {
	if e.age >= time.Second {
		return fmt.Sprintf("%v (last output, %v earlier: %q)", e.cause, e.age.Round(time.Second), e.output)
	}
	return fmt.Sprintf("%v (last output: %q)", e.cause, e.output)
}

func (e *outputError) Unwrap() error { return e.cause }

// PublicReason returns the text of an error of [Start] or [Process.Wait] that can be shown to callers. It has neither
// output of the process nor a local path.
func PublicReason(err error) string {
	if e, ok := errors.AsType[*outputError](err); ok {
		err = e.cause
	}
	if e, ok := errors.AsType[*exec.Error](err); ok {
		err = e.Err
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Op + ": " + e.Err.Error()
	}
	return err.Error()
}

// isExternal reports whether a signal says nothing about what the process was doing.
func isExternal(s syscall.Signal) bool {
	const sighup = 1 // on every system; package syscall lacks the name for GOOS=js
	return s == syscall.SIGKILL || s == syscall.SIGTERM || s == syscall.SIGINT || s == sighup
}
