// Package structfield decides which fields of a struct are encoded, and under which keys.
package structfield

import (
	"reflect"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// A Field is a direct or promoted field. It converts to the public codec.Field, which describes its parts.
type Field struct {
	reflect.StructField
	Key       string
	Tagged    bool
	OmitEmpty bool
	OmitZero  bool
	AsInt     bool
	Quoted    bool
	ByPointer bool
	ReadOnly  bool
}

// Optional reports whether the field may be absent from an encoded object.
func (f *Field) Optional() bool { return f.OmitEmpty || f.OmitZero || f.ByPointer }

// IsList reports whether CBOR writes the struct t as an array of its fields.
func IsList(t reflect.Type) bool {
	f, ok := t.FieldByName("_")
	return ok && strings.Contains(f.Tag.Get("cbor"), "toarray")
}

// fieldLists caches Of by codec: reflect.Type → []Field.
var fieldLists [2]sync.Map

// Of returns the fields of t by their names in JSON, or by their names in CBOR,
// where a cbor tag hides a json tag. The list must not be changed.
func Of(t reflect.Type, inCBOR bool) []Field {
	lists := &fieldLists[0]
	if inCBOR {
		lists = &fieldLists[1]
	}
	cached, ok := lists.Load(t)
	if !ok {
		cached, _ = lists.LoadOrStore(t, collectFields(t, inCBOR))
	}
	return cached.([]Field) //nolint:forcetypeassert // the map holds nothing else
}

func collectFields(t reflect.Type, inCBOR bool) []Field {
	c := fieldCollector{inCBOR: inCBOR}
	c.collect(t, Field{}, nil)
	byKey := make(map[string][]Field)
	for _, f := range c.all {
		byKey[f.Key] = append(byKey[f.Key], f)
	}
	return slices.DeleteFunc(c.all, func(f Field) bool { return !f.dominates(byKey[f.Key]) })
}

type fieldCollector struct {
	inCBOR bool
	all    []Field
}

// collect adds the fields of t. at is the embedded field of type t, and within are the
// structs that t is embedded in.
func (c *fieldCollector) collect(t reflect.Type, at Field, within []reflect.Type) {
	if slices.Contains(within, t) {
		return // t embeds itself; its fields were collected at a shallower depth
	}
	within = append(within, t)
	for i := range t.NumField() {
		f := Field{StructField: t.Field(i), ByPointer: at.ByPointer, ReadOnly: at.ReadOnly}
		f.Index = append(slices.Clone(at.Index), i)
		tag := c.tag(&f)
		isVisible := f.IsExported() || f.embedsStruct()
		if tag == "-" || !isVisible || f.Tag.Get("mpreg") == "-" {
			continue
		}
		name, options, _ := strings.Cut(tag, ",")
		if !c.inCBOR && !isValidTagName(name) {
			name = ""
		}
		if name == "" && f.embedsStruct() {
			elem := f.Type
			if elem.Kind() == reflect.Pointer {
				elem = elem.Elem()
				f.ByPointer, f.ReadOnly = true, f.ReadOnly || !f.IsExported()
			}
			c.collect(elem, f, within)
			continue
		}
		f.Key, f.Tagged, f.ReadOnly = name, name != "", f.ReadOnly || !f.IsExported()
		if !f.Tagged {
			f.Key = f.Name
		}
		c.applyOptions(&f, options)
		c.all = append(c.all, f)
	}
}

// applyOptions applies the comma-separated options of a tag to f.
func (c *fieldCollector) applyOptions(f *Field, options string) {
	for option := range strings.SplitSeq(options, ",") {
		switch option {
		case "omitempty":
			f.OmitEmpty = true
		case "omitzero":
			f.OmitZero = true
		case "keyasint":
			f.AsInt = c.inCBOR
		case "string":
			f.Quoted = quotable(f.Type)
		}
	}
}

func (c *fieldCollector) tag(f *Field) string {
	if c.inCBOR {
		if tag := f.Tag.Get("cbor"); tag != "" {
			return tag
		}
	}
	return f.Tag.Get("json")
}

// isValidTagName reports whether encoding/json uses the name in a tag. It ignores, for example, a
// name that contains a quote or a backslash.
func isValidTagName(name string) bool {
	return !strings.ContainsFunc(name, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("!#$%&()*+-./:;<=>?@[]^_{|}~ ", r)
	})
}

// embedsStruct reports whether f embeds a struct. The codecs see the exported fields of
// that struct, even if f itself is not exported.
func (f *Field) embedsStruct() bool {
	t := f.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return f.Anonymous && t.Kind() == reflect.Struct
}

// quotable reports whether the option "string" has an effect on a field of type t.
func quotable(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch t.Kind() {
	case reflect.Bool, reflect.String, reflect.Float32, reflect.Float64,
		reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return true
	}
	return false
}

// dominates reports whether f wins among fields with the same key. The shallowest field wins,
// then the tagged one. If there is still a tie, none does.
func (f *Field) dominates(same []Field) bool {
	for i := range same {
		switch g := &same[i]; {
		case slices.Equal(g.Index, f.Index), len(g.Index) > len(f.Index):
		case len(g.Index) < len(f.Index), g.Tagged, !f.Tagged:
			return false
		}
	}
	return true
}

// IsFlattened reports whether JSON has the fields of f, an embedded struct, in place of f itself.
func (f *Field) IsFlattened() bool {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return f.embedsStruct() && (name == "" || !isValidTagName(name))
}
