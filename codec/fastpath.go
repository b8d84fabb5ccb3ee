package codec

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/typemap"
)

// fastType describes a type that is eligible for the fast path: a bool, number, string, bytes,
// time or any, or a pointer, slice, array, map or struct of these. Map keys are strings or
// integers. Structs may embed others and may use only the omitempty and omitzero options. In
// both codecs the results are identical to those of the much slower general path, which handles
// byte arrays element by element and scans the data twice.
type fastType struct {
	kind    reflect.Kind
	depth   int          // nesting depth of its values, without the content of an any
	fields  []fastField  // the fields of a struct, in order
	sorted  []fastField  // the same, in the order of their keys in CBOR
	elem    *fastType    // of a pointer, slice, array or map; nil for bytes
	key     *fastType    // of a map
	values  reflect.Type // of a map: a slice of its elements
	numbers numberLoops  // of a slice; nil if there are none for its elements
	time    bool         // it is a time.Time; kind is Invalid
	omits   bool         // some field may be omitted
	rows    bool         // it contains a slice, array or map of structs or of further containers

	// partial is set if the type contains a map, an any or an array of other than bytes. The
	// general path then gets every value that the fast path cannot encode as CBOR.
	partial bool
}

// depthMargin is the distance from MaxDepth within which the general path encodes, so that it
// alone decides what is too deep. It covers plain trees, and pointers, which that path may count.
const depthMargin = 4 * maxPlainDepth

type fastField struct {
	*fastType
	inCBOR string // the encoded key
	inJSON string // the key in quotes, with a colon
	name   string
	within []int // index path of the enclosing embedded structs
	index  int

	omitEmpty, omitZero bool
}

// of returns the field of the struct v.
func (f *fastField) of(v reflect.Value) reflect.Value {
	if f.within != nil {
		v = v.FieldByIndex(f.within)
	}
	return v.Field(f.index)
}

// written reports whether the field is written if its value is v.
func (f *fastField) written(v reflect.Value) bool {
	if f.omitEmpty && isEmpty(v) {
		return false
	}
	if f.omitZero && f.time {
		at, _ := reflect.TypeAssert[time.Time](v)
		return !at.IsZero()
	}
	return !f.omitZero || !v.IsZero()
}

// fastTypes caches fastTypeOf.
var fastTypes typemap.Map[*fastType]

// fastTypeOf returns nil if t is not eligible for the fast path.
func fastTypeOf(t reflect.Type) *fastType { return nestedFastType(t, nil) }

// nestedFastType is like fastTypeOf for a type nested in outer. The result can be cached
// regardless of outer: a type that contains one of its enclosing types is itself recursive.
func nestedFastType(t reflect.Type, outer []reflect.Type) *fastType {
	cached, ok := fastTypes.Load(t)
	if !ok {
		cached = newFastType(t, outer)
		fastTypes.Add(t, cached)
	}
	return cached
}

// fastTarget returns the variable that v points to and its fastType, if it has one.
func fastTarget(v any) (*fastType, reflect.Value) {
	p := reflect.ValueOf(v)
	if p.Kind() != reflect.Pointer || p.IsNil() {
		return nil, p
	}
	switch v.(type) { // skip the cache lookup for the most common types
	case *int:
		return fastInt, p.Elem()
	case *float64:
		return fastFloat, p.Elem()
	case *string:
		return fastString, p.Elem()
	case *[]byte:
		return fastBytes, p.Elem()
	case *any, *[]any, *map[string]any:
		return nil, p // the tree parsers need no reflection
	}
	if fast := fastTypeOf(p.Type().Elem()); fast != nil && fast.depth <= MaxDepth {
		return fast, p.Elem()
	}
	return nil, p
}

var (
	fastInt    = &fastType{kind: reflect.Int}
	fastFloat  = &fastType{kind: reflect.Float64}
	fastString = &fastType{kind: reflect.String}
	fastBytes  = &fastType{kind: reflect.Slice}
)

