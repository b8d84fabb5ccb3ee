// Package mirror converts between Go values and their mirrors, for the code that "mpreggen -exact" writes.
//
// A mirror type has the structure of its original, but neither its methods nor the tags that hide fields. The usual codecs
// therefore carry all of it, and the rest of mpreg sees ordinary functions of mirror types.
//
// The generator chooses each mirror type. A [Plan] recognizes that choice from the two types, and so also finds an
// original that has changed since. Users commit generated code, so a pair of types that fits must fit in every later version.
package mirror

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/hook/mirrorhook"
	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/marshaler"
)

// A form is the relation between a type and its mirror type.
type form uint8

const (
	scalarForm  form = iota // booleans, numbers and strings of one kind
	encodedForm             // the type is its own mirror, and its methods encode it
	binaryForm              // the mirror has the bytes of MarshalBinary
	boxedForm               // the mirror is a struct around the value, so that a pointer to nil differs from nil
	structForm
	pointerForm
	sliceForm
	arrayForm
	mapForm
	anyForm
	streamForm // an iter.Seq2[T, error]
)

// A Plan converts between one type and its mirror type. It is safe for concurrent use.
type Plan struct {
	original, mirror reflect.Type
	form             form

	elem   *Plan // of a box, pointer, slice, array, map or stream
	key    *Plan // of a map
	fields []field

	// added has the indexes of the fields that a later version of Go has added to a struct of the standard library.
	added []int

	// carrier is the index in the mirror of the field for the [marshaledKey], or 0 if the struct has no fallback.
	carrier int

	// shared is set if a copy of a value may share memory with it, so that a method can change its caller's value.
	shared bool

	// verified is set if a value is decoded again before it is sent; see [Plan.verify]. trusted says that it would always pass.
	verified, trusted bool

	// needsCopy is set if a marshal method has a pointer receiver. It might write to the program's value, as to a cache.
	needsCopy bool

	view      mirrorhook.View
	needsView bool
}

// A field is a field of a struct that has a counterpart in the mirror.
type field struct {
	plan               *Plan
	index, mirrorIndex int
	name, key          string
	omitsZero          bool
}

var timeType = reflect.TypeFor[time.Time]()

type pair struct{ original, mirror reflect.Type }

// plans caches PlanFor: pair → *Plan.
var plans sync.Map

// PlanFor returns the plan for a type and its mirror type, or an error if they do not fit.
func PlanFor(original, mirror reflect.Type) (*Plan, error) {
	key := pair{original, mirror}
	cached, _ := plans.Load(key)
	if p, ok := cached.(*Plan); ok {
		return p, nil
	}
	known := make(planner)
	p, err := known.plan(original, mirror)
	if err != nil {
		return nil, err
	}
	buildViews(slices.Collect(maps.Values(known))...)
	for _, part := range known {
		part.publish()
	}
	plans.Store(key, p)
	return p, nil
}

// IsShared reports whether a method can change its caller's value through an argument of the type.
func (p *Plan) IsShared() bool { return p.shared }

// Item returns the plan of the items if p is that of a stream, and otherwise p.
func (p *Plan) Item() *Plan {
	if p != nil && p.form == streamForm {
		return p.elem
	}
	return p
}

// Original returns the type that is mirrored.
func (p *Plan) Original() reflect.Type { return p.original }

// A planner holds the plans that are complete or being built, because types can be recursive.
type planner map[pair]*Plan

func (known planner) plan(t, mirror reflect.Type) (*Plan, error) {
	if p := known[pair{t, mirror}]; p != nil {
		return p, nil
	}
	f, ok := formOf(t, mirror)
	if !ok {
		return nil, staleError(t)
	}
	// A type that refers to itself is shared, so that is the right value until its parts are known.
	p := &Plan{original: t, mirror: mirror, form: f, shared: true}
	known[pair{t, mirror}] = p
	return p, known.planParts(p)
}

func formOf(t, mirror reflect.Type) (_ form, ok bool) {
	kind := t.Kind()
	methods := marshaler.Of(t)
	switch {
	case isScalar(kind):
		// A named type is its own mirror only while it has no methods that could alter its value.
		isPlain := t != mirror || max(methods.EncodeCBOR, methods.DecodeCBOR) == marshaler.None
		return scalarForm, kind == mirror.Kind() && isPlain
	case t == mirror && t.Name() != "" && (kind == reflect.Struct || kind == reflect.Array):
		return encodedForm, protohook.IsMessage(t) || min(methods.Encode, methods.Decode) != marshaler.None
	case kind == reflect.Struct && mirror == reflect.TypeFor[[]byte]():
		return binaryForm, methods.MarshalsBinary && methods.UnmarshalsBinary
	case kind != reflect.Struct && mirror.Kind() == reflect.Struct:
		return boxedForm, mirror.Name() == "" && mirror.NumField() == 1
	case kind != mirror.Kind():
		return 0, false
	}
	switch kind {
	case reflect.Struct:
		return structForm, true
	case reflect.Pointer:
		return pointerForm, true
	case reflect.Slice:
		return sliceForm, true
	case reflect.Array:
		return arrayForm, t.Len() == mirror.Len()
	case reflect.Map:
		return mapForm, true
	case reflect.Interface:
		return anyForm, t.NumMethod() == 0
	case reflect.Func:
		return streamForm, t.CanSeq2()
	}
	return 0, false
}

