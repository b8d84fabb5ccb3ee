package codec

import (
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/generated"
	"github.com/mpreg/mpreg/internal/typemap"
)

// A dialect caches the sources and targets of a [generated.Form]. The mode of an encoder or decoder has
// the ID of its form, and 0 for the public one.
type dialect struct {
	form    *generated.Form // nil for the public form
	sources [syntaxCount]typemap.Map[*source]
	targets [2]targets // for JSON and then CBOR
}

var (
	public     = newDialect(nil)
	dialects   atomic.Pointer[[]*dialect] // by ID; a list is never modified
	dialectsMu sync.Mutex
)

func newDialect(form *generated.Form) *dialect {
	return &dialect{form: form, targets: [2]targets{{form: form}, {form: form, inCBOR: true}}}
}

func dialectOf(id uint32) *dialect {
	if id == 0 {
		return public
	}
	if known := dialects.Load(); known != nil && int(id) < len(*known) {
		return (*known)[id]
	}
	dialectsMu.Lock()
	defer dialectsMu.Unlock()
	all := []*dialect{public}
	if known := dialects.Load(); known != nil {
		all = append(all[:0], *known...)
	}
	for len(all) <= int(id) {
		all = append(all, newDialect(generated.ByID(uint32(len(all)))))
	}
	dialects.Store(&all)
	return all[id]
}

func indexOf(inCBOR bool) int {
	if inCBOR {
		return 1
	}
	return 0
}

func (mode decodeMode) targets(inCBOR bool) *targets {
	return &dialectOf(uint32(mode >> modeBits)).targets[indexOf(inCBOR)]
}

func (e encoder) dialect() *dialect { return dialectOf(uint32(e.mode >> optionBits)) }

func (e encoder) sourceOf(t reflect.Type) *source {
	return e.dialect().sourceOf(t, syntax(indexOf(e.inCBOR)))
}

// withoutForm returns v with its own codec in place of a [generated.Carrier], and the form in that, or else nil.
func (v Value) withoutForm() (Value, *generated.Form) {
	if c, ok := v.codec.(*generated.Carrier); ok {
		return Value{c.Codec, v.data}, c.Form
	}
	return v, nil
}

// in returns the mode for a form, which may be nil.
func (mode decodeMode) in(form *generated.Form) decodeMode {
	if form == nil {
		return mode
	}
	return mode | decodeMode(form.ID)<<modeBits
}

// in returns the encoder for a value in a form.
func (e encoder) in(x *generated.In) encoder {
	e.mode = e.mode&(1<<optionBits-1) | encodeMode(x.Form.ID)<<optionBits
	switch {
	case x.Loose:
	case x.Form.Exact && !x.Form.AcceptsAny():
		e.mode |= checksAny
	default:
		e.mode |= publicAny
	}
	return e
}

// appendCustom appends a value in a form with a custom codec, which has its own rules for Go types. It gets hidden fields in a
// tree, as it does any transcoded value.
func appendCustom(c Codec, dst []byte, x *generated.In) ([]byte, error) {
	if !x.Form.SendsHidden() {
		return c.Append(dst, x.Value.Interface())
	}
	v, err := Encode(CBOR{}, x)
	if err != nil {
		v, err = Encode(JSON{}, x)
	}
	if err == nil {
		v, err = v.In(c)
	}
	if err != nil {
		return dst, err
	}
	return append(dst, v.data...), nil
}

// checkRenamed returns an error if an object that has an unknown key also lacks a field that its senders always write.
func (d *decoder) checkRenamed(names *fieldMatcher, it *item) error {
	for n := range names.target.fields {
		f := &names.target.fields[n]
		if f.Optional() || names.offset(n) != 0 {
			continue
		}
		for key := range d.members(it) {
			if _, known := names.target.field(key); !known {
				return &mismatchError{reason: fmt.Sprintf("has the unknown key %.64q, and lacks %q; has a field been renamed?", key, f.Key)}
			}
		}
	}
	return nil
}