// newFastType is the uncached form of nestedFastType.
func newFastType(t reflect.Type, outer []reflect.Type) *fastType {
	if t == timeType {
		return &fastType{time: true}
	}
	if cborEncoded.customOf(t) != nil || cborEncoded.isOpaque(t) || cborDecoded.isOpaque(t) || cborEncoded.isFieldlessError(reflect.PointerTo(t)) || slices.Contains(outer, t) {
		return nil
	}
	p := &fastType{kind: t.Kind()}
	var ok bool
	switch outer = append(outer, t); p.kind {
	case reflect.Bool, reflect.String, reflect.Float32, reflect.Float64:
		ok = true
	case reflect.Interface:
		p.partial, ok = true, t.NumMethod() == 0
	case reflect.Pointer:
		ok = p.setElem(t, outer)
	case reflect.Slice, reflect.Array:
		// Named bytes are also written as bytes, but reflect does not treat them as such.
		ok = t.Elem() == byteType || t.Elem().Kind() != reflect.Uint8 && p.setElem(t, outer)
	case reflect.Map:
		p.key, p.values = nestedFastType(t.Key(), outer), reflect.SliceOf(t.Elem())
		ok = p.key != nil && (p.key.kind == reflect.String || p.key.isInteger()) && p.setElem(t, outer)
	case reflect.Struct:
		ok = p.setFields(t, outer)
	default:
		ok = p.isInteger()
	}
	if !ok {
		return nil
	}
	return p
}

func (p *fastType) isInteger() bool { return reflect.Int <= p.kind && p.kind <= reflect.Uint64 }

func (p *fastType) isFloat() bool { return p.kind == reflect.Float32 || p.kind == reflect.Float64 }

// floatBits returns the size of a float type.
func (p *fastType) floatBits() int {
	if p.kind == reflect.Float32 {
		return 32
	}
	return 64
}

// setElem describes the elements of t, and reports whether they are eligible.
func (p *fastType) setElem(t reflect.Type, outer []reflect.Type) bool {
	if p.elem = nestedFastType(t.Elem(), outer); p.elem == nil {
		return false
	}
	p.depth, p.partial = p.elem.depth, p.elem.partial || p.kind == reflect.Map || p.kind == reflect.Array
	if p.kind != reflect.Pointer {
		p.depth++
	}
	p.rows = p.elem.rows || p.kind != reflect.Pointer && p.elem.depth > 0
	if p.kind == reflect.Slice {
		p.numbers = loopsByElem[t.Elem()]
	}
	return true
}

var byteType = reflect.TypeFor[byte]()

// setFields collects the fields of struct t. It reports false if a field needs the general
// path: it has an ineligible type, is an embedded pointer, has an unsupported tag option,
// shares its name with another field, or is named differently in the two codecs.
func (p *fastType) setFields(t reflect.Type, outer []reflect.Type) bool {
	p.depth = 1
	for sf := range t.Fields() {
		tag := sf.Tag.Get("json")
		if sf.Name == "_" || sf.Tag.Get("cbor") != "" {
			return false
		}
		if tag == "-" || !sf.IsExported() && !sf.Anonymous {
			continue
		}
		f := fastField{fastType: nestedFastType(sf.Type, outer), index: sf.Index[0]}
		fields := []fastField{f}
		if f.fastType == nil {
			return false
		}
		if sf.Anonymous {
			if tag != "" || f.kind != reflect.Struct {
				return false
			}
			fields = slices.Clone(f.fields)
			for i := range fields {
				fields[i].within = slices.Concat([]int{f.index}, fields[i].within)
			}
		} else if !fields[0].setTag(sf.Name, tag) ||
			fields[0].omitZero && !f.time && (sf.Type.Implements(zeroer) || reflect.PointerTo(sf.Type).Implements(zeroer)) {
			return false
		}
		for _, f := range fields {
			if slices.ContainsFunc(p.fields, func(g fastField) bool { return g.name == f.name }) {
				return false
			}
			p.fields = append(p.fields, f)
			p.depth, p.omits = max(p.depth, 1+f.depth), p.omits || f.omitEmpty || f.omitZero
			p.partial, p.rows = p.partial || f.partial, p.rows || f.rows
		}
	}
	p.sorted = slices.Clone(p.fields)
	slices.SortFunc(p.sorted, func(a, b fastField) int { return strings.Compare(a.inCBOR, b.inCBOR) })
	return true
}

// zeroer is implemented by types that define which values omitzero omits.
var zeroer = reflect.TypeFor[interface{ IsZero() bool }]()

// setTag applies a struct tag. It reports false if the tag needs the general path.
func (f *fastField) setTag(name, tag string) bool {
	tagged, options, _ := strings.Cut(tag, ",")
	f.name = cmp.Or(tagged, name)
	for option := range strings.SplitSeq(options, ",") {
		switch option {
		case "omitempty":
			f.omitEmpty = true
		case "omitzero":
			f.omitZero = true
		case "":
		default:
			return false
		}
	}
	key, err := appendCBORString(nil, f.name)
	f.inCBOR, f.inJSON = string(key), `"`+f.name+`":`
	return err == nil && isValidTagName(f.name)
}
