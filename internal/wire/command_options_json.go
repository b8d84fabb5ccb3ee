package wire

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// refsStrict is the JSON "refs" value that enables [CommandOptions]. It is like
// [RefsExplicit], but unknown fields are rejected so that later versions can add fields
// that must not be ignored.
const refsStrict = "strict"

// commandOptionKeys are the JSON keys of jsonOptions.
var commandOptionKeys = [][]byte{
	[]byte(`"prefer"`), []byte(`"key"`), []byte(`"at_each"`), []byte(`"optional"`), []byte(`"for_each"`), []byte(`"require_shards"`),
	[]byte(`"input"`),
}

// escapedLetters are the prefixes of the escapes for a lowercase letter or an underscore.
var escapedLetters = [][]byte{[]byte(`\u005`), []byte(`\u006`), []byte(`\u007`)}

// mayHaveKey reports whether data may contain one of the quoted keys, possibly spelled with escapes.
func mayHaveKey(data []byte, keys [][]byte) bool {
	occurs := func(text []byte) bool { return bytes.Contains(data, text) }
	return slices.ContainsFunc(keys, occurs) || slices.ContainsFunc(escapedLetters, occurs)
}

// knownFields returns the JSON field names of requests and commands.
var knownFields = sync.OnceValue(func() (known struct{ request, command []string }) {
	for _, t := range []reflect.Type{reflect.TypeFor[Request](), reflect.TypeFor[Command](), reflect.TypeFor[CommandOptions]()} {
		to := &known.command
		if t == reflect.TypeFor[Request]() {
			to = &known.request
		}
		for f := range t.Fields() {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "-" {
				*to = append(*to, name)
			}
		}
	}
	known.request = append(known.request, "role")
	known.command = append(known.command, "input")
	known.command = append(known.command, "target_cluster", "version_constraint", "function_id") // see applyConstraints
	return known
})

// jsonOptions are the option fields of a command.
type jsonOptions struct {
	Prefer   []string        `json:"prefer"`
	Key      json.RawMessage `json:"key"`
	Each     []string        `json:"at_each"`
	Optional *Optional       `json:"optional"`
	ForEach  []string        `json:"for_each"`
	Shards   *int            `json:"require_shards"`
	Input    *int            `json:"input"` // see Request.placeInput
}

// apply sets the options of c, which is command i of its request. It reports whether any is present.
func (in *jsonOptions) apply(c *Command, i int) (present bool, err *rpcerr.Error) {
	opts := CommandOptions{Prefer: in.Prefer, FanOut: in.Each, Optional: in.Optional, ForEach: in.ForEach}
	if in.Shards != nil {
		opts.RequireShards = *in.Shards
		if opts.RequireShards < 1 {
			return true, errorf(rpcerr.InvalidRequest, `field "cmds[%d].require_shards" is %d; it must be at least 1`, i, *in.Shards)
		}
	}
	if in.ForEach != nil && len(in.ForEach) == 0 {
		return true, errorf(rpcerr.InvalidRequest, `field "cmds[%d].for_each" is empty; list a key of the command's "refs"`, i)
	}
	if len(in.Key) > 0 && string(in.Key) != "null" {
		key, ok := KeyOf(codec.Raw(codec.JSON{}, in.Key))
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

// wellTypedOptions returns the options of each command in data, without the fields that have the wrong type. A
// client that predates the options may use their names for something else.
func wellTypedOptions(data []byte) ([]jsonOptions, error) {
	var m struct {
		Commands []map[string]json.RawMessage `json:"cmds"`
	}
	if err := decode(data, &m); err != nil {
		return nil, err
	}
	list := make([]jsonOptions, len(m.Commands))
	for i, fields := range m.Commands {
		for _, key := range commandOptionKeys {
			if value, ok := fields[string(bytes.Trim(key, `"`))]; ok {
				if options := list[i]; decode(fmt.Appendf(nil, "{%s:%s}", key, value), &options) == nil {
					list[i] = options
				}
			}
		}
	}
	return list, nil
}

// readCommandOptions sets the options of r's commands from data, from which r was decoded.
func (r *Request) readCommandOptions(data []byte) error {
	strict := r.Refs == refsStrict
	if !strict && !mayHaveKey(data, commandOptionKeys) {
		return nil
	}
	var m struct {
		Commands []jsonOptions `json:"cmds"`
	}
	err := decode(data, &m)
	if err != nil && !strict {
		m.Commands, err = wellTypedOptions(data)
	}
	if err != nil {
		return err
	}
	for i := range m.Commands {
		c := &r.Commands[i]
		present, err := m.Commands[i].apply(c, i)
		if position := m.Commands[i].Input; err == nil && position != nil {
			err = r.placeInput(i, *position)
		}
		if err != nil {
			return c.notExecuted(err)
		}
		if present && !strict {
			return c.notExecuted(errorf(rpcerr.InvalidRequest,
				`"prefer", "key", "at_each", "for_each", "require_shards" and "optional" need "refs":"strict" in the request; `+
					`strict mode passes command names as literal strings, so also replace each reference by name `+
					`with null and list it in its command, as in "args":[null],"refs":{"/args/0":["NAME"]}`))
		}
	}
	if !strict {
		return nil
	}
	r.Refs = RefsExplicit
	return r.rejectUnknownFields(data)
}

// rejectUnknownFields returns an error if the request or a command has an unknown field.
func (r *Request) rejectUnknownFields(data []byte) error {
	known := knownFields()
	var m struct {
		Commands []map[string]json.RawMessage `json:"cmds"`
	}
	var topLevel map[string]json.RawMessage
	if err := decode(data, &topLevel); err != nil {
		return err
	}
	if err := decode(data, &m); err != nil {
		return err
	}
	for _, name := range sortedKeys(topLevel) {
		if !slices.Contains(known.request, name) {
			return errorf(rpcerr.InvalidRequest, `unknown request field %q: "refs":"strict" rejects unknown fields`, truncate(name))
		}
	}
	for i := range m.Commands {
		for _, name := range sortedKeys(m.Commands[i]) {
			if !slices.Contains(known.command, name) {
				return r.Commands[i].notExecuted(errorf(rpcerr.InvalidRequest,
					`unknown command field %q: "refs":"strict" rejects unknown fields`, truncate(name)))
			}
		}
	}
	return nil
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
	return string(data), err == nil && len(data) > 0 && (data[0] == '-' || data[0] >= '0' && data[0] <= '9')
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
	return dst, nil
}