func isScalar(kind reflect.Kind) bool {
	return kind == reflect.String || reflect.Bool <= kind && kind <= reflect.Float64
}

func (known planner) planParts(p *Plan) (err error) {
	t, mirror := p.original, p.mirror
	switch p.form {
	case scalarForm, streamForm:
		p.shared = false
	case encodedForm, binaryForm:
		isImmutable := t == timeType || isPlainData(t) && t.Comparable()
		p.shared = p.form == binaryForm || !isImmutable
		p.verified, p.trusted = isPlainData(t), isUUID(t)
		p.needsCopy = marshalsByPointer(t)
	case structForm:
		return known.planFields(p)
	case mapForm:
		if p.key, err = known.plan(t.Key(), mirror.Key()); err != nil {
			return err
		}
	}
	switch p.form {
	case boxedForm:
		p.elem, err = known.plan(t, mirror.Field(0).Type)
	case streamForm:
		p.elem, err = known.plan(itemType(t), itemType(mirror))
	case pointerForm, sliceForm, arrayForm, mapForm:
		p.elem, err = known.plan(t.Elem(), mirror.Elem())
	}
	if err == nil && p.form == arrayForm {
		p.shared = p.elem.shared
	}
	return err
}

func itemType(stream reflect.Type) reflect.Type { return stream.In(0).In(0) }

// planFields pairs the fields that are sent with those of the mirror, which has them in the same order.
func (known planner) planFields(p *Plan) error {
	next := 0
	if Origin(p.mirror) != "" {
		next = 1
	}
	// Generated code is committed, and must then work with each version of Go, although those add fields.
	shared, isStandard := false, next == 1 && p.mirror.Field(0).Tag.Get("mpreg") == "standard"
	for f := range p.original.Fields() {
		if isLocal(f) {
			continue
		}
		if isStandard && f.IsExported() {
			counterpart, ok := p.mirror.FieldByName(f.Name)
			if !ok {
				p.added = append(p.added, f.Index[0])
				continue
			}
			next = counterpart.Index[0]
		}
		if next == p.mirror.NumField() || !canMirror(p.mirror.Field(next), f) {
			return staleError(p.original)
		}
		counterpart := p.mirror.Field(next)
		plan, err := known.plan(f.Type, counterpart.Type)
		if err != nil {
			return fmt.Errorf("field %s of %s: %w", f.Name, p.original, err)
		}
		if !f.IsExported() && plan.form != structForm {
			return staleError(p.original)
		}
		key, options, _ := strings.Cut(counterpart.Tag.Get("json"), ",")
		p.fields = append(p.fields, field{
			plan: plan, index: f.Index[0], mirrorIndex: next,
			name: f.Name, key: key, omitsZero: strings.Contains(options, "omitzero"),
		})
		// The generator allows that only for a library's struct, because the methods of a program's own may mask secrets.
		if plan.form == anyForm && p.carrier == 0 && p.mirror.Field(0).Tag.Get("mpreg") == "fallback" {
			p.carrier = next
		}
		shared = shared || plan.shared
		next++
	}
	if next != p.mirror.NumField() && !isStandard {
		return staleError(p.original)
	}
	p.shared = shared
	return nil
}

// canMirror reports whether counterpart may stand for f. An unexported embedded struct has another name in the mirror.
func canMirror(counterpart, f reflect.StructField) bool {
	return counterpart.Name == f.Name || f.Anonymous && !f.IsExported()
}

// isLocal reports whether a field stays in its process. The generator applies the same rule to source code.
func isLocal(f reflect.StructField) bool {
	switch f.Type {
	case reflect.TypeFor[sync.Mutex](), reflect.TypeFor[*sync.Mutex](), reflect.TypeFor[sync.RWMutex](), reflect.TypeFor[*sync.RWMutex]():
		return true
	}
	isEmpty := f.Type.Kind() == reflect.Struct && f.Type.NumField() == 0
	return isEmpty || f.Name == "_" || f.Tag.Get("mpreg") == "-"
}

// Origin returns the full name of the struct that t mirrors, or "". Each interface has its own mirror types, so this
// name is what two mirrors of one struct have in common.
func Origin(t reflect.Type) string {
	if t.Kind() != reflect.Struct || t.NumField() == 0 || t.Field(0).Name != "_" {
		return ""
	}
	return t.Field(0).Tag.Get("mirrors")
}

func staleError(t reflect.Type) error {
	return fmt.Errorf(`%s does not match the code that mpreggen wrote for it; run "go generate"`, t)
}
