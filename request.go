package mpreg

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/wire"
)

// A Request is a call graph: a set of commands whose arguments may be the results of other
// commands. It must be built by one goroutine, and may then be passed to [Client.Do]
// repeatedly and concurrently.
type Request struct {
	commands     []*Command
	refs         []*Ref // made by Field; a placeholder names a Ref by its index here
	wanted       []*Command
	intermediate bool
	summary      bool
	parsed       *wire.Request // made by ParseRequest; nil if the request was built

	id uint64 // among the requests of this process
}

// A Command is one call in a [Request]. A Command or a [Command.Field] may appear anywhere
// in the arguments of another command of the same request, where it is replaced by its
// result.
type Command struct {
	request  *Request
	index    int
	name     string // if it is empty, names generates one
	function string
	args     []any
	locs     []string
	puts     []insertion
	options  *wire.CommandOptions // nil if none are set
	key      any                  // see Key
	fallback *fallbackSpec        // nil if the command is not optional
}

// A Ref refers to part of a command's result; see [Command.Field].
type Ref struct {
	command *Command
	index   int // in its request's refs
	path    []string
}

var requestIDs atomic.Uint64

// NewRequest returns an empty request.
func NewRequest() *Request { return &Request{id: requestIDs.Add(1)} }

// Add adds a command that calls fn. A final argument of type [Kwargs] holds keyword
// arguments. The arguments must not be modified until [Client.Do] has encoded them.
func (r *Request) Add(fn string, args ...any) *Command {
	c := &Command{request: r, index: len(r.commands), function: fn, args: args}
	r.commands = append(r.commands, c)
	return c
}

// Return requests the results of commands in addition to those of the leaves, the commands
// that no other command refers to.
func (r *Request) Return(commands ...*Command) *Request {
	r.wanted = append(r.wanted, commands...)
	return r
}

// ReturnIntermediate requests the results of all commands, in [Response.Levels]. It is
// intended for debugging.
func (r *Request) ReturnIntermediate() *Request {
	r.intermediate = true
	return r
}

// IncludeSummary requests [Response.Summary].
func (r *Request) IncludeSummary() *Request {
	r.summary = true
	return r
}

// Named sets the command's name, as used in errors, logs and [Response.Results]. It must be
// unique within the request. The default is derived from the function's name.
func (c *Command) Named(name string) *Command {
	c.name = name
	return c
}

// At adds locs (labels of the data or device that a function runs against). The command
// runs on a node that offers its function with all of them.
func (c *Command) At(locs ...string) *Command {
	c.locs = append(c.locs, locs...)
	return c
}

// Field returns a reference to part of the command's result. Each path element is an object
// key or a list index, given as a string or an integer. If the path does not exist, the
// referring command fails.
func (c *Command) Field(path ...any) *Ref {
	ref := &Ref{command: c, index: len(c.request.refs), path: make([]string, len(path))}
	for i, step := range path {
		ref.path[i] = fmt.Sprint(step)
	}
	c.request.refs = append(c.request.refs, ref)
	return ref
}

// ParseRequest parses a request of the JSON protocol: an object with "cmds" and the other
// fields listed in docs/PROTOCOL.md. It is intended for tools that read requests from files
// or other programs. Commands cannot be added to a parsed request, and its results are in
// [Response.Results]. Any error is an *[Error].
func ParseRequest(message []byte) (*Request, error) {
	parsed, err := wire.ParseRequest(message)
	if err != nil {
		return nil, asError(err).withExecuted(ExecutedNo)
	}
	r := NewRequest()
	r.parsed = parsed
	return r, nil
}

// MarshalJSON encodes r in the format read by [ParseRequest] and "mpreg run". It returns an
// *[Error] if, for example, an argument cannot be encoded as JSON.
func (r *Request) MarshalJSON() ([]byte, error) {
	out, _, err := r.encode(codec.JSON{}, nil)
	if err != nil {
		return nil, err
	}
	message, err := wire.AppendRequest(nil, out)
	if err != nil {
		return nil, asError(err).withExecuted(ExecutedNo)
	}
	return message, nil
}

// encode returns the request for the wire, and the names of its commands. It adds locs to
// the locs of each command.
func (r *Request) encode(c codec.Codec, locs []string) (*wire.Request, []string, error) {
	if r.parsed != nil {
		return r.encodeParsed(locs)
	}
	names := r.names()
	out := &wire.Request{
		Refs:               wire.RefsExplicit,
		Commands:           make([]wire.Command, len(r.commands)),
		ReturnIntermediate: r.intermediate,
		IncludeSummary:     r.summary,
	}
	for i, cmd := range r.commands {
		var err error
		if out.Commands[i], err = cmd.encode(c, names); err != nil {
			return nil, nil, asError(err).at(names[i], cmd.function, "")
		}
		out.Commands[i].Locs = slices.Concat(locs, cmd.locs)
	}
	for _, cmd := range r.wanted {
		if cmd == nil || cmd.request != r {
			return nil, nil, errOtherRequest
		}
		out.Return = append(out.Return, names[cmd.index])
	}
	return out, names, nil
}

func (r *Request) encodeParsed(locs []string) (*wire.Request, []string, error) {
	if len(r.commands) > 0 {
		return nil, nil, newError(InvalidRequest, ExecutedNo, "commands can't be added to a request that was parsed")
	}
	out := *r.parsed
	out.ReturnIntermediate = out.ReturnIntermediate || r.intermediate
	out.IncludeSummary = out.IncludeSummary || r.summary
	out.Commands = slices.Clone(out.Commands)
	for i := range out.Commands {
		out.Commands[i].Locs = slices.Concat(locs, out.Commands[i].Locs)
	}
	return &out, nil, nil
}

