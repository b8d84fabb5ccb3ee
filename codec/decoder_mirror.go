package codec

import (
	"bytes"
	"fmt"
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
	mirror := mirrorhook.Of(t.typ)
	if d.mode == modeLenient || mirror == nil && d.mode&modeFromExact == 0 {
		return nil
	}
	for key, i := range d.members(it) {
		if _, known := t.field(key); known {
			continue
		}
		value := d.item(i)
		isObject := value.kind == itemMap
		switch embedded := d.embeddedFor(t, key); {
		case matched == 0 && isObject && string(key) == "result" && d.hasField(t, &value):
			return &mismatchError{reason: `is the output of an exact function; select its field "result", ` +
				`or in Go use its definition after "go generate"`}
		case embedded == "":
		case mirror == nil && isObject:
			return &mismatchError{reason: fmt.Sprintf("has the embedded struct %q as an object, as an exact function sends it; "+
				`select its fields, or in Go use the function's definition after "go generate"`, embedded)}
		case mirror != nil && names.offset(t.byKey[embedded]) == 0: // otherwise it is a field that a newer caller has added
			return &mismatchError{reason: fmt.Sprintf("has the key %q, which an exact function takes within the object %q", key, embedded)}
		}
	}
	if matched == 0 && mirror != nil && mirror.Unrelated && modeResult.requiresMatch(t) { // a newer program may omit optional fields
		return d.unknownFieldsError(t, it)
	}
	return nil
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

// embeddedFor returns the key of the embedded struct of t for which an unknown key may stand in the other form, or "".
func (d *decoder) embeddedFor(t *target, key []byte) string {
	if mirror := mirrorhook.Of(t.typ); mirror != nil {
		return mirror.Embedded[string(bytes.ToLower(key))]
	}
	isEmbedded := func(f targetField) bool { // a mirror capitalizes the name
		return len(f.Index) > 1 && strings.EqualFold(t.typ.Field(f.Index[0]).Name, string(key)) && unicode.IsUpper(bytes.Runes(key)[0])
	}
	if d.mode&modeFromExact != 0 && slices.ContainsFunc(t.fields, isEmbedded) {
		return string(key)
	}
	return ""
}
