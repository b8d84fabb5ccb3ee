package generated

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/marshaler"
	"github.com/mpreg/mpreg/internal/structfield"
)

// Fields returns the fields of the struct t that f sends in JSON. f may be nil. The list must not be changed.
func (f *Form) Fields(t reflect.Type) []structfield.Field { return f.FieldsIn(t, false) }

// FieldsIn is like Fields, for either codec. An exact form has the same fields in both.
func (f *Form) FieldsIn(t reflect.Type, inCBOR bool) []structfield.Field {
	fields := structfield.Of(t, inCBOR && !f.IsExact())
	if f == nil || protohook.IsMessage(t) {
		return fields
	}
	fields = slices.Clone(fields)
	for i := range fields {
		// Encoders ignore the option "string" for a type with a marshal method, so decoders must not remove its own quotes.
		if t := indirect(fields[i].Type); fields[i].Quoted && (f.Exact || f.Sends(t, "")) {
			fields[i].Quoted = marshaler.Of(t).Encode == marshaler.None
		}
	}
	if f.Exact {
		fields = slices.DeleteFunc(fields, func(field structfield.Field) bool { return f.leavesBehind(t, field.Index) })
		for i := range fields {
			// Only a field that is always written lets a receiver notice that it was renamed, or that its embedded pointer is
			// not nil. A key in a tag survives the renaming. Marshal methods may not expect a zero value.
			if field := &fields[i]; (!field.Tagged || field.ByPointer) && hasPlainZero(field.Type) {
				field.OmitEmpty, field.OmitZero = false, false
			}
		}
	}
	for _, o := range omissionsOf(t) {
		if !f.Sends(o.owner, o.subject) {
			continue
		}
		o.Key = o.Name
		if slices.ContainsFunc(fields, func(other structfield.Field) bool { return strings.EqualFold(other.Key, o.Key) }) {
			o.Key = "." + o.path
		}
		fields = append(fields, o.Field)
	}
	return fields
}

// leavesBehind reports whether the user has accepted the loss of the field of t at index, or of a struct that promotes it.
func (f *Form) leavesBehind(t reflect.Type, index []int) bool {
	for _, i := range index {
		if t = indirect(t); f.Accepts(t, t.Field(i).Name) {
			return true
		}
		t = t.Field(i).Type
	}
	return false
}

