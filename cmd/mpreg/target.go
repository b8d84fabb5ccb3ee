package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/sockerr" //nolint:depguard // classifies errors as a node does
)

// target is the node to call, how long to wait, and how to print the answer.
type target struct {
	URL     string  `default:"${url}" env:"MPREG_URL" placeholder:"URL" help:"Node URL, or a comma-separated list to try in turn. [default: ${default}; $$${env}]"`
	Context string  `env:"MPREG_CONTEXT" placeholder:"NAME" help:"Use the URL and credentials of this saved context; see mpreg context. [$$${env}]"`
	Node    string  `placeholder:"NODE" help:"Name or ID of the node that must run the call. --url only selects the node to connect to."`
	Timeout timeout `placeholder:"TIME" help:"Timeout, such as 1.5s or 2m; 0 selects the default. If no node is listening, a call fails within 2s. [default: ${timeout=none}]"`
	Output  string  `short:"o" enum:"text,json" default:"text" placeholder:"FORMAT" help:"Output format: text (unquoted strings, indented arrays and objects) or json (the exact result, and errors as JSON). [default: ${default}]"`

	credentials

	implied *savedContext     // what the context has set; nil if none counts
	onEvent func(mpreg.Event) // nil if the command wants no events
	words   []string          // the call's positional arguments as typed, for hints
}

// defaultURL is the URL of a node with the default configuration.
func defaultURL() string { return "ws://127.0.0.1:" + strconv.Itoa(mpreg.DefaultPort) }

// timeout is how long a call may take; 0 is no limit.
type timeout time.Duration

// UnmarshalText reads a time as [time.ParseDuration] does.
func (t *timeout) UnmarshalText(text []byte) error {
	value := unshield(string(text))
	d, err := time.ParseDuration(strings.Join(strings.Fields(value), "")) // 1m 30s
	switch {
	case err != nil:
		return fmt.Errorf("invalid duration %q: expected a value such as 1.5s or 2m", value)
	case d < 0:
		return fmt.Errorf("invalid duration %s: must not be negative", value)
	}
	*t = timeout(d)
	return nil
}

// limit is how long one of many steps may take, if a command goes on after a step
// that failed. Without --timeout a node that hangs must not hold up the others.
func (t *target) limit() time.Duration {
	if t.Timeout > 0 {
		return time.Duration(t.Timeout)
	}
	return 5 * time.Second
}

// failed returns the error of a call, to be printed in the target's format.
// graph says whether the request may have had several commands.
func (t *target) failed(err error, graph bool) error {
	return &callFailure{err: t.withURLSuggestion(err), target: t, graph: graph}
}

// invalidURL starts the message of the client's error for a malformed URL.
const invalidURL = "invalid node URL "

// withURLSuggestion corrects the URL that the client suggests in place of one without a scheme. The
// client considers neither the TLS flags nor a bare port. Other errors are returned unchanged.
func (t *target) withURLSuggestion(err error) error {
	e, ok := errors.AsType[*mpreg.Error](err)
	if !ok || e.Code != mpreg.InvalidArgument || e.Node != "" {
		return err
	}
	for text := range strings.SplitSeq(t.URL, ",") {
		text = strings.TrimSpace(text)
		head := fmt.Sprintf("%s%q: use ", invalidURL, text)
		address, ok := strings.CutPrefix(e.Message, head+"ws://")
		if !ok || strings.Contains(text, "/") {
			continue
		}
		if _, err := strconv.ParseUint(text, 10, 16); err == nil {
			address = "127.0.0.1:" + text
		}
		scheme := "ws://"
		if t.CA != "" || t.TLSCert != "" {
			scheme = "wss://"
		}
		corrected := *e
		corrected.Message = head + scheme + address
		return &corrected
	}
	return err
}

// denied reports whether a node authenticated the caller, but did not allow it to call function.
func denied(err error, function string) bool {
	e, ok := errors.AsType[*mpreg.Error](err)
	return ok && e.Code == mpreg.PermissionDenied && e.Function == function && e.Node != ""
}

// client returns a client of the target. It logs nothing: all that matters is
// in the errors of calls.
func (t *target) client(more ...mpreg.ClientOption) (*mpreg.Client, error) {
	opts, err := t.options()
	if err != nil {
		return nil, err
	}
	opts = append(opts, mpreg.WithLogger(slog.New(slog.DiscardHandler)))
	if t.onEvent != nil {
		opts = append(opts, mpreg.OnEvent(t.onEvent))
	}
	if t.Node != "" {
		opts = append(opts, mpreg.OnNode(t.Node))
	}
	return mpreg.NewClient(t.URL, append(opts, more...)...), nil
}

