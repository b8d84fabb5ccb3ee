package chaos_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

// The kinds of faults that a call can have.
const (
	wrongResult = "wrong results"
	twice       = "double executions"
	late        = "overdue"
	untrue      = "untrue errors"     // errors that say wrongly whether their command was executed
	groundless  = "groundless errors" // errors that nothing explains
	leak        = "leaks"
	recycled    = "recycled objects" // retained by a hook or a function, and no longer about their call
)

// complaint is one thing that is wrong with a call.
type complaint struct{ kind, text string }

// wrong records a fault of a call.
func (c *call) wrong(kind, format string, args ...any) {
	c.bad = append(c.bad, complaint{kind, fmt.Sprintf(format, args...)})
}

// complaints returns the faults of the call, and counts them by kind.
func (c *call) complaints(counts map[string]int) string {
	var b strings.Builder
	for _, what := range c.bad {
		counts[what.kind]++
		fmt.Fprintf(&b, "\n  %s", what.text)
	}
	return b.String()
}

// answerTime is how long before its deadline a call may stop waiting for a
// route, so that its caller can be told what was missing.
const answerTime = 20 * time.Millisecond

// judge checks an error. end is when the caller gave up.
func (c *call) judge(end time.Duration) {
	early := c.took < end-overdue
	if c.options.wait || strings.Contains(c.err.Message, "has not yet received the function lists") { // both waits end in time to respond
		early = c.took < end-answerTime-overdue
	}
	if c.items > 0 && c.err.Executed != mpreg.ExecutedYes {
		c.wrong(untrue, "%d items had come", c.items)
	}
	c.judgeRegistered()
	switch code := c.err.Code; code {
	case mpreg.ResourceExhausted:
	case mpreg.Unavailable:
		if c.err.Details["no_provider"] != true || c.err.Details["required_shards"] != nil {
			break
		}
		passedOn := c.err.Details["cause"] != nil                                                // the error is that of a call that the function had made
		if c.err.Executed != mpreg.ExecutedNo && !passedOn && c.err.Details["attempts"] == nil { // otherwise an earlier attempt may have run
			c.wrong(untrue, "no node has the function, and yet it may have run")
		}
		if c.options.wait && !passedOn {
			c.wrong(groundless, "it did not wait for a route")
		}
	case mpreg.DeadlineExceeded:
		if early || c.cancel > 0 && c.cancel < c.timeout {
			c.wrong(groundless, "its deadline had not passed")
		}
	case mpreg.Canceled:
		if early || c.cancel == 0 {
			c.wrong(groundless, "its caller had not given it up")
		}
	case ownCode:
		if !c.graph.fails() || c.err.Executed != mpreg.ExecutedYes {
			c.wrong(groundless, "no function failed like this")
		}
	case mpreg.Internal:
		panicked := c.graph.panics() && c.err.Executed == mpreg.ExecutedYes && strings.Contains(c.err.Message, "panic")
		if !panicked && !c.blamed() { // audit checks the crashes
			c.wrong(groundless, "no function panicked like this")
		}
	case wrongCode:
		c.wrong(wrongResult, "a function received wrong data")
	default:
		c.wrong(groundless, "an error that has no reason")
	}
}

// blamed reports whether the call failed as the likely cause of two crashes.
func (c *call) blamed() bool {
	return c.err != nil && c.err.Code == mpreg.Internal && c.err.Details["crashed_workers"] != nil
}

// ceased checks what still runs a moment after the call has ended. Only
// functions that do not heed their context may.
func (c *call) ceased(l *ledger) {
	for i := range c.graph.commands {
		w := &c.graph.commands[i].work
		for _, key := range []string{w.Key, w.inner().Key} {
			if !w.Stubborn && l.runs(key) {
				c.wrong(leak, "%v later %s still runs", promptly, key)
			}
		}
	}
}

// audit compares the ledger with what the caller was told. It is called when
// nothing runs any more.
func (c *call) audit(l *ledger) (repeated int) {
	if n := l.crashesBetween(c.began, c.began.Add(c.took)); c.blamed() && n < 2 {
		c.wrong(groundless, "it is blamed for two crashes, but %d workers were killed while it ran", n)
	}
	for i := range c.graph.commands {
		cmd := &c.graph.commands[i]
		if cmd.function == nil {
			continue
		}
		starts := l.starts(cmd.work.Key)
		n, name := len(starts), commandName(i)
		if c.graph.shape == "stream" || c.route == "/call" {
			name = cmd.function.name
		}
		told := c.err != nil && (c.err.Command == name || c.err.Command == "")
		switch {
		case n > 1 && cmd.function.tooOften(starts, 1) && !c.options.idempotent:
			c.wrong(twice, "%s is not idempotent everywhere, and ran %d times: at %q", name, n, starts)
		case n == 0 && c.err == nil:
			c.wrong(wrongResult, "%s did not run", name)
		case n > 0 && told && c.err.Executed == mpreg.ExecutedNo:
			c.wrong(untrue, "%s ran %d times, at %q, and the error says that it did not", name, n, starts)
		case n == 0 && told && c.err.Command != "" && c.err.Executed == mpreg.ExecutedYes:
			c.wrong(untrue, "%s did not run, and the error says that it did", name)
		}
		repeated += max(0, n-1)
		if cmd.inner == nil {
			continue
		}
		inner := l.starts(cmd.work.inner().Key)
		switch k := len(inner); {
		case k > n && cmd.inner.tooOften(inner, n):
			c.wrong(twice, "what %s calls is not idempotent everywhere, and ran %d times: at %q", name, k, inner)
		case k == 0 && c.err == nil:
			c.wrong(wrongResult, "what %s calls did not run", name)
		}
	}
	return repeated
}
