package wire

import (
	"math"
	"unicode/utf8"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// optionOptional is the option bit for [Splice.Optional].
const optionOptional = 1

// maxPointer is the maximum length of [Splice.Pointer] in characters. It matches the limit
// for references.
const maxPointer = 4096

// spliceTLVs writes one TLV per splice.
func (f *Frame) spliceTLVs(r *Request) error {
	if len(r.Splices) == 0 {
		return nil
	}
	if !r.IsCall() {
		return errorf(rpcerr.Internal, "splices are only allowed in single calls")
	}
	var content Frame
	for i := range r.Splices {
		content.Reset()
		if err := content.splice(&r.Splices[i]); err != nil {
			return r.Commands[0].notExecuted(errorf(rpcerr.Internal, "cannot encode splice %d: %v", i, err))
		}
		f.uvarint(tagSplice)
		f.nested(&content)
	}
	return nil
}

func (f *Frame) splice(s *Splice) error {
	f.uvarint(uint64(s.Arg + 1)) // 0 means a keyword argument
	if s.Arg < 0 {
		f.str(s.Kwarg)
	}
	f.count(s.Start)
	f.count(s.End)
	options := uint64(0)
	if s.Optional {
		options = optionOptional
	}
	f.uvarint(options)
	f.str(s.Command)
	f.str(s.Pointer)
	f.strs(s.Path)
	if err := f.value(s.Value); err != nil && !f.lease(s.Value) {
		return err
	}
	return nil
}

// splice reads a splice. Its target argument comes later in the frame.
func (d *frameReader) splice(r *Request, data []byte) {
	const field = "splices"
	if len(r.Splices) >= maxSplices {
		d.reject(limitError("splices_entries", maxSplices, "field %q has more than %d entries", field, maxSplices))
		return
	}
	var s Splice
	d.nested(data, func() {
		if s.Arg = int(d.uvarintMax(field, MaxEntries)) - 1; s.Arg < 0 {
			s.Kwarg = d.str(field)
		}
		s.Start, s.End = int(d.uvarintMax(field, math.MaxInt)), int(d.uvarintMax(field, math.MaxInt))
		options := d.uvarint(field)
		if options > optionOptional {
			d.fail(field, "has unknown options: %#x", options)
		}
		s.Optional = options == optionOptional
		s.Command, s.Pointer = d.chars(field, MaxName), d.chars(field, maxPointer)
		s.Path = d.strs(field)
		d.allowLeases = true
		s.Value = d.value(field)
		d.allowLeases = false
	})
	r.Splices = append(r.Splices, s)
}

// chars reads a string of at most limit characters.
func (d *frameReader) chars(field string, limit int) string {
	s := d.str(field)
	if len(s) > limit && utf8.RuneCountInString(s) > limit {
		d.reject(limitError(field+"_characters", int64(limit), "field %q has a string longer than %d characters", d.path(field), limit))
	}
	return s
}

// checkSplices rejects unordered or out-of-bounds splices, so the code that applies them
// need not check.
func (d *frameReader) checkSplices(r *Request) {
	c := &r.Commands[0]
	for i := range r.Splices {
		s := &r.Splices[i]
		size, ok := s.argumentSize(c)
		switch {
		case d.err != nil:
			return
		case !ok:
			d.fail("splices", "refers to a nonexistent argument")
		case s.Start >= s.End && !s.whole(), s.End > size:
			d.fail("splices", "has invalid range %d to %d for an argument of %d bytes", s.Start, s.End, size)
		case i > 0 && !s.after(&r.Splices[i-1]):
			d.fail("splices", "has overlapping or unordered ranges")
		}
	}
}

// argumentSize returns the encoded size of the target argument and whether it exists.
func (s *Splice) argumentSize(c *Command) (size int, ok bool) {
	if s.Arg >= 0 {
		if s.Arg >= len(c.Args) {
			return 0, false
		}
		return len(c.Args[s.Arg].Bytes()), true
	}
	v, ok := c.Kwargs[s.Kwarg]
	return len(v.Bytes()), ok
}

// after reports whether s follows prev without overlapping it.
func (s *Splice) after(prev *Splice) bool {
	switch {
	case s.Arg != prev.Arg:
		return s.Arg < 0 || prev.Arg >= 0 && s.Arg > prev.Arg
	case s.Kwarg != prev.Kwarg:
		return s.Kwarg > prev.Kwarg
	default:
		return !prev.whole() && s.Start >= prev.End
	}
}

// whole reports whether s replaces the entire argument.
func (s *Splice) whole() bool { return s.Start == 0 && s.End == 0 }
