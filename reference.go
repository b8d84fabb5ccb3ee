package mpreg

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/wire"
)

// A reference may appear anywhere in an argument, even in a struct field that only the
// codec can encode. Command and Ref therefore marshal to an unguessable placeholder string,
// and the encoded argument is searched if any placeholder was written.
//
// A custom codec may ignore marshalers and silently write a *Command as an empty object, so
// its arguments are searched by reflection before they are encoded.

// placeholder is the prefix of all placeholders.
var placeholder = "\x00mpreg-ref:" + rand.Text() + ":"

// placeholderCount counts the placeholders that were encoded in this process. If it has not changed
// while an argument was encoded, the argument has no placeholder.
var placeholderCount atomic.Uint64

// MarshalJSON implements json.Marshaler. It writes a placeholder, which [Client.Do] replaces
// by a reference to the command's result. Outside the command's request the placeholder
// has no meaning.
func (c Command) MarshalJSON() ([]byte, error) { return json.Marshal(c.placeholder()) }

// MarshalJSON implements json.Marshaler, as [Command.MarshalJSON] does.
func (r Ref) MarshalJSON() ([]byte, error) { return json.Marshal(r.placeholder()) }

// MarshalCBOR implements cbor.Marshaler; see [Command.MarshalJSON].
func (c Command) MarshalCBOR() ([]byte, error) { return codec.CBOR{}.Append(nil, c.placeholder()) }

// MarshalCBOR implements cbor.Marshaler; see [Command.MarshalJSON].
func (r Ref) MarshalCBOR() ([]byte, error) { return codec.CBOR{}.Append(nil, r.placeholder()) }

func (c Command) placeholder() string {
	placeholderCount.Add(1)
	return fmt.Sprintf("%s%d:c%d", placeholder, c.request.id, c.index)
}

func (r Ref) placeholder() string {
	placeholderCount.Add(1)
	return fmt.Sprintf("%s%d:r%d", placeholder, r.command.request.id, r.index)
}

// resolve returns the reference for the placeholder s. ok is false if s is not a
// placeholder.
func (r *Request) resolve(s string) (ref Ref, ok bool, err error) {
	rest, ok := strings.CutPrefix(s, placeholder)
	if !ok {
		return Ref{}, false, nil
	}
	id, which, _ := strings.Cut(rest, ":")
	if id != strconv.FormatUint(r.id, 10) || which == "" {
		return Ref{}, true, errOtherRequest
	}
	index, err := strconv.Atoi(which[1:])
	switch {
	case err != nil:
		return Ref{}, true, errOtherRequest
	case which[0] == 'c' && index < len(r.commands):
		return Ref{command: r.commands[index]}, true, nil
	case which[0] == 'r' && index < len(r.refs):
		return *r.refs[index], true, nil
	default:
		return Ref{}, true, errOtherRequest
	}
}

// encode returns the command for the wire, without its locs.
func (c *Command) encode(cdc codec.Codec, names []string) (wire.Command, error) {
	out := wire.Command{Name: names[c.index], Function: c.function, Options: c.options}
	args := c.args
	var kwargs Kwargs
	if n := len(args); n > 0 {
		if last, ok := args[n-1].(Kwargs); ok {
			args, kwargs = args[:n-1], last
		}
	}
	e := argumentEncoder{command: c, codec: cdc, names: names}
	if len(args) > 0 {
		out.Args = make([]Value, len(args))
	}
	for i, arg := range args {
		var err error
		if out.Args[i], err = e.encode("/args/"+strconv.Itoa(i), arg); err != nil {
			return out, argumentError(fmt.Sprintf("argument %d", i), err)
		}
	}
	if kwargs != nil {
		out.Kwargs = make(map[string]Value, len(kwargs))
	}
	for key, arg := range kwargs {
		var err error
		if out.Kwargs[key], err = e.encode(plan.FormatPointer("kwargs", key), arg); err != nil {
			return out, argumentError(fmt.Sprintf("keyword %q", key), err)
		}
	}
	if err := e.encodePuts(&out, args); err != nil {
		return out, err
	}
	if err := e.encodeKey(&out); err != nil {
		return out, err
	}
	if err := e.encodeFallback(&out); err != nil {
		return out, err
	}
	out.Refs = e.refs
	return out, nil
}

