package wire

import (
	"strings"
	"unicode/utf8"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/jsontext"
)

// Most messages contain only common fields, each once and with the expected type. The fast
// path decodes those in one pass without copying values. Anything else, including
// malformed input, falls back to the slow path, which accepts every valid message and
// produces precise errors. Fuzz tests check that the two paths agree.

// TryDecodeJSON decodes and validates a small "rpc" message into buf. u is the request ID
// found by [Sniff]. It returns nil if the caller must fall back to [DecodeRequest]. The
// request aliases data.
func (room *CallRoom) ReadMessage(data []byte, u string, before *CallTexts) *Request {
	r, ok := quickRequest(data, u, room, before)
	if ok && r.ordinary() {
		return r
	}
	*before = CallTexts{} // do not retain oversized strings
	return nil
}

// readRequestFast decodes a request into buf. If it returns false, the caller must fall
// back to readRequestSlow. Values in the result alias data.
func quickRequest(data []byte, u string, room *CallRoom, before *CallTexts) (*Request, bool) {
	*room = CallRoom{}
	r := &room.request
	r.U, r.Commands = u, room.commands[:0]
	q := quickReader{data: data, before: before}
	var seen members
	ok := q.message(func(key []byte, i int) int {
		switch string(key) {
		case `"role"`:
			return seen.once(0, q.text(i, nil))
		case `"u"`:
			return seen.once(1, q.text(i, &r.U))
		case `"cmds"`:
			return seen.once(2, q.commands(i, r, room.args[:0]))
		case `"refs"`:
			r.Refs = Explicit // the usual value; presetting it avoids an allocation
			return seen.once(3, q.text(i, &r.Refs))
		case `"timeout_ms"`:
			return seen.once(4, q.decoded(i, &r.TimeoutMS))
		case `"return"`:
			return seen.once(5, q.texts(i, &r.Return))
		case `"traceparent"`:
			return seen.once(6, q.text(i, &r.Traceparent))
		case `"headers"`:
			return seen.once(7, q.headers(i, &r.Headers))
		case `"node"`:
			return seen.once(8, q.text(i, &r.Node))
		case `"on_behalf_of"`:
			return seen.once(9, q.text(i, &r.OnBehalfOf))
		case `"wait_for_route"`:
			return seen.once(10, q.decoded(i, &r.WaitForRoute))
		case `"stream"`:
			return seen.once(11, q.decoded(i, &r.Stream))
		case `"window"`:
			return seen.once(12, q.decoded(i, &r.Window))
		case `"events"`:
			return seen.once(13, q.decoded(i, &r.Events))
		}
		return -1
	})
	return r, ok && len(r.Commands) > 0 && r.Refs != refsStrict && utf8.Valid(data)
}

// commands reads the commands of r, using buf for the arguments of the first.
func (q *quickReader) commands(i int, r *Request, room []codec.Value) int {
	return q.list(i, func(_, i int) int {
		if len(r.Commands) > MaxCommands {
			return -1
		}
		r.Commands = append(r.Commands, Command{})
		end := q.command(i, &r.Commands[len(r.Commands)-1], room)
		room = nil
		return end
	})
}

func (q *quickReader) command(i int, c *Command, room []codec.Value) int {
	var seen members
	return q.object(i, func(key []byte, i int) int {
		switch string(key) {
		case `"name"`:
			return seen.once(0, q.same(i, &q.before.name, &c.Name))
		case `"fun"`:
			return seen.once(1, q.same(i, &q.before.function, &c.Function))
		case `"args"`:
			if c.Args = room; room == nil {
				c.Args = []codec.Value{}
			}
			return seen.once(2, q.list(i, func(_, i int) int {
				v, end := q.value(i, argumentDepth)
				c.Args = append(c.Args, v)
				return end
			}))
		case `"kwargs"`:
			return seen.once(3, q.values(i, &c.Kwargs))
		case `"locs"`:
			return seen.once(4, q.texts(i, &c.Locs))
		case `"refs"`:
			return seen.once(5, q.refs(i, &c.Refs))
		}
		return -1
	})
}

func (q *quickReader) refs(i int, into *map[string]Ref) int {
	*into = make(map[string]Ref)
	return q.object(i, func(key []byte, i int) int {
		ref := Ref{Path: []string{}}
		end := q.list(i, func(n, i int) int {
			if n == 0 {
				return q.text(i, &ref.Command)
			}
			step, end := q.step(i)
			ref.Path = append(ref.Path, step)
			return end
		})
		place := jsontext.Unquote(key)
		if _, again := (*into)[place]; again || ref.Command == "" || len(ref.Command) > MaxName {
			return -1
		}
		(*into)[place] = ref
		return end
	})
}

// step reads one element of a reference path: a key or an integer index.
func (q *quickReader) step(i int) (step string, end int) {
	const most = 18 // always fits in an int64
	if end = jsontext.SkipNumber(q.data, i); end < 0 {
		end = q.text(i, &step)
		return step, end
	}
	step = string(q.data[i:end])
	if len(step) > most || strings.ContainsAny(step, "-.eE") {
		return "", -1
	}
	return step, end
}
