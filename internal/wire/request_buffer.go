package wire

import (
	"slices"

	"github.com/mpreg/mpreg/codec"
)

// RequestBuffer holds a decoded request with one command and a few arguments, to avoid
// allocations. It may be reused once the request is no longer referenced.
type RequestBuffer struct {
	request  Request
	commands [1]Command
	args     [3]codec.Value
	used     bool
}

// reset empties buf, unless it is unused.
func (buf *RequestBuffer) reset() {
	if buf.used {
		*buf = RequestBuffer{}
	}
	buf.used = true
}

// Copy returns a copy of r in buf. If r is a single command, it shares only the memory of values, maps and options with r.
func (buf *RequestBuffer) Copy(r *Request) *Request {
	buf.reset()
	buf.request = *r
	if len(r.Commands) == 1 {
		cmd := &buf.commands[0]
		*cmd = r.Commands[0]
		cmd.Args = slices.Clip(append(buf.args[:0], cmd.Args...))
		buf.request.Commands = buf.commands[:]
	}
	return &buf.request
}

// DecodeCache holds the strings of the most recently decoded call. Consecutive calls
// usually repeat them and can then share them. The zero value is ready to use. A
// DecodeCache is not safe for concurrent use.
type DecodeCache struct {
	function, accept string
	method           string
	name             string // command name
	locs, via        []string
	headers          headerCache
	caller           *Caller
}
