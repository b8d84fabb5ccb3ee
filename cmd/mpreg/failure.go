package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
)

// The exit statuses. A shell script can repeat a command that ended with
// exitNotExecuted. After exitFailed it must first check whether that does harm.
const (
	exitOK          = 0
	exitFailed      = 1   // the node failed, or the call did, and its function may have run
	exitUsage       = 2   // the command line, a file or the configuration is wrong
	exitNotExecuted = 3   // the call failed, and surely no function has run
	exitSignal      = 128 // plus the signal's number, as in shells
)

// usageError is an error that the user can repair without looking at the
// cluster.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// interrupted is the cause of a context that a signal has ended.
type interrupted struct{ signal os.Signal }

func (i interrupted) Error() string { return fmt.Sprintf("interrupted: %v", i.signal) }

func (i interrupted) status() int {
	if n, ok := i.signal.(syscall.Signal); ok {
		return exitSignal + int(n)
	}
	return exitFailed
}

// exitStatus returns the exit status of a command that ran in ctx and returned
// err.
func exitStatus(ctx context.Context, err error) int {
	if err == nil {
		return exitOK
	}
	if i, ok := errors.AsType[interrupted](context.Cause(ctx)); ok && errors.Is(err, context.Canceled) {
		return i.status()
	}
	if _, ok := errors.AsType[usageError](err); ok {
		return exitUsage
	}
	if errors.Is(err, errUnwell) {
		return exitNotExecuted
	}
	if failure, ok := errors.AsType[*callFailure](err); ok {
		return failure.status()
	}
	return exitFailed
}

// callFailure is the error of a call, with what is needed to print it.
type callFailure struct {
	err    error
	target *target
	graph  bool   // other commands of the request may have run
	meant  string // the function that a name most likely means which no node offers
}

func (f *callFailure) Error() string { return f.err.Error() }

func (f *callFailure) Unwrap() error { return f.err }

// status returns the exit status of a command that ended with this failure.
func (f *callFailure) status() int {
	e, ok := errors.AsType[*mpreg.Error](f.err)
	switch {
	case !ok || e.Executed != mpreg.ExecutedNo:
		return exitFailed
	case e.Code == mpreg.InvalidArgument && e.Node == "", f.wrongSeparator(e): // no node has seen the call
		return exitUsage
	case !f.nothingExecuted(e):
		return exitFailed
	}
	return exitNotExecuted
}

// nothingExecuted reports whether surely no function has run. In a request of
// several commands, others may have run before the one that was refused, unless
// the request itself is wrong.
func (f *callFailure) nothingExecuted(e *mpreg.Error) bool {
	return e.Executed == mpreg.ExecutedNo && e.Details["partial"] != true && (!f.graph || e.Command == "" || isWrongRequest(e))
}

// isWrongRequest reports whether a request was refused as a whole because of its
// contents. The error of a wrong request names no function; the error of a command
// that an authorizer refused with the same code does.
func isWrongRequest(e *mpreg.Error) bool {
	return e.Code == mpreg.InvalidRequest && e.Executed == mpreg.ExecutedNo && e.Function == ""
}

// write writes the error as JSON for a program, or else as a line for people
// with the known facts below it.
func (f *callFailure) write(w io.Writer) {
	e, ok := errors.AsType[*mpreg.Error](f.err)
	if !ok {
		e = &mpreg.Error{Code: mpreg.Internal, Message: f.err.Error()}
	}
	if f.target.Output == "json" {
		f.writeJSON(w, e)
		return
	}
	var text bytes.Buffer
	line := func(head, value string) {
		for i, part := range strings.Split(strings.TrimRight(value, "\r\n"), "\n") {
			if i > 0 { // text of others must not look like a line of ours
				head = strings.Repeat(" ", len(head))
			}
			fmt.Fprintln(&text, strings.TrimRight(head+screen.Printable(strings.TrimRight(part, "\r")), " "))
		}
	}
	line("error: ", e.Message)
	details := maps.Clone(e.Details)
	deleteStatusDetails(details)
	width := minFactWidth
	for key := range details {
		if n := screen.Cells(screen.Printable(key)); n <= maxFactWidth {
			width = max(width, n)
		}
	}
	fact := func(name, value string) {
		if value != "" {
			line(fmt.Sprintf("  %-*s ", width, screen.Printable(name)), value)
		}
	}
	fact("code", fmt.Sprintf("%s (%d)", e.Code.String(), int(e.Code)))
	if e.Command != e.Function {
		fact("command", e.Command)
	}
	fact("function", e.Function)
	fact("node", e.Node)
	executed := e.Executed.String()
	if e.Details["partial"] == true {
		executed += ", but other commands of the request may have run"
	}
	fact("executed", executed)
	for _, key := range slices.Sorted(maps.Keys(details)) {
		fact(key, detail(key, details[key]))
	}
	fact("hint", f.hint(e))
	_, _ = w.Write(text.Bytes()) // there is nowhere to report a failure
}

