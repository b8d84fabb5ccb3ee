package wire

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/jsontext"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// refsStrict is the JSON "refs" value that enables [CommandOptions]. It is like
// [RefsExplicit], but unknown fields are rejected so that later versions can add fields
// that must not be ignored.
const refsStrict = "strict"

// apply sets the options of c, which is command i of its request. It reports whether any is present.
func (in *jsonOptions) apply(c *Command, i int) (present bool, err *rpcerr.Error) {
	opts := CommandOptions{
		Prefer: in.Prefer, FanOut: in.Each, Optional: in.Optional, ForEach: in.ForEach,
		ItemPaths: in.ItemPaths, Defaults: in.Defaults, After: in.After, NotNull: in.NotNull,
	}
	if in.Shards != nil {
		opts.RequireShards = *in.Shards
		if opts.RequireShards < 1 {
			return true, errorf(rpcerr.InvalidRequest, `field "cmds[%d].require_shards" is %d; it must be at least 1`, i, *in.Shards)
		}
	}
	if in.ForEach != nil && len(in.ForEach) == 0 {
		return true, errorf(rpcerr.InvalidRequest, `field "cmds[%d].for_each" is empty; list a key of the command's "refs"`, i)
	}
	if !in.Key.IsNull() {
		key, ok := KeyOf(in.Key.Value)
		if !ok {
			return true, errorf(rpcerr.InvalidRequest, `field "cmds[%d].key" must be a non-empty string or a number`, i)
		}
		opts.Key = key
	}
	if in.Each != nil && len(in.Each) == 0 {
		return true, errorf(rpcerr.InvalidRequest, `field "cmds[%d].at_each" is empty: list at least one loc or omit the command`, i)
	}
	if opts.isZero() {
		return opts.Prefer != nil, nil // "prefer" may be empty
	}
	c.Options = &opts
	return true, nil
}

// KeyOf converts a non-empty string or a number to a routing key. Equal numbers yield
// equal keys regardless of notation.
func KeyOf(v codec.Value) (key string, ok bool) {
	var x any
	if v.Decode(&x) != nil {
		return "", false
	}
	switch x := x.(type) {
	case string:
		return x, x != ""
	case float64:
		data, err := json.Marshal(x)
		return string(data), err == nil
	case nil, bool, []byte, []any, map[string]any, map[any]any:
		return "", false
	}
	data, err := codec.JSON{}.Append(nil, x) // an integer of any size
	isNumber := len(data) > 0 && (data[0] == '-' || jsontext.IsDigit(data[0]))
	return string(data), err == nil && isNumber
}

// appendCommandOptions appends the options of c as fields of its JSON object.
func appendCommandOptions(dst []byte, c *Command) ([]byte, error) {
	opts := c.Options
	if len(opts.Prefer) > 0 {
		dst = appendStrings(append(dst, `,"prefer":`...), opts.Prefer)
	}
	if opts.Key != "" {
		dst = appendString(append(dst, `,"key":`...), opts.Key)
	}
	if len(opts.FanOut) > 0 {
		dst = appendStrings(append(dst, `,"at_each":`...), opts.FanOut)
	}
	if len(opts.ForEach) > 0 {
		dst = appendStrings(append(dst, `,"for_each":`...), opts.ForEach)
	}
	if opts.RequireShards > 0 {
		dst = strconv.AppendInt(append(dst, `,"require_shards":`...), int64(opts.RequireShards), 10)
	}
	if opts.Optional != nil {
		dst = appendFloat(append(dst, `,"optional":{"after_ms":`...), opts.Optional.AfterMS)
		var err error
		if dst, err = appendValue(append(dst, `,"fallback":`...), opts.Optional.Fallback); err != nil {
			return nil, c.notExecuted(errorf(rpcerr.InvalidArgument, "cannot encode fallback as JSON: %v", err))
		}
		dst = append(dst, '}')
	}
	if len(opts.After) > 0 {
		dst = appendStrings(append(dst, `,"after":`...), opts.After)
	}
	if len(opts.NotNull) > 0 {
		dst = appendStrings(append(dst, `,"not_null":`...), opts.NotNull)
	}
	dst, _ = appendByPointer(dst, "item_paths", opts.ItemPaths, func(dst []byte, p Path) ([]byte, error) { return appendStrings(dst, p), nil })
	dst, err := appendByPointer(dst, "defaults", opts.Defaults, appendDefault)
	if err != nil {
		return nil, c.notExecuted(errorf(rpcerr.InvalidArgument, "cannot encode a default as JSON: %v", err))
	}
	return dst, nil
}

// appendByPointer appends a field whose value is an object, unless that is empty.
func appendByPointer[V any](dst []byte, field string, m map[string]V, appendOne func([]byte, V) ([]byte, error)) (_ []byte, err error) {
	if len(m) == 0 {
		return dst, nil
	}
	dst = appendString(append(dst, ','), field)
	separator := ":{"
	for _, pointer := range slices.Sorted(maps.Keys(m)) {
		dst = appendString(append(dst, separator...), pointer)
		if dst, err = appendOne(append(dst, ':'), m[pointer]); err != nil {
			return nil, err
		}
		separator = ","
	}
	return append(dst, '}'), nil
}

func appendDefault(dst []byte, d Default) ([]byte, error) {
	dst = strconv.AppendInt(append(dst, `{"depth":`...), int64(d.Depth), 10)
	dst, err := appendValue(append(dst, `,"value":`...), d.Value)
	return append(dst, '}'), err
}
