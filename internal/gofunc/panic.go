package gofunc

import (
	"fmt"
	"runtime/debug"
	"strings"
)

// Panic is a recovered panic. Its value and stack may be logged, but never sent to callers.
type Panic struct {
	Value any
	Stack []byte
}

// NewPanic captures the stack, so it must run on the panicking goroutine. A nil value means
// runtime.Goexit.
func NewPanic(value any) *Panic {
	if value == nil {
		value = "function called runtime.Goexit"
	}
	return &Panic{Value: value, Stack: debug.Stack()}
}

// Place returns the file and line that panicked, or "" if the stack has an unknown format.
func (p *Panic) Place() string {
	_, stack, _ := strings.Cut(string(p.Stack), "\npanic(")
	lines := strings.Split(stack, "\n") // two lines per frame, starting with panic itself
	for i := 2; i+1 < len(lines); i += 2 {
		if !strings.HasPrefix(lines[i], "runtime.") { // skip frames that turn a fault into a panic
			location, _, _ := strings.Cut(strings.TrimSpace(lines[i+1]), " ")
			return location
		}
	}
	return ""
}

func (p *Panic) Error() string { return fmt.Sprintf("panic: %v", p.Value) }

// recoverPanic is deferred around application code. If that did not return, it panicked or called
// runtime.Goexit.
func recoverPanic(returned *bool, err *error) {
	if !*returned {
		*err = NewPanic(recover())
	}
}
