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

// Request is a call graph: commands whose arguments may be the results of other
// commands. One goroutine builds it. After that, any number of goroutines may call
// [Client.Do] with it, any number of times.
type Request struct {
	commands     []*Command
	refs         []*Ref // made by Field; a placeholder names a Ref by its index here
	wanted       []*Command
	intermediate bool
	summary      bool
	parsed       *wire.Request // made by ParseRequest; nil if the request was built

	id uint64 // among the requests of this process
}

// Command is one command of a [Request]. A Command, or a part of its result that
// [Command.Field] names, may stand anywhere in an argument of another command of the
// request. The result replaces it there.
type Command struct {
	request  *Request
	index    int
	name     string // if it is empty, names generates one
	function string
	args     []any
	locs     []string
	puts     []placed
	how      *wire.CommandOptions // nil if nothing special was asked for
	key      any                  // see Key
	spare    *spare               // nil if the command is not optional
}

// Ref is a part of a command's result, made by [Command.Field].
type Ref struct {
	command *Command
	index   int // in its request's refs
	path    []string
}

var requestIDs atomic.Uint64

// NewRequest returns a request without commands.
func NewRequest() *Request { return &Request{id: requestIDs.Add(1)} }

// Add adds a command, which is a call of a function with arguments. If the last
// argument is a [Kwargs], it has the keyword arguments. [Client.Do] encodes the
// arguments, so they must not change before.
func (r *Request) Add(fn string, args ...any) *Command {
	c := &Command{request: r, index: len(r.commands), function: fn, args: args}
	r.commands = append(r.commands, c)
	return c
}

// Return asks for the results of these commands, besides the results of the leaves.
// A leaf is a command that no other command refers to.
func (r *Request) Return(commands ...*Command) *Request {
	r.wanted = append(r.wanted, commands...)
	return r
}

// ReturnIntermediate asks for the results of all commands, level by level, in
// [Response.Levels]. It is for debugging.
func (r *Request) ReturnIntermediate() *Request {
	r.intermediate = true
	return r
}

// IncludeSummary asks for [Response.Summary].
func (r *Request) IncludeSummary() *Request {
	r.summary = true
	return r
}

// Named gives the command a name, which errors, logs and [Response.Results] use. Names
// are unique in a request. A command without a name gets one from its function.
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

// Field returns a reference to a part of the command's result. Each step of the path is
// the key of an object, or an index of a list, as a string or an integer. If the result
// does not have the part, the command that refers to it fails.
func (c *Command) Field(path ...any) *Ref {
	ref := &Ref{command: c, index: len(c.request.refs), path: make([]string, len(path))}
	for i, step := range path {
		ref.path[i] = fmt.Sprint(step)
	}
	c.request.refs = append(c.request.refs, ref)
	return ref
}

// ParseRequest reads a request in the form of the JSON protocol: an object with "cmds",
// and the other fields that docs/PROTOCOL.md lists. It is for tools that get requests
// from files or other programs. The results are in [Response.Results]. Commands can't be
// added to the request. The error is an *[Error].
func ParseRequest(message []byte) (*Request, error) {
	parsed, err := wire.ParseRequest(message)
	if err != nil {
		return nil, asError(err).ran(ExecutedNo)
	}
	r := NewRequest()
	r.parsed = parsed
	return r, nil
}

// MarshalJSON writes the request in the form that [ParseRequest] reads, and that "mpreg run"
// runs from a file. The error is an *[Error], for example because an argument can't be
// sent as JSON.
func (r *Request) MarshalJSON() ([]byte, error) {
	out, _, err := r.encode(codec.JSON{}, nil)
	if err != nil {
		return nil, err
	}
	message, err := wire.AppendRequest(nil, out)
	if err != nil {
		return nil, asError(err).ran(ExecutedNo)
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
			return nil, nil, errForeign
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

var errForeign = newError(InvalidRequest, ExecutedNo, "an argument or Return has a command of another request")

// keyText returns a key as it is sent: a text, or the digits of an integer.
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

// Prefer is [Prefer] for this command alone.
func (c *Command) Prefer(locs ...string) *Command {
	c.manner().Prefer = append(c.manner().Prefer, locs...)
	return c
}

// Key is [Key] for this command alone. key is a text, an integer, or the result of another command or
// a part of it, which must be a text or a number:
//
//	r.Add("cart", id).Key(user.Field("id"))
//
// The node that received the request gets the result that a key is taken from, however large it is.
func (c *Command) Key(key any) *Command {
	c.key = key
	return c
}

// encodeKey adds the key to a command that is encoded but for it.
func (e *argumentEncoder) encodeKey(out *wire.Command) error {
	if m := out.Options; m != nil && m.FanOut != nil && len(m.FanOut) == 0 {
		return newError(InvalidArgument, ExecutedNo, "AtEach was given no loc: leave the command out if there is none")
	}
	switch key := e.command.key.(type) {
	case nil:
	case Source:
		from, ok := key.ref()
		if !ok || from.command.request != e.command.request {
			return errForeign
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

// manner returns the manner of the command, which it makes if there is none.
func (c *Command) manner() *wire.CommandOptions {
	if c.how == nil {
		c.how = new(wire.CommandOptions)
	}
	return c.how
}

// spread gives the commands of a request the manner of the client's view. What a command says itself
// counts.
func spread(m *wire.CommandOptions, commands []wire.Command) {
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

// AtEach has the function called once for each of these locs, at the same time, and each time on any node
// that offers the function there. The result is the list of the results, in this order. The function reads
// its loc from [Info].Locs, which has those of [Command.At] before it. An offer with several of the locs is
// called for each of them.
//
// A loc that ends with "*" stands for all that are offered when the request comes in and that begin so, in
// the order of texts: "shard=*". If there is none, the command fails with [NotFound]. No loc is called
// twice, however often it is meant.
//
// [Command.Optional] is about each of the calls: the list then has the fallback in place of a result, and
// [Response.Missing] names the locs.
func (c *Command) AtEach(locs ...string) *Command {
	c.manner().FanOut = append(slices.Grow(c.manner().FanOut, 1), locs...) // never nil, so that no loc is a mistake that is found
	return c
}

// spare is what stands for the result of a command that is optional.
type spare struct {
	after time.Duration
	value any
}

// Optional has fallback take the place of the command's result if the command fails, or takes longer than
// after, counted from its start. 0 is no limit. The request goes on without the command, also if its
// function ignores that its context has ended. [Response.Err] says why there is a fallback.
//
// If another command uses a [Command.Field] that the fallback lacks, it gets null. A command whose result
// only optional commands use is optional, too: if it fails, these have their fallback. Its time counts
// for itself, so give it a limit of its own if it can be slow.
//
// The deadline of the request stays: when it has passed, the request fails.
func (c *Command) Optional(after time.Duration, fallback any) *Command {
	c.spare = &spare{max(after, 0), fallback}
	return c
}

// encodeFallback adds the fallback to a command that is encoded but for it.
func (e *argumentEncoder) encodeFallback(out *wire.Command) error {
	f := e.command.spare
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
