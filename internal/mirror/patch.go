package mirror

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/traits"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// Most methods assign only a few single values, such as IDs and times. A patch carries just those, in place of the paths and the
// mirror of the whole argument. It is text, with a line for each change: the steps of the path, each followed by a comma, then an
// apostrophe and the JSON of the new value's mirror. No key of a field has a comma or an apostrophe.
//
//	1,*,lines,#,'12
//	1,*,lines,0,id,'900001
//
// The step "#" states the length of a list, because an authorizer may have changed what the caller sent.

// PatchStep is the first step of the only path in an output that has a patch. The second step is the patch.
const PatchStep = "patch"

const lengthStep = "#"

// isSingleValue reports whether a patch can hold the values of p. JSON must carry all of them, and they must usually be short.
func (p *Plan) isSingleValue() bool {
	switch p.form {
	case pointerForm:
		return p.elem.isSingleValue()
	case encodedForm:
		return !protohook.IsMessage(p.mirror) && !traits.Of(p.mirror).All.Has(traits.CBORForm|traits.Encoded)
	}
	return p.form == scalarForm
}

// AppendPatch is like [Watch.AppendChanges]. It reports false if there is a change that a patch cannot describe.
func (w *Watch) AppendPatch(patch []byte, first string) (_ []byte, ok bool) {
	d := w.compare(differ{patching: true, patch: patch}, first)
	return d.patch, !d.failed
}

// appendSteps begins a line of the patch.
func (d *differ) appendSteps(line []byte) []byte {
	for i := range d.steps {
		if s := &d.steps[i]; s.name != "" {
			line = append(line, s.name...)
		} else {
			line = strconv.AppendInt(line, int64(s.index), 10)
			d.failed = d.failed || s.key.IsValid()
		}
		line = append(line, ',')
	}
	return line
}

// patchValue records that the current part is now v.
func (d *differ) patchValue(p *Plan, v reflect.Value) {
	d.patch = append(d.appendSteps(d.patch), '\'')
	switch {
	case p.form == scalarForm && v.CanInt():
		d.patch = strconv.AppendInt(d.patch, v.Int(), 10)
	case p.isSingleValue():
		m, err := p.MirrorOf(v)
		if err == nil {
			d.patch, err = codec.JSON{}.Append(d.patch, cborext.Verbatim{Value: m}) // which rejects invalid UTF-8
		}
		d.failed = d.failed || err != nil
	default:
		d.failed = true
	}
	d.patch = append(d.patch, '\n')
}

// patchLength states the length of the current list, if the patch has changes of its elements from the offset start on.
func (d *differ) patchLength(start, length int) {
	if len(d.patch) > start {
		var scratch [64]byte
		line := strconv.AppendInt(append(d.appendSteps(scratch[:0]), lengthStep+",'"...), int64(length), 10)
		d.patch = slices.Insert(d.patch, start, append(line, '\n')...)
	}
}

// ApplyLine assigns to v the change in a line of a patch, which lacks its first step. The line comes from another program, so one
// that does not fit is an error.
func (p *Plan) ApplyLine(v reflect.Value, line string) error {
	for {
		if p.form == boxedForm {
			p = p.elem
		}
		if text, isValue := strings.CutPrefix(line, "'"); isValue {
			return p.assign(v, text)
		}
		step, rest, ok := strings.Cut(line, ",")
		switch line = rest; {
		case !ok:
			return p.mismatch()
		case p.form == structForm:
			f := p.fieldWithKey(step)
			if f == nil {
				return nil // only a newer provider has that field
			}
			p, v = f.plan, v.Field(f.index)
		case p.form == pointerForm && !v.IsNil():
			p, v = p.elem, v.Elem()
		case p.form != sliceForm && p.form != arrayForm:
			return p.mismatch()
		case step == lengthStep && line == "'"+strconv.Itoa(v.Len()):
			return nil
		default:
			i, ok := indexIn(v, step)
			if !ok {
				return p.mismatch()
			}
			p, v = p.elem, v.Index(i)
		}
	}
}

// assign sets v to the value whose mirror has the given JSON.
func (p *Plan) assign(v reflect.Value, text string) error {
	if p.form == scalarForm && v.CanInt() && v.CanSet() { // most changes are IDs
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && !v.OverflowInt(n) {
			v.SetInt(n)
			return nil
		}
	}
	m := reflect.New(p.mirror)
	if (codec.JSON{}).Decode([]byte(text), m.Interface()) != nil {
		return p.mismatch()
	}
	return p.replace(v, m.Elem())
}