// argumentError returns the error of an argument that cannot be sent.
func argumentError(what string, err error) error {
	if errors.Is(err, errOtherRequest) {
		return err
	}
	return unencodable(what, err)
}

// argumentEncoder encodes the arguments of a command, and collects the references in
// them.
type argumentEncoder struct {
	command *Command
	codec   codec.Codec
	names   []string            // of all commands
	refs    map[string]wire.Ref // by JSON pointer; nil if there are none
}

// encode encodes the argument at the JSON pointer place. With a custom codec, an argument
// that contains references is encoded as CBOR so that they can be located.
func (e *argumentEncoder) encode(place string, arg any) (Value, error) {
	if c, ok := arg.(*Command); ok && c != nil && c.request == e.command.request { // most references need no search
		e.addRef(place, Ref{command: c})
		return nullIn(e.codec), nil
	}
	switch e.codec.(type) {
	case codec.JSON, codec.CBOR:
		before := placeholderCount.Load()
		v, err := gofunc.EncodePart(e.codec, arg)
		if err != nil || placeholderCount.Load() == before || !hasPlaceholder(v) {
			return v, err
		}
		return e.references(place, v)
	default:
		if !(&referenceSearch{}).in(reflect.ValueOf(arg)) {
			return gofunc.EncodePart(e.codec, arg)
		}
	}
	v, err := gofunc.EncodePart(codec.CBOR{}, arg)
	if err != nil {
		return Value{}, fmt.Errorf("with a command in it, it is sent as CBOR: %w", err)
	}
	return e.references(place, v)
}

// addRef records a reference at the JSON pointer place.
func (e *argumentEncoder) addRef(place string, ref Ref) {
	if e.refs == nil {
		e.refs = make(map[string]wire.Ref)
	}
	e.refs[place] = wire.Ref{Command: e.names[ref.command.index], Path: ref.path}
}

// nullIn returns the null that replaces a reference: in JSON for JSON, and in CBOR
// otherwise.
func nullIn(c codec.Codec) Value {
	if _, ok := c.(codec.JSON); ok {
		return codec.Raw(c, []byte("null"))
	}
	return codec.Raw(codec.CBOR{}, []byte{0xf6})
}

// hasPlaceholder reports whether arg contains a placeholder. It skips the first byte of the
// prefix, which JSON escapes.
func hasPlaceholder(arg Value) bool { return bytes.Contains(arg.Bytes(), []byte(placeholder[1:])) }

// refersToCommand reports whether the arguments of a single call contain a Command or Ref.
// marked is whether any placeholder was written while they were encoded.
func refersToCommand(c codec.Codec, args []any, inv *Invocation, marked bool) bool {
	switch c.(type) {
	case codec.JSON, codec.CBOR:
		return marked && (slices.ContainsFunc(inv.Args, hasPlaceholder) ||
			slices.ContainsFunc(slices.Collect(maps.Values(inv.Kwargs)), hasPlaceholder))
	default: // a codec of the application knows nothing of placeholders
		own := slices.Clone(args) // keeps args from escaping on the common path
		return (&referenceSearch{}).in(reflect.ValueOf(own))
	}
}

// references records the references in a JSON or CBOR argument and replaces their
// placeholders, which mean nothing to other processes, with null.
func (e *argumentEncoder) references(place string, arg Value) (Value, error) {
	var tree any
	if err := arg.Decode(&tree); err != nil {
		return Value{}, err
	}
	var paths [][]string
	err := eachString(tree, nil, func(path []string, s string) error {
		ref, ok, err := e.command.request.resolve(s)
		if !ok || err != nil {
			return err
		}
		e.addRef(place+plan.FormatPointer(path...), ref)
		paths = append(paths, slices.Clone(path))
		return nil
	})
	if err != nil || len(paths) == 0 {
		return arg, err
	}
	data, null := arg.Bytes(), nullIn(arg.Codec()).Bytes()
	var spans []codec.Span
	if _, ok := arg.Codec().(codec.CBOR); ok {
		spans = codec.CBOR{}.FindAll(data, paths)
	} else {
		spans = codec.JSON{}.FindAll(data, paths)
	}
	if slices.Contains(spans, codec.Span{}) {
		return Value{}, errors.New("a command stands where no reference can lead")
	}
	slices.SortFunc(spans, func(a, b codec.Span) int { return cmp.Compare(a.Start, b.Start) })
	var out []byte
	from := 0
	for _, span := range spans {
		out = append(append(out, data[from:span.Start]...), null...)
		from = span.End
	}
	return codec.Raw(arg.Codec(), append(out, data[from:]...)), nil
}

