package plan

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// splicer builds the arguments of one command.
type splicer struct {
	command   string
	sources   sources
	optional  bool // skip bindings whose path does not exist
	leases    bool // some parts may be leases
	keepCBOR  bool // see [Plan.KeepCBOR]
	max       int  // 0 means no limit
	remaining int  // bytes left of max

	overrides []*Override // nil, or one for each binding that fill has yet to handle
	listBytes int         // size of the lists built from overrides
	holes     int         // leased elements in them
}

// sources maps [Binding.From] to a command name.
type sources interface{ source(from int) string }

// sourceOf returns the name of the command or element whose result b refers to.
func (s *splicer) sourceOf(b *Binding) string { return cmp.Or(b.Source, s.sources.source(b.From)) }

// fill returns copies of args and kwargs with parts substituted, and splices for the
// arguments that depend on a lease. It may modify parts.
func (s *splicer) fill(args []codec.Value, kwargs map[string]codec.Value, bindings []Binding, parts []Part) (
	[]codec.Value, map[string]codec.Value, []wire.Splice, error,
) {
	if bindings[0].Arg >= 0 {
		args = slices.Clone(args)
	}
	if bindings[len(bindings)-1].Arg < 0 {
		kwargs = maps.Clone(kwargs)
	}
	var splices []wire.Splice
	for len(bindings) > 0 {
		b, n := &bindings[0], 1
		for n < len(bindings) && bindings[n].sameArgument(b) {
			n++
		}
		var overrides []*Override
		if s.overrides != nil {
			overrides, s.overrides = s.overrides[:n], s.overrides[n:]
		}
		v, err := s.fillPromoted(&splices, b.argument(args, kwargs), bindings[:n], parts[:n], overrides)
		if err != nil {
			return nil, nil, nil, err
		}
		if b.Arg >= 0 {
			args[b.Arg] = v
		} else {
			kwargs[b.Kwarg] = v
		}
		bindings, parts = bindings[n:], parts[n:]
	}
	return args, kwargs, splices, nil
}

// fillPromoted is like fillArgument, but first tries to promote v to CBOR.
func (s *splicer) fillPromoted(splices *[]wire.Splice, v codec.Value, bindings []Binding, parts []Part, overrides []*Override) (codec.Value, error) {
	if promoted, moved, ok := s.promote(v, bindings, parts, overrides); ok {
		before := *s
		if filled, err := s.fillArgument(splices, promoted, moved, slices.Clone(parts), overrides); err == nil {
			return filled, nil
		}
		*s = before
	}
	return s.fillArgument(splices, v, bindings, parts, overrides)
}

// fillArgument returns the argument v with parts substituted. If some of them are leases, it adds to
// splices instead.
func (s *splicer) fillArgument(splices *[]wire.Splice, v codec.Value, bindings []Binding, parts []Part, overrides []*Override) (_ codec.Value, err error) {
	if overrides != nil {
		v, bindings, parts, err = s.applyOverrides(v, bindings, parts, overrides)
	}
	switch {
	case len(bindings) == 0:
		return v, err
	case !s.leases || !slices.ContainsFunc(parts, Part.leased):
		return s.substitute(v, bindings, parts)
	}
	more, err := s.appendSplices(*splices, v, bindings, parts)
	if err == nil {
		*splices = more
	}
	return v, err
}

// substitute returns v with parts substituted. bindings must be ordered by span.
func (s *splicer) substitute(v codec.Value, bindings []Binding, parts []Part) (codec.Value, error) {
	if bindings[0].Whole() {
		if parts[0].OK {
			return parts[0].Value, nil
		}
		return v, nil
	}
	if !slices.ContainsFunc(parts, func(p Part) bool { return p.OK }) {
		return v, nil
	}
	size, err := s.convert(v, bindings, parts)
	if err != nil {
		return codec.Value{}, err
	}
	data := v.Bytes()
	spliced := make([]byte, 0, size)
	at := 0
	for n := range bindings {
		if parts[n].OK {
			spliced = append(spliced, data[at:bindings[n].Span.Start]...)
			spliced = append(spliced, parts[n].Value.Bytes()...)
			at = bindings[n].Span.End
		}
	}
	spliced = append(spliced, data[at:]...)
	return codec.Raw(v.Codec(), spliced), nil
}