func indirect(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// hasPlainZero reports whether the zero value of t is encoded without any method of the application.
func hasPlainZero(t reflect.Type) bool {
	isComposite := t.Kind() == reflect.Struct || t.Kind() == reflect.Array
	return t == reflect.TypeFor[time.Time]() || !isComposite && marshaler.Of(t).EncodeCBOR == marshaler.None
}

// An omission is a field with data that the public JSON of a struct lacks. The generator finds the same ones in source code.
type omission struct {
	structfield.Field
	path string // the names of the embedded structs around it, and its own, with dots

	// A directive names it as a field of its own struct. One that another field shadows is named by its path instead.
	owner   reflect.Type
	subject string
}

func omissionsOf(t reflect.Type) (list []omission) {
	public := structfield.Of(t, false)
	var walk func(owner reflect.Type, at omission, within []reflect.Type)
	walk = func(owner reflect.Type, at omission, within []reflect.Type) {
		for field := range owner.Fields() {
			o := omission{path: strings.TrimPrefix(at.path+"."+field.Name, "."), owner: owner, subject: field.Name}
			o.StructField, o.ByPointer, o.ReadOnly = field, at.ByPointer, !field.IsExported()
			o.Index = slices.Concat(at.Index, field.Index)
			isPointer, inner := field.Type.Kind() == reflect.Pointer, indirect(field.Type)
			switch {
			case IsLocal(field):
			case o.ReadOnly && (isPointer || !field.Anonymous || inner.Kind() != reflect.Struct), field.Tag.Get("json") == "-",
				o.IsFlattened() && (isOpaque(inner) || slices.Contains(within, inner)):
				list = append(list, o)
			case o.IsFlattened():
				o.ByPointer = o.ByPointer || isPointer
				walk(inner, o, append(slices.Clip(within), inner))
			case !slices.ContainsFunc(public, func(p structfield.Field) bool { return slices.Equal(p.Index, o.Index) }):
				o.owner, o.subject = t, o.path
				list = append(list, o)
			}
		}
	}
	walk(t, omission{}, []reflect.Type{t})
	return list
}

// isOpaque reports whether the struct t has data, but only in unexported fields of its own.
func isOpaque(t reflect.Type) (has bool) {
	for field := range t.Fields() {
		if !IsLocal(field) && (field.IsExported() || field.Anonymous && indirect(field.Type).Kind() == reflect.Struct) {
			return false
		}
		has = has || !IsLocal(field)
	}
	return has
}

// IsLocal reports whether a field has nothing to send, or is tagged to stay in its process.
func IsLocal(f reflect.StructField) bool {
	return IsMutex(f.Type) || f.Type.Size() == 0 || f.Name == "_" || f.Tag.Get("mpreg") == "-"
}

// IsMutex reports whether t is a mutex, or points to one.
func IsMutex(t reflect.Type) bool {
	return indirect(t) == reflect.TypeFor[sync.Mutex]() || indirect(t) == reflect.TypeFor[sync.RWMutex]()
}

// Types returns the given types and all that f sends within them. The items of a stream count, but not the parts of a type
// that is sent by its methods.
func (f *Form) Types(roots ...reflect.Type) (all []reflect.Type) {
	seen := make(map[reflect.Type]bool)
	for queue := slices.Clone(roots); len(queue) > 0; queue = queue[1:] {
		t := queue[0]
		if seen[t] {
			continue
		}
		seen[t], all = true, append(all, t)
		switch kind := t.Kind(); {
		case f.UsesMethods(t):
		case kind == reflect.Map && IsScalar(t.Key().Kind()):
			queue = append(queue, t.Key(), t.Elem())
		case kind == reflect.Pointer, kind == reflect.Slice, kind == reflect.Array, kind == reflect.Map:
			queue = append(queue, t.Elem())
		case kind == reflect.Func && t.CanSeq2():
			queue = append(queue, t.In(0).In(0))
		case kind == reflect.Struct:
			for _, field := range f.Fields(t) {
				if !IsLocal(field.StructField) {
					queue = append(queue, field.Type)
				}
			}
		}
	}
	return all
}

// Disagreement returns a type within both got and want whose hidden parts only one of f and other has, or nil. Either may be nil.
func (f *Form) Disagreement(other *Form, got, want reflect.Type) reflect.Type {
	if !f.SendsHidden() && !other.SendsHidden() {
		return nil
	}
	isLost := func(o omission) bool {
		isAccepted := f.Accepts(o.owner, o.subject) || other.Accepts(o.owner, o.subject)
		return !isAccepted && f.Sends(o.owner, o.subject) != other.Sends(o.owner, o.subject)
	}
	wanted := other.Types(want)
	for _, t := range f.Types(got) {
		differs := f.Sends(t, "") != other.Sends(t, "") || t.Kind() == reflect.Struct && slices.ContainsFunc(omissionsOf(t), isLost)
		if differs && slices.Contains(wanted, t) {
			return t
		}
	}
	return nil
}

// inspect reports whether the types carry anything that their public JSON hides. It fails if they would lose something that
// the generator has not seen.
func (f *Form) inspect(types ...reflect.Type) (hidden bool, err error) {
	for _, t := range f.Types(types...) {
		hidden = hidden || f.Sends(t, "")
		if f.UsesMethods(t) {
			if m := marshaler.Of(t); m.Encode != marshaler.None && m.Decode == marshaler.None && !f.Accepts(t, "") {
				err = fmt.Errorf("%s has a marshal method but no unmarshal method", t)
			}
		} else if t.Kind() == reflect.Struct {
			for _, o := range omissionsOf(t) {
				isSent := f.Sends(o.owner, o.subject)
				if hidden = hidden || isSent; !isSent && !f.Accepts(o.owner, o.subject) && !f.leavesBehind(t, o.Index) {
					err = fmt.Errorf("the field %s of %s would be lost", o.path, t)
				}
			}
		}
	}
	return hidden, err
}
