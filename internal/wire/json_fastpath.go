package wire

import (
	"bytes"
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
func (buf *RequestBuffer) TryDecodeJSON(data []byte, u string, cache *DecodeCache) *Request {
	r, ok := readRequestFast(data, u, buf, cache)
	if ok && r.triviallyValid() {
		return r
	}
	*cache = DecodeCache{} // do not retain oversized strings
	return nil
}

// readRequestFast decodes a request into buf. If it returns false, the caller must fall
// back to readRequestSlow. Values in the result alias data.
func readRequestFast(data []byte, u string, buf *RequestBuffer, cache *DecodeCache) (*Request, bool) {
	buf.reset()
	r := &buf.request
	r.U, r.Commands = u, buf.commands[:0]
	d := fastReader{data: data, cache: cache}
	var seen fieldSet
	ok := d.message(func(key []byte, i int) int {
		switch string(key) {
		case `"role"`:
			return seen.once(0, d.str(i, nil))
		case `"u"`:
			return seen.once(1, d.str(i, &r.U))
		case `"cmds"`:
			return seen.once(2, d.commands(i, r, buf.args[:0]))
		case `"refs"`:
			r.Refs = RefsExplicit // the usual value; presetting it avoids an allocation
			return seen.once(3, d.str(i, &r.Refs))
		case `"timeout_ms"`:
			return seen.once(4, d.decode(i, &r.TimeoutMS))
		case `"return"`:
			return seen.once(5, d.strs(i, &r.Return))
		case `"traceparent"`:
			return seen.once(6, d.str(i, &r.Traceparent))
		case `"headers"`:
			return seen.once(7, d.headers(i, &r.Headers))
		case `"node"`:
			return seen.once(8, d.str(i, &r.Node))
		case `"on_behalf_of"`:
			return seen.once(9, d.str(i, &r.OnBehalfOf))
		case `"wait_for_route"`:
			return seen.once(10, d.decode(i, &r.WaitForRoute))
		case `"stream"`:
			return seen.once(11, d.decode(i, &r.Stream))
		case `"window"`:
			return seen.once(12, d.decode(i, &r.Window))
		case `"events"`:
			return seen.once(13, d.decode(i, &r.Events))
		case `"window_bytes"`:
			return seen.once(14, d.decode(i, &r.WindowBytes))
		case `"hedge"`:
			return seen.once(15, d.decode(i, &r.Hedge))
		case `"hedge_ms"`:
			return seen.once(16, d.decode(i, &r.HedgeMS))
		case `"cluster_id"`:
			return seen.once(17, d.str(i, &r.ClusterID))
		case `"return_intermediate_results"`:
			return seen.once(18, d.decode(i, &r.ReturnIntermediate))
		case `"include_execution_summary"`:
			return seen.once(19, d.decode(i, &r.IncludeSummary))
		}
		return -1
	})
	r.dropUnusedWindowBytes()
	if r.Refs == refsStrict { // the fast path knows every field that it has read
		r.Refs = RefsExplicit
	} else if d.sawOption {
		return r, false
	}
	return r, ok && len(r.Commands) > 0 && utf8.Valid(data)
}

// commands reads the commands of r, using buf for the arguments of the first.
func (d *fastReader) commands(i int, r *Request, buf []codec.Value) int {
	return d.list(i, func(_, i int) int {
		if len(r.Commands) > MaxCommands {
			return -1
		}
		r.Commands = append(r.Commands, Command{})
		end := d.command(i, &r.Commands[len(r.Commands)-1], buf)
		buf = nil
		return end
	})
}

func (d *fastReader) command(i int, c *Command, buf []codec.Value) int {
	var seen fieldSet
	var options *jsonOptions
	end := d.object(i, func(key []byte, i int) int {
		switch string(key) {
		case `"name"`:
			return seen.once(0, d.cachedString(i, &d.cache.name, &c.Name))
		case `"fun"`:
			return seen.once(1, d.cachedString(i, &d.cache.function, &c.Function))
		case `"args"`:
			if c.Args = buf; buf == nil {
				c.Args = []codec.Value{}
			}
			return seen.once(2, d.list(i, func(_, i int) int {
				v, end := d.value(i, argumentDepth)
				c.Args = append(c.Args, v)
				return end
			}))
		case `"kwargs"`:
			return seen.once(3, d.values(i, &c.Kwargs))
		case `"locs"`:
			return seen.once(4, d.strs(i, &c.Locs))
		case `"refs"`:
			return seen.once(5, d.refs(i, &c.Refs))
		}
		if options == nil {
			options = new(jsonOptions)
		}
		return d.option(key, i, options, &seen)
	})
	if end < 0 || options == nil {
		return end
	}
	d.sawOption = true
	if _, err := options.apply(c, 0); err != nil {
		return -1
	}
	return end
}

// option reads a field of a command that is one of its options.
func (d *fastReader) option(key []byte, i int, o *jsonOptions, seen *fieldSet) int {
	switch string(key) {
	case `"prefer"`:
		return seen.once(6, d.strs(i, &o.Prefer))
	case `"key"`:
		v, end := d.value(i, commandFieldDepth)
		o.Key = v.Bytes()
		return seen.once(7, end)
	case `"at_each"`:
		return seen.once(8, d.strs(i, &o.Each))
	case `"for_each"`:
		return seen.once(9, d.strs(i, &o.ForEach))
	case `"require_shards"`:
		return seen.once(10, d.decode(i, &o.Shards))
	case `"optional"`:
		o.Optional = new(Optional)
		return seen.once(11, d.optional(i, o.Optional))
	}
	return -1
}

func (d *fastReader) optional(i int, o *Optional) int {
	var seen fieldSet
	return d.object(i, func(key []byte, i int) int {
		switch string(key) {
		case `"after_ms"`:
			return seen.once(0, d.decode(i, &o.AfterMS))
		case `"fallback"`:
			v, end := d.value(i, argumentDepth)
			o.Fallback = codec.Raw(codec.JSON{}, bytes.Clone(v.Bytes())) // as a result, it may outlive a pooled message
			return seen.once(1, end)
		}
		return -1
	})
}

func (d *fastReader) refs(i int, dst *Refs) int {
	end := d.object(i, func(key []byte, i int) int {
		ref := Ref{Pointer: jsontext.Unquote(key), Path: []string{}}
		end := d.list(i, func(n, i int) int {
			if n == 0 {
				return d.str(i, &ref.Command)
			}
			step, end := d.step(i)
			ref.Path = append(ref.Path, step)
			return end
		})
		if ref.Command == "" || len(ref.Command) > MaxName {
			return -1
		}
		*dst = append(*dst, ref)
		return end
	})
	if _, duplicate := dst.Sort(); duplicate {
		return -1
	}
	return end
}

// step reads one element of a reference path: a key or an integer index.
func (d *fastReader) step(i int) (step string, end int) {
	const maxDigits = 18 // always fits in an int64
	if end = jsontext.SkipNumber(d.data, i); end < 0 {
		end = d.str(i, &step)
		return step, end
	}
	step = string(d.data[i:end])
	if len(step) > maxDigits || strings.ContainsAny(step, "-.eE") {
		return "", -1
	}
	return step, end
}

// fastReader scans a JSON message. Its methods take the index of an element and return the
// index after it, or -1 if the fast path cannot handle the message.
type fastReader struct {
	data  []byte
	cache *DecodeCache // set when decoding a request

	sawOption bool // a command has an option, which needs strict mode
}

// fieldSet is a bitmask of the object fields seen so far.
type fieldSet uint

// once marks field n as seen and returns end, or -1 if the field is a duplicate.
func (s *fieldSet) once(n, end int) int {
	if *s&(1<<n) != 0 {
		return -1
	}
	*s |= 1 << n
	return end
}

// message calls member for each top-level field, like [jsontext.WalkObject].
func (d *fastReader) message(member func(key []byte, i int) int) bool {
	end := d.object(jsontext.SkipSpace(d.data, 0), member)
	return end >= 0 && jsontext.SkipSpace(d.data, end) == len(d.data)
}

func (d *fastReader) object(i int, member func(key []byte, i int) int) int {
	if i >= len(d.data) || d.data[i] != '{' {
		return -1
	}
	return jsontext.WalkObject(d.data, i, codec.MaxDepth, member)
}

func (d *fastReader) list(i int, element func(n, i int) int) int {
	if i >= len(d.data) || d.data[i] != '[' {
		return -1
	}
	return jsontext.WalkArray(d.data, i, codec.MaxDepth, element)
}

// str reads a string into dst, which may be nil. It does not allocate if *dst already has
// that value.
func (d *fastReader) str(i int, dst *string) int {
	if i >= len(d.data) || d.data[i] != '"' {
		return -1
	}
	end, simple := jsontext.ScanString(d.data, i)
	switch {
	case end < 0 || dst == nil || simple && string(d.data[i+1:end-1]) == *dst:
	case simple:
		*dst = string(d.data[i+1 : end-1])
	default:
		*dst = jsontext.Unquote(d.data[i:end])
	}
	return end
}

// cachedString is like str but reuses or updates *cached, the previous message's value.
func (d *fastReader) cachedString(i int, cached, dst *string) int {
	end := d.str(i, cached)
	if end >= 0 {
		*dst = *cached
	}
	return end
}

func (d *fastReader) strs(i int, dst *[]string) int {
	*dst = []string{}
	return d.list(i, func(_, i int) int {
		var t string
		end := d.str(i, &t)
		*dst = append(*dst, t)
		return end
	})
}

func (d *fastReader) null(i int) int { return jsontext.SkipWord(d.data, i, "null") }

// value returns the value at i, which aliases the message. depth is its nesting depth.
func (d *fastReader) value(i, depth int) (v codec.Value, end int) {
	end = jsontext.SkipValue(d.data, i, codec.MaxDepth-depth)
	if end < 0 {
		return v, end
	}
	return codec.Raw(codec.JSON{}, d.data[i:end:end]), end
}

func (d *fastReader) values(i int, dst *map[string]codec.Value) int {
	*dst = make(map[string]codec.Value)
	return d.object(i, func(key []byte, i int) int {
		name := jsontext.Unquote(key)
		if _, dup := (*dst)[name]; dup {
			return -1
		}
		v, end := d.value(i, argumentDepth)
		(*dst)[name] = v
		return end
	})
}

// decode decodes the scalar at i into dst.
func (d *fastReader) decode(i int, dst any) int {
	v, end := d.value(i, 1)
	if end < 0 || v.Decode(dst) != nil {
		return -1
	}
	return end
}