// appendSplices appends the bindings of v as splices. Local parts are included and
// converted to the codec of v, so that errors surface before anything is sent.
func (s *splicer) appendSplices(splices []wire.Splice, v codec.Value, bindings []Binding, parts []Part) ([]wire.Splice, error) {
	if !bindings[0].Whole() {
		if _, err := s.convert(v, bindings, parts); err != nil {
			return nil, err
		}
	}
	for n := range bindings {
		if !parts[n].OK {
			continue
		}
		b := &bindings[n]
		splice := wire.Splice{
			Arg: b.Arg, Kwarg: b.Kwarg, Start: b.Span.Start, End: b.Span.End, Value: parts[n].Value,
			Optional: s.optional, Command: s.sourceOf(b), Pointer: b.argumentPath(),
		}
		if parts[n].leased() {
			splice.Path = b.Path
			splice.Default = b.Default
		}
		splices = append(splices, splice)
	}
	return splices, nil
}

// convert converts the parts other than leases to the codec of v. It returns
// the size of v after substitution and charges it against the limit.
func (s *splicer) convert(v codec.Value, bindings []Binding, parts []Part) (int, error) {
	size := len(v.Bytes())
	for n := range bindings {
		if parts[n].OK {
			size -= bindings[n].Span.End - bindings[n].Span.Start
		}
	}
	literalFits := size <= s.max
	for n := range bindings {
		if !parts[n].OK || s.leases && parts[n].leased() {
			continue
		}
		c, err := wire.Convert(parts[n].Value, v.Codec(), s.remaining-size)
		if errors.Is(err, wire.ErrTooLarge) {
			return 0, s.tooLargeError(literalFits)
		}
		if err != nil {
			return 0, s.conversionError(&bindings[n], v.Codec(), err)
		}
		parts[n].Value = c
		if len(c.Bytes()) > s.remaining-size {
			return 0, s.tooLargeError(literalFits)
		}
		size += len(c.Bytes())
	}
	s.remaining -= size
	return size, nil
}

// tooLargeError reports arguments that exceed the limit. The results are the cause only if the caller's own part fits.
func (s *splicer) tooLargeError(literalFits bool) error {
	e := rpcerr.New(rpcerr.ResourceExhausted, rpcerr.ExecutedMaybe,
		"command %q: arguments exceed %d bytes after resolving references; use fewer references or select smaller fields",
		s.command, s.max).
		WithCommand(s.command).
		WithDetail(rpcerr.DetailLimit, "value_bytes").WithDetail(rpcerr.DetailMax, int64(s.max))
	if literalFits {
		return e.AboutResult()
	}
	return e
}

// OmittedHint ends the message about a missing field. Such a reference works until the field is first empty.
const OmittedHint = "; if that is an empty field with omitempty, remove that option"

// missingPathError reports a path that does not exist in a result.
func (s *splicer) missingPathError(b *Binding) error {
	path := FormatPointer(b.Path...)
	if len(b.Item) > 0 {
		path += "/*" + FormatPointer(b.Item...)
	}
	hint := OmittedHint
	_, isIndex := parseIndex(path[strings.LastIndex(path, "/")+1:])
	if isIndex || b.Default != nil {
		hint = ""
	}
	return s.invalidArgument(b, "command %q, reference at %q: the result of %q has no value at %q%s",
		s.command, b.argumentPath(), s.sourceOf(b), path, hint)
}

// unreadableError reports that p is missing only because its result cannot be decoded here.
func (s *splicer) unreadableError(b *Binding, p Part) error {
	return s.invalidArgument(b, "command %q, reference at %q: cannot look up %q in the result of %q: %v",
		s.command, b.argumentPath(), FormatPointer(b.Path...), s.sourceOf(b), p.Err())
}

// conversionError reports a part that cannot be encoded in the argument's codec.
func (s *splicer) conversionError(b *Binding, c codec.Codec, err error) error {
	return s.invalidArgument(b, "command %q, reference at %q: cannot convert the result of %q to %s: %v",
		s.command, b.argumentPath(), s.sourceOf(b), c.Name(), err)
}

func (s *splicer) invalidArgument(b *Binding, format string, args ...any) error {
	return rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedMaybe, format, args...).
		WithCommand(s.command).
		WithDetail(detailPlace, b.argumentPath()).
		WithDetail(detailReference, s.sourceOf(b)).
		WithDetail(detailPath, b.Path)
}

func (b *Binding) sameArgument(other *Binding) bool {
	return b.Arg == other.Arg && b.Kwarg == other.Kwarg
}

// argument returns the argument that contains the binding.
func (b *Binding) argument(args []codec.Value, kwargs map[string]codec.Value) codec.Value {
	if b.Arg >= 0 {
		return args[b.Arg]
	}
	return kwargs[b.Kwarg]
}

// argumentPath returns the binding's JSON pointer, or in names mode that of its argument.
func (b *Binding) argumentPath() string {
	switch {
	case b.Pointer != "":
		return b.Pointer
	case b.Arg >= 0:
		return FormatPointer("args", strconv.Itoa(b.Arg))
	default:
		return FormatPointer("kwargs", b.Kwarg)
	}
}
