package codec

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/mpreg/mpreg/internal/hook/mirrorhook"
)

// This file rejects an object that has a struct in the wrong one of its two forms; see package mirrorhook.

// unwrap returns the variable that dst stands for, and the mode for it.
func (mode decodeMode) unwrap(dst any) (any, decodeMode) {
	if wrapper, ok := dst.(mirrorhook.FromExact); ok {
		return wrapper.Dst, mode | modeFromExact
	}
	return dst, mode
}

// checkForm returns an error if the unknown keys of the object it hold the fields of the struct that names has matched.
func (d *decoder) checkForm(names *fieldMatcher, it *item, matched int) error {
	t := names.target
	mirror := mirrorhook.Of(t.sentType())
	if d.mode == modeLenient || mirror == nil && d.mode&modeFromExact == 0 {
		return nil
	}
	var empty []string // the embedded structs that have nothing to lose
	for key, i := range d.members(it) {
		if _, known := t.field(key); known {
			continue
		}
		value, embedded := d.item(i), d.embeddedFor(t, key)
		isObject := value.kind == itemMap
		switch {
		case matched == 0 && isObject && string(key) == "result" && d.hasField(t, &value):
			return &mismatchError{reason: `is the output of an exact function; select its field "result", ` +
				`or in Go use its definition after "go generate"`}
		case embedded == "", slices.Contains(empty, embedded):
			continue
		case mirror == nil:
			if f, _ := t.typ.FieldByName(embedded); isObject && !d.isZero(f.Type, i) {
				return &mismatchError{reason: fmt.Sprintf("has the embedded struct %q as an object, as an exact function sends it; "+
					`select its fields, or in Go use the function's definition after "go generate"`, key)}
			}
		default: // beside the embedded object, the key is a field that a newer caller has added
			if n := t.byKey[embedded]; names.offset(n) == 0 && !d.isZero(t.fields[n].Type, it.from) {
				return &mismatchError{reason: fmt.Sprintf("has keys such as %q, which an exact function takes within the object %q", key, embedded)}
			}
		}
		empty = append(empty, embedded)
	}
	if matched == 0 && mirror != nil && mirror.Unrelated && modeResult.requiresMatch(t) { // a newer program may omit optional fields
		return d.unknownFieldsError(t, it)
	}
	return nil
}

// isZero reports whether the item at i decodes to the zero value of t.
func (d *decoder) isZero(t reflect.Type, i int) bool {
	probe, v := *d, reflect.New(t).Elem()
	probe.mode = modeFromExact
	_, err := probe.value(d.targets().of(t), i, v)
	return err == nil && v.IsZero()
}

// hasField reports whether the object it has a field of t, in either form.
func (d *decoder) hasField(t *target, it *item) bool {
	for key := range d.members(it) {
		if _, known := t.field(key); known || d.embeddedFor(t, key) != "" {
			return true
		}
	}
	return false
}

// embeddedFor returns the embedded struct of t for which an unknown key may stand in the other form, or "". It returns its key in a
// mirror, and otherwise its name.
func (d *decoder) embeddedFor(t *target, key []byte) string {
	if mirror := mirrorhook.Of(t.sentType()); mirror != nil {
		return mirror.Embedded[string(bytes.ToLower(key))]
	}
	for i := 0; d.mode&modeFromExact != 0 && i < len(t.fields); i++ {
		if index := t.fields[i].Index; len(index) > 1 {
			name := t.typ.Field(index[0]).Name
			if strings.EqualFold(name, string(key)) && unicode.IsUpper(bytes.Runes(key)[0]) { // a mirror capitalizes the name
				return name
			}
		}
	}
	return ""
}