// do runs a request and returns its results. graph is as for failed.
func (t *target) do(ctx context.Context, request *mpreg.Request, graph bool) (*mpreg.Response, error) {
	client, err := t.client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	var response *mpreg.Response
	err = t.patiently(ctx, client, func(ctx context.Context) (err error) {
		response, err = client.Do(ctx, request)
		return err
	})
	if err != nil {
		return nil, t.failed(err, graph)
	}
	return response, nil
}

// ask calls one of the functions that every node has.
func ask[T any](ctx context.Context, t *target, function string, args ...any) (result T, err error) {
	request := mpreg.NewRequest()
	command := request.Add(function, args...)
	response, err := t.do(ctx, request, false)
	if err != nil {
		return result, err
	}
	return mpreg.Get[T](response, command)
}

// askWithPeers calls a built-in function and lists the members, in one request. members is nil if the
// caller may not call mpreg.peers.
func askWithPeers[T any](ctx context.Context, t *target, function string, args ...any) (result T, members []member, err error) {
	request := mpreg.NewRequest()
	command, peers := request.Add(function, args...), request.Add("mpreg.peers")
	response, err := t.do(ctx, request, false)
	if denied(err, "mpreg.peers") {
		result, err = ask[T](ctx, t, function, args...)
		return result, nil, err
	}
	if e, ok := errors.AsType[*mpreg.Error](err); ok {
		delete(e.Details, "partial") // the user did not ask for mpreg.peers, and it changes nothing
	}
	if err != nil {
		return result, nil, err
	}
	if result, err = mpreg.Get[T](response, command); err != nil {
		return result, nil, err
	}
	members, err = mpreg.Get[[]member](response, peers)
	return result, members, err
}

// showJSON calls one of the functions that every node has, and prints the
// result, indented. The result is not decoded, so fields that this command does
// not know are printed too.
func (t *target) showJSON(ctx context.Context, w io.Writer, fun string, args ...any) error {
	request := mpreg.NewRequest()
	request.Add(fun, args...)
	response, err := t.do(ctx, request, false)
	if err != nil {
		return err
	}
	data, err := asJSON(response.Results[fun])
	if err != nil {
		return err
	}
	return writeIndented(w, data)
}

// A node that is started in the background listens some moments later. A script
// that calls it in the next line should not need a loop.
const (
	startTime  = 2 * time.Second        // how long a node may take until it listens
	retryPause = 100 * time.Millisecond // between looks at the error of the client's last attempt to connect
)

// patiently makes a call within the target's timeout. If no node listens, it
// repeats the call until startTime is over, and returns the last error. A call
// that could not connect was not sent, so no call is made twice. Any answer of
// a node counts at once, also a refusal.
func (t *target) patiently(ctx context.Context, client *mpreg.Client, call func(context.Context) error) error {
	if t.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(t.Timeout))
		defer cancel()
	}
	starting, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	err := call(ctx)
	for mayStart(err) && wait(starting, client) {
		next := call(ctx)
		if timedOutUnsent(next) {
			break // the earlier error says why
		}
		err = next
	}
	return err
}

// timedOutUnsent reports whether a call timed out before it reached a node.
func timedOutUnsent(err error) bool {
	e, ok := errors.AsType[*mpreg.Error](err)
	return ok && e.Code == mpreg.DeadlineExceeded && e.Executed == mpreg.ExecutedNo && e.Node == ""
}

// wait waits for retryPause, or until the client is connected. It reports
// whether another call makes sense.
func wait(ctx context.Context, client *mpreg.Client) bool {
	pause, cancel := context.WithTimeout(ctx, retryPause)
	defer cancel()
	return client.Ready(pause) == nil || ctx.Err() == nil
}

// mayStart reports whether a call failed because no node listens yet. A host
// that is unknown will still be unknown in two seconds, and so will an address
// that is none, as in ws://a:1;ws://b:1.
func mayStart(err error) bool {
	if !unreachable(err) {
		return false
	}
	_, unknown := errors.AsType[*net.DNSError](err)
	_, wrong := errors.AsType[*net.AddrError](err)
	return !unknown && !wrong && !sockerr.IsInvalidAddress(err)
}

// unreachable reports whether a call failed because no connection could be
// opened.
func unreachable(err error) bool {
	e, ok := errors.AsType[*mpreg.Error](err)
	if !ok || e.Code != mpreg.Unavailable || e.Executed != mpreg.ExecutedNo {
		return false
	}
	network, ok := errors.AsType[*net.OpError](err)
	return ok && network.Op == "dial"
}