// names returns the names of the commands. A command without a name gets the name of its
// function. A number follows if another command has that name already.
func (r *Request) names() []string {
	names := make([]string, len(r.commands))
	taken := make(map[string]bool, len(r.commands))
	for i, cmd := range r.commands {
		names[i] = cmd.name
		taken[cmd.name] = true
	}
	count := make(map[string]int)
	for i, cmd := range r.commands {
		for names[i] == "" {
			count[cmd.function]++
			name := cmd.function
			if n := count[cmd.function]; n > 1 {
				name += "-" + strconv.Itoa(n)
			}
			if !taken[name] {
				names[i], taken[name] = name, true
			}
		}
	}
	return names
}

var errOtherRequest = newError(InvalidRequest, ExecutedNo, "an argument or Return has a command of another request")

// keyText returns the wire form of a string or integer key.
func keyText(key any) (text string, ok bool) {
	switch v := reflect.ValueOf(key); {
	case v.Kind() == reflect.String:
		return v.String(), true
	case v.CanInt():
		return strconv.FormatInt(v.Int(), 10), true
	case v.CanUint():
		return strconv.FormatUint(v.Uint(), 10), true
	}
	return "", false
}

// Prefer applies [Prefer] to this command only.
func (c *Command) Prefer(locs ...string) *Command {
	c.ensureOptions().Prefer = append(c.ensureOptions().Prefer, locs...)
	return c
}

// Key applies [Key] to this command only. key is a string, an integer, or a [Source] whose
// value is a string or a number:
//
//	r.Add("cart", id).Key(user.Field("id"))
//
// A result that supplies a key is sent to the coordinating node regardless of its size.
func (c *Command) Key(key any) *Command {
	c.key = key
	return c
}

// encodeKey adds the routing key to out.
func (e *argumentEncoder) encodeKey(out *wire.Command) error {
	if m := out.Options; m != nil && m.FanOut != nil && len(m.FanOut) == 0 {
		return newError(InvalidArgument, ExecutedNo, "AtEach was given no loc: leave the command out if there is none")
	}
	switch key := e.command.key.(type) {
	case nil:
	case Source:
		from, ok := key.ref()
		if !ok || from.command.request != e.command.request {
			return errOtherRequest
		}
		if e.refs == nil {
			e.refs = make(map[string]wire.Ref)
		}
		e.refs[wire.KeyPath] = wire.Ref{Command: e.names[from.command.index], Path: from.path}
	default:
		text, ok := keyText(key)
		if !ok || text == "" {
			return newError(InvalidArgument, ExecutedNo, "Key(%v): a key is a text that is not empty, an integer, or a result", key)
		}
		m := wire.CommandOptions{}
		if out.Options != nil {
			m = *out.Options
		}
		m.Key = text
		out.Options = &m
	}
	return nil
}

// ensureOptions returns the command's options, allocating them if needed.
func (c *Command) ensureOptions() *wire.CommandOptions {
	if c.options == nil {
		c.options = new(wire.CommandOptions)
	}
	return c.options
}

// mergeOptions applies the options of a client view to commands. A command's own key takes
// precedence.
func mergeOptions(m *wire.CommandOptions, commands []wire.Command) {
	if m == nil {
		return
	}
	for i := range commands {
		c := &commands[i]
		own := wire.CommandOptions{}
		if c.Options != nil {
			own = *c.Options
		}
		own.Prefer = slices.Concat(m.Prefer, own.Prefer)
		if _, refers := c.Refs[wire.KeyPath]; !refers && own.Key == "" {
			own.Key = m.Key
		}
		c.Options = &own
	}
}

// AtEach calls the function concurrently once per loc, each time on any node that offers it
// with that loc. The result is the list of results in the same order. The function finds
// its loc in [Info].Locs, after those of [Command.At]. An offer with several of the locs is
// called once for each.
//
// A loc that ends in "*", such as "shard=*", expands in lexical order to all locs with that
// prefix that are offered when the request arrives. If there are none, the command fails
// with [NotFound]. Duplicate locs are called once.
//
// [Command.Optional] applies to each call: the fallback replaces failed entries in the
// list, and [Response.Missing] reports their locs.
func (c *Command) AtEach(locs ...string) *Command {
	c.ensureOptions().FanOut = append(slices.Grow(c.ensureOptions().FanOut, 1), locs...) // non-nil, so that an empty list is detected
	return c
}

// fallbackSpec records a call of [Command.Optional].
type fallbackSpec struct {
	after time.Duration
	value any
}

// Optional substitutes fallback for the command's result if the command fails or runs
// longer than after. 0 means no time limit. The request continues even if the function
// ignores cancellation. [Response.Err] reports why the fallback was used.
//
// A [Command.Field] that the fallback lacks evaluates to null. A command used only by
// optional commands is implicitly optional: if it fails, they use their fallbacks. Their
// time limits do not cover it, so give it its own if it can be slow.
//
// The request still fails when its own deadline passes.
func (c *Command) Optional(after time.Duration, fallback any) *Command {
	c.fallback = &fallbackSpec{max(after, 0), fallback}
	return c
}

// encodeFallback adds the fallback of an optional command to out.
func (e *argumentEncoder) encodeFallback(out *wire.Command) error {
	f := e.command.fallback
	if f == nil {
		return nil
	}
	v, err := gofunc.EncodePart(e.codec, f.value)
	if err == nil && hasPlaceholder(v) {
		err = errors.New("a result can't be a fallback")
	}
	if err != nil {
		return unencodable("the fallback", err)
	}
	m := wire.CommandOptions{}
	if out.Options != nil {
		m = *out.Options
	}
	m.Optional = &wire.Optional{AfterMS: float64(f.after) / float64(time.Millisecond), Fallback: v}
	out.Options = &m
	return nil
}