// referenceSearch searches a Go value for commands and parts of their results.
type referenceSearch struct {
	seen map[seenValue]bool // a value may contain itself
}

// seenValue identifies the target of a pointer, map or slice.
type seenValue struct {
	at     uintptr
	typ    reflect.Type
	length int // of a slice
}

// in reports whether there is a reference in v.
func (s *referenceSearch) in(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Interface:
		return s.in(v.Elem())
	case reflect.Pointer:
		return !v.IsNil() && s.visit(v, 0) && s.in(v.Elem())
	case reflect.Struct:
		if t := v.Type(); t == reflect.TypeFor[Command]() || t == reflect.TypeFor[Ref]() {
			return true
		}
		for i := range v.NumField() {
			if s.in(v.Field(i)) {
				return true
			}
		}
	case reflect.Slice, reflect.Array:
		if isScalar(v.Type().Elem()) || v.Kind() == reflect.Slice && !s.visit(v, v.Len()) {
			return false
		}
		for i := range v.Len() {
			if s.in(v.Index(i)) {
				return true
			}
		}
	case reflect.Map:
		if isScalar(v.Type().Elem()) || !s.visit(v, 0) {
			return false
		}
		for each := v.MapRange(); each.Next(); {
			if s.in(each.Value()) {
				return true
			}
		}
	}
	return false
}

// visit marks v as seen and reports whether it was new.
func (s *referenceSearch) visit(v reflect.Value, length int) bool {
	key := seenValue{v.Pointer(), v.Type(), length}
	if s.seen[key] {
		return false
	}
	if s.seen == nil {
		s.seen = make(map[seenValue]bool)
	}
	s.seen[key] = true
	return true
}

// isScalar reports whether values of type t cannot contain other values.
func isScalar(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Interface, reflect.Pointer, reflect.Struct, reflect.Slice, reflect.Array, reflect.Map:
		return false
	default:
		return true
	}
}

// eachString calls f with each string in a decoded value and its path.
func eachString(v any, path []string, f func(path []string, s string) error) error {
	switch v := v.(type) {
	case string:
		return f(path, v)
	case []any:
		for i, x := range v {
			if err := eachString(x, append(path, strconv.Itoa(i)), f); err != nil {
				return err
			}
		}
	case map[string]any:
		for key, x := range v {
			if err := eachString(x, append(path, key), f); err != nil {
				return err
			}
		}
	case map[any]any: // CBOR, with non-string keys
		for key, x := range v {
			if err := eachString(x, append(path, fmt.Sprint(key)), f); err != nil {
				return err
			}
		}
	}
	return nil
}

// A Source is the result of a command in the same request, or a part of it: a *[Command],
// or a *[Ref] returned by [Command.Field].
type Source interface{ ref() (Ref, bool) }

func (c *Command) ref() (Ref, bool) {
	if c == nil {
		return Ref{}, false
	}
	return Ref{command: c}, true
}

func (r *Ref) ref() (Ref, bool) {
	if r == nil {
		return Ref{}, false
	}
	return *r, true
}

// insertion records a call of [Command.Put].
type insertion struct {
	place string // as passed to Put
	from  Source
}

// Put inserts a result into the command's arguments where a Go value cannot hold a
// reference, such as in a typed struct field:
//
//	r.Add("describe", Options{Lang: "en"}).Put("image", img)
//
// place is the JSON name of a field of the last argument. If there are no arguments or the
// last is a [Kwargs], it names a keyword argument. If it begins with "/", it is a pointer
// into the command, as in the JSON protocol: "/args/0/image", "/kwargs/options/image".
//
// Any existing value is replaced. The enclosing object must exist but need not contain the
// key, except that a struct must declare the field.
func (c *Command) Put(place string, from Source) *Command {
	c.puts = append(c.puts, insertion{place, from})
	return c
}