// The names of an error's facts are padded to a common width in this range.
const (
	minFactWidth = 9
	maxFactWidth = 24
)

// causeText describes the error of a nested call, followed by its own causes, one per line. It returns
// "" if value is not such an error.
func causeText(value any) string {
	cause, _ := value.(map[string]any)
	details, _ := cause["details"].(map[string]any)
	message, _ := cause["message"].(string)
	text, _ := details["function"].(string)
	if text == "" || message == "" {
		return ""
	}
	if node, _ := details["node"].(string); node != "" {
		text += " on node " + node
	}
	text += ": " + message
	rest, inner := maps.Clone(details), causeText(details["cause"])
	for _, key := range []string{"function", "node", "command", "executed", "hop"} {
		delete(rest, key)
	}
	if inner != "" {
		delete(rest, "cause")
		inner = "\n" + inner
	}
	if omitted, ok := rest["causes_omitted"]; ok {
		delete(rest, "causes_omitted")
		inner = fmt.Sprintf("\n(%v more calls)%s", omitted, inner)
	}
	if len(rest) > 0 {
		text += " " + detail("", rest)
	}
	return text + inner
}

// maxShownShards limits the missing shards that an error lists as text.
const maxShownShards = 20

// detail returns a string as it is, the error of a nested call as text, and anything else as JSON.
func detail(key string, value any) string {
	if key == "cause" {
		if text := causeText(value); text != "" {
			return text
		}
	}
	if list, ok := value.([]any); ok && key == "missing_shards" && len(list) > maxShownShards {
		return fmt.Sprintf("%s and %d more", detail(key, list[:maxShownShards]), len(list)-maxShownShards)
	}
	if s, ok := value.(string); ok {
		return s
	}
	data, err := json.Marshal(value)
	if err != nil {
		return fmt.Sprint(value)
	}
	return string(data)
}

// jsonError is an error as on the wire, with the code's name and a hint.
type jsonError struct {
	Code    int            `json:"code"`
	Name    string         `json:"name"`
	Message string         `json:"message"`
	Details map[string]any `json:"details"`
	Hint    string         `json:"hint,omitempty"`
}

func newJSONError(e *mpreg.Error) jsonError {
	details := map[string]any{"executed": e.Executed.String()}
	for key, value := range map[string]string{"command": e.Command, "function": e.Function, "node": e.Node} {
		if value != "" {
			details[key] = value
		}
	}
	maps.Copy(details, e.Details)
	deleteStatusDetails(details)
	return jsonError{Code: int(e.Code), Name: e.Code.String(), Message: e.Message, Details: details}
}

// writeJSON writes the error for a program.
func (f *callFailure) writeJSON(w io.Writer, e *mpreg.Error) {
	failure := newJSONError(e)
	failure.Hint = f.hint(e)
	if err := screen.Encoder(screen.Escaping(w)).Encode(map[string]jsonError{"error": failure}); err != nil {
		fmt.Fprintf(w, "mpreg: printing the error %q: %v\n", e.Message, err)
	}
}

// warn prints a problem that does not stop the command.
func (t *target) warn(w io.Writer, text string) {
	text = withoutPrefix(text)
	if t.Output == "json" {
		_ = screen.Encoder(screen.Escaping(w)).Encode(map[string]string{"warning": text}) // there is nowhere to report a failure
		return
	}
	fmt.Fprintf(w, "mpreg: %s\n", screen.Printable(text))
}

// deleteStatusDetails removes the details that exist for [mpreg.HTTPStatus]. They add nothing to the message.
func deleteStatusDetails(details map[string]any) {
	delete(details, "bad_result")
	delete(details, "undecodable")
}
