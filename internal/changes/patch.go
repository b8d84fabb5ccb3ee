package changes

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/generated"
	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/traits"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// Most methods assign only a few single values, such as IDs and times. A patch carries just those, in place of the paths and the
// whole argument. It is text, with a line for each change: the steps of the path, each followed by a comma, then an
// apostrophe and the JSON of the new value. No key of a field has a comma or an apostrophe.
//
//	1,*,lines,#,'12
//	1,*,lines,0,id,'900001
//
// The step "#" states the length of a list, because an authorizer may have changed what the caller sent.

const lengthStep = "#"

// Beyond these sizes, or with escapes, a patch could cost more than the whole argument in CBOR, or exceed a limit that the argument fits.
const (
	maxPatchValue = 256
	maxPatch      = 1 << 20
)

// isSingleValue reports whether a patch can hold the values of p. JSON must carry all of them, and they must usually be short.
func (p *Plan) isSingleValue() bool {
	switch p.form {
	case pointerForm:
		return p.elem.isSingleValue()
	case encodedForm:
		return !protohook.IsMessage(p.typ) && !traits.Of(p.typ).All.Has(traits.CBORForm|traits.Encoded)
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
	start, target := len(d.patch), reflect.Indirect(v)
	switch {
	case p.isInt:
		d.patch = strconv.AppendInt(d.patch, v.Int(), 10)
	case !p.isSingleValue(), target.Kind() == reflect.String && target.Len() > maxPatchValue:
		d.failed = true
	default:
		var err error
		d.patch, err = codec.JSON{}.Append(d.patch, cborext.StrictText{Value: new(generated.In).Of(p.encoding, v)})
		hasEscapes := slices.Contains(d.patch[start:], '\\')
		d.failed = d.failed || err != nil || len(d.patch)-start > maxPatchValue || hasEscapes
	}
	d.patch = append(d.patch, '\n')
	d.failed = d.failed || len(d.patch) > maxPatch
}

// patchLength states the length of the current list, if the patch has changes of its elements from the offset start on.
func (d *differ) patchLength(start, length int) {
	if len(d.patch) > start {
		var scratch [64]byte
		line := strconv.AppendInt(append(d.appendSteps(scratch[:0]), lengthStep+",'"...), int64(length), 10)
		d.patch = slices.Insert(d.patch, start, append(line, '\n')...)
	}
}

// An Assignment is a change that has been checked. The zero value changes nothing.
type Assignment struct {
	target, value reflect.Value
	number        int64 // replaces a missing value, because most changes are IDs
}

// Apply makes the change.
func (a *Assignment) Apply() {
	if a.value.IsValid() {
		a.target.Set(a.value)
	} else if a.target.IsValid() {
		a.target.SetInt(a.number)
	}
}

// ParseLine returns the change of v in a line of a patch, which lacks its first step. The line comes from another program, so one
// that does not fit is an error.
func (p *Plan) ParseLine(v reflect.Value, line string) (Assignment, error) {
	a, misfit := p.parseLine(v, line)
	if misfit != nil {
		steps, _, _ := strings.Cut(line, ",'") // the value may be a secret
		return a, fmt.Errorf("%s: %w", strings.NewReplacer("*,", "", ",", ".").Replace(steps), misfit.mismatch())
	}
	return a, nil
}

// parseLine returns the plan of the part that the line does not fit, if any.
func (p *Plan) parseLine(v reflect.Value, line string) (a Assignment, misfit *Plan) {
	for {
		if text, isValue := strings.CutPrefix(line, "'"); isValue {
			return p.parseValue(v, text)
		}
		step, rest, ok := strings.Cut(line, ",")
		switch line = rest; {
		case !ok:
			return a, p
		case p.form == structForm:
			f := p.fieldWithKey(step)
			if f == nil && p.isNewer(step) {
				return a, nil
			} else if f == nil {
				return a, p
			}
			p, v = f.plan, f.of(v)
		case p.form == pointerForm && !v.IsNil():
			p, v = p.elem, v.Elem()
		case p.form != sliceForm && p.form != arrayForm:
			return a, p
		case step == lengthStep && line == "'"+strconv.Itoa(v.Len()):
			return a, nil
		default:
			i, ok := indexIn(v, step)
			if !ok {
				return a, p
			}
			p, v = p.elem, v.Index(i)
		}
	}
}

// parseValue returns the assignment to v of the value with the given JSON.
func (p *Plan) parseValue(v reflect.Value, text string) (a Assignment, misfit *Plan) {
	if !v.CanSet() || !p.isSingleValue() {
		return a, p
	}
	if p.isInt {
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && !v.OverflowInt(n) {
			return Assignment{target: v, number: n}, nil
		}
	}
	m := reflect.New(p.typ)
	a.target, a.value = v, m.Elem()
	if wire.InForm(codec.Raw(codec.JSON{}, []byte(text)), p.encoding).DecodeResult(m.Interface()) != nil {
		return Assignment{}, p
	}
	return a, nil
}
