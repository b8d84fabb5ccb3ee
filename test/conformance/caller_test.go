package conformance_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
)

// A caller adapts one way of calling mpreg. Requests and responses are plain JSON data, so an
// adapter can pass them to a program in another language.
type caller struct {
	name     string
	connect  func(t *testing.T, e endpoint) sendFunc
	language language // of an SDK
	workers  []string // the executors that it is tested with, besides local and remote
}

// A sendFunc sends a request and waits for its response. Canceling ctx must cancel the request in
// the way that a user of the caller would. It is called concurrently, and never retries.
type sendFunc func(ctx context.Context, r request) response

// An endpoint tells a caller how to reach the cluster.
type endpoint struct {
	urls   []string // callers that cannot fail over use the first
	token  string   // empty in the bare profile, as are caFile and tls
	caFile string
	tls    *tls.Config
	node   *mpreg.Server // the node at urls[0], for the in-process caller

	interceptors []mpreg.Interceptor // of a Go client
	callerScript *script             // of an SDK
	renewToken   func() string       // replaces token, for an SDK
	tokenFile    string              // replaces token, for a Go client
	cert, key    string              // the files of a client certificate, for an SDK's worker
}

type request struct {
	commands []command // a command refers only to earlier ones
	timeout  time.Duration
	headers  map[string]string
	hedge    time.Duration
	key      string // of a plain call or stream

	idempotent bool // the client may resend the request; callers without retries ignore it

	// binary, if set, is the type that the first argument of a plain call has in the caller's
	// language: binaryBytes or binaryFloats. Callers that have only JSON ignore it.
	binary string

	// input, if set, is streamed as the last argument of a plain call.
	input iter.Seq2[json.RawMessage, error]

	// readTimeout, if set, interrupts a read of a stream in an SDK, which then reads on.
	readTimeout time.Duration

	// onItem, if set, requests a stream. The adapter consumes no more items until it returns.
	onItem func(json.RawMessage)
}

const (
	binaryBytes  = "bytes"   // base64 in JSON
	binaryFloats = "float32" // a list of numbers in JSON
)

// A command has the form of the JSON protocol.
type command struct {
	Name     string                     `json:"name"`
	Fun      string                     `json:"fun"`
	Args     []json.RawMessage          `json:"args,omitempty"`
	Kwargs   map[string]json.RawMessage `json:"kwargs,omitempty"`
	Refs     map[string][]string        `json:"refs,omitempty"`
	Key      string                     `json:"key,omitempty"`
	Optional *optional                  `json:"optional,omitempty"`
	Input    *int                       `json:"input,omitempty"` // set by the websocket caller

	AtEach        []string            `json:"at_each,omitempty"`
	ForEach       []string            `json:"for_each,omitempty"`
	ItemPaths     map[string][]string `json:"item_paths,omitempty"`
	After         []string            `json:"after,omitempty"`
	RequireShards int                 `json:"require_shards,omitempty"`
}

type optional struct {
	AfterMS  int64           `json:"after_ms"`
	Fallback json.RawMessage `json:"fallback"`
}

// plainCall returns the command of a request that is not a graph.
func (r request) plainCall() (command, bool) {
	cmd := r.commands[0]
	return cmd, len(r.commands) == 1 && cmd.Name == cmd.Fun && cmd.Key == "" && !r.mayBePartial()
}

// plainFanOut reports whether r is a plain call for each shard, for which HTTP and the CLI have a short form.
func (r request) plainFanOut() bool {
	cmd := r.commands[0]
	return len(r.commands) == 1 && cmd.Name == cmd.Fun && cmd.AtEach != nil
}

// mayBePartial reports whether the response can have fallbacks or shards.
func (r request) mayBePartial() bool {
	return slices.ContainsFunc(r.commands, func(cmd command) bool { return cmd.Optional != nil || cmd.AtEach != nil })
}

// graph returns the commands as a request document.
func (r request) graph() map[string]any {
	return map[string]any{"refs": "strict", "cmds": r.commands}
}

// A response has the form of the JSON protocol. The results of a stream are ignored.
type response struct {
	Results map[string]json.RawMessage `json:"r"`
	LeftOut []leftOut                  `json:"left_out"`
	Shards  map[string][]string        `json:"shards"`
	Err     *failure                   `json:"error"`

	// Binary is like request.binary for the result of a plain call. Only SDKs report it.
	Binary string `json:"binary,omitempty"`
}

type leftOut struct {
	Name string   `json:"name"`
	Loc  string   `json:"loc"`
	Err  *failure `json:"error"`
}

type failure struct {
	Code    mpreg.Code `json:"code"`
	Message string     `json:"message"`
	Details details    `json:"details,omitempty"`
}

type details = map[string]any

func (r response) String() string { return fmt.Sprintf("%.500s", encode(r)) }

func resultOf(cmd command, value json.RawMessage) response {
	return response{Results: map[string]json.RawMessage{cmd.Name: value}}
}

// disconnected is the response of a caller that has no client library to interpret a broken
// connection.
func disconnected(ctx context.Context, err error) response {
	code := mpreg.Unavailable
	if ctx.Err() != nil || errors.Is(err, errProducer) {
		code = mpreg.Canceled
	}
	return response{Err: &failure{code, err.Error(), details{"executed": maybe}}}
}

// malformed reports output that an adapter cannot parse. No scenario expects its code.
func malformed(output []byte) response {
	return response{Err: &failure{Message: fmt.Sprintf("malformed output: %.200q", output)}}
}

// parseError parses an object with the member "error", as HTTP and the CLI report it.
func parseError(output []byte) response {
	var r response
	if json.Unmarshal(output, &r) != nil || r.Err == nil {
		return malformed(output)
	}
	return r
}

// parseResults parses an object that maps command names to results.
func parseResults(output []byte) response {
	var r response
	if json.Unmarshal(output, &r.Results) != nil {
		return malformed(output)
	}
	return r
}

// parseEnvelope parses the envelope that HTTP and the CLI return on request.
func parseEnvelope(output []byte) response {
	var e struct {
		response
		Results map[string]json.RawMessage `json:"results"`
	}
	if json.Unmarshal(output, &e) != nil || e.LeftOut == nil || e.Shards == nil {
		return malformed(output)
	}
	return response{Results: e.Results, LeftOut: e.LeftOut, Shards: e.Shards}
}

// encode returns the JSON of a value that the suite itself constructs.
func encode(v any) json.RawMessage {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return data
}