// encodePuts adds the references from [Command.Put] to out. given are the positional
// arguments before encoding.
func (e *argumentEncoder) encodePuts(out *wire.Command, given []any) error {
	for _, p := range e.command.puts {
		from, ok := Ref{}, false
		if p.from != nil {
			from, ok = p.from.ref()
		}
		if !ok || from.command.request != e.command.request {
			return errOtherRequest
		}
		place := p.place
		switch n := len(given); {
		case strings.HasPrefix(place, "/"):
		case n == 0 || out.Kwargs != nil:
			place = plan.FormatPointer("kwargs", place)
		default:
			place = plan.FormatPointer("args", strconv.Itoa(n-1), place)
		}
		if err := e.ensurePath(out, given, place); err != nil {
			return newError(InvalidArgument, ExecutedNo, "Put(%q): %w", p.place, err)
		}
		if _, again := e.refs[place]; again {
			return newError(InvalidArgument, ExecutedNo, "Put(%q): another result goes there already", p.place)
		}
		if e.refs == nil {
			e.refs = make(map[string]wire.Ref)
		}
		e.refs[place] = wire.Ref{Command: e.names[from.command.index], Path: from.path}
	}
	return nil
}

// ensurePath makes sure that there is a value to replace at the JSON pointer place.
func (e *argumentEncoder) ensurePath(out *wire.Command, given []any, place string) error {
	steps, err := plan.ParsePointer(place)
	if err != nil {
		return err
	}
	if len(steps) < 2 {
		return errors.New(`want the name of a field, or a pointer such as "/args/0/image"`)
	}
	key, inner := steps[1], steps[2:]
	switch steps[0] {
	case "kwargs":
		v, there := out.Kwargs[key]
		if len(inner) > 0 && !there {
			return fmt.Errorf("there is no keyword argument %q", key)
		}
		if out.Kwargs == nil {
			out.Kwargs = make(map[string]Value)
		}
		if len(inner) > 0 {
			v, err = withPath(v, nil, inner)
		}
		out.Kwargs[key] = v
		return err
	case "args":
		i, err := strconv.Atoi(key)
		if err != nil || i < 0 || i >= len(out.Args) {
			return fmt.Errorf("there is no argument %q, counted from 0", key)
		}
		if len(inner) == 0 {
			return nil
		}
		switch out.Args[i].Codec().(type) {
		case codec.JSON, codec.CBOR:
		default: // a custom codec cannot be searched
			if out.Args[i], err = gofunc.EncodePart(codec.CBOR{}, given[i]); err != nil {
				return fmt.Errorf("with a result in it, the argument is sent as CBOR: %w", err)
			}
		}
		out.Args[i], err = withPath(out.Args[i], reflect.TypeOf(given[i]), inner)
		return err
	}
	return errors.New("a pointer leads to /args/INDEX or /kwargs/KEY")
}

// withPath returns v with null added at path if it is missing. If v was encoded from a
// struct type t, that type must declare the field.
func withPath(v Value, t reflect.Type, path []string) (Value, error) {
	if _, there := v.Get(path...); there {
		return v, nil
	}
	around, last := path[:len(path)-1], path[len(path)-1]
	for t != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t != nil && t.Kind() == reflect.Struct && len(around) == 0 &&
		!slices.ContainsFunc(codec.Fields(t), func(f codec.Field) bool { return f.Key == last }) {
		return v, fmt.Errorf("%s has no field that is sent as %q", t, last)
	}
	object := v
	if len(around) > 0 {
		object, _ = v.Get(around...)
	}
	members := make(map[string]Value)
	if object.Decode(&members) != nil || len(object.Bytes()) == 0 {
		if len(around) == 0 {
			return v, errors.New("the argument is no object, so that it has no fields")
		}
		return v, fmt.Errorf("there is no object at %q that could have it", plan.FormatPointer(around...))
	}
	members[last] = Value{}
	data, err := v.Codec().Append(nil, members)
	if err != nil || len(around) == 0 {
		return codec.Raw(v.Codec(), data), err
	}
	at := codec.JSON{}.FindAll
	if _, ok := v.Codec().(codec.CBOR); ok {
		at = codec.CBOR{}.FindAll
	}
	span := at(v.Bytes(), [][]string{around})[0]
	return codec.Raw(v.Codec(), slices.Concat(v.Bytes()[:span.Start], data, v.Bytes()[span.End:])), nil
}
