package wire_test

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
)

// These tests find the fields of each message by reflection, so they cover a new one without being changed.
// every_field_routes_test.go has the ways to send each message, and every_field_samples_test.go the valid values.

// A field is a field of a message, or of a struct in it, that has no fields of its own.
type field struct {
	path  string   // from the message, such as ".Commands.Options.Key"
	names []string // each step of the path with the type that declares it, such as "CommandOptions.Key"
}

func (f field) String() string { return f.names[len(f.names)-1] + " (" + f.path + ")" }

// structIn returns the struct that t is, points to or has as its elements, or nil.
func structIn(t reflect.Type) reflect.Type {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return structIn(t.Elem())
	case reflect.Struct:
		if t != reflect.TypeFor[codec.Value]() {
			return t
		}
	}
	return nil
}

// fieldsOf returns the exported fields of t, which is the type of parent.
func fieldsOf(t reflect.Type, parent field) (fields []field) {
	for f := range t.Fields() {
		child := field{parent.path + "." + f.Name, append(slices.Clip(parent.names), t.Name()+"."+f.Name)}
		switch inner := structIn(f.Type); {
		case !f.IsExported():
		case inner != nil:
			fields = append(fields, fieldsOf(inner, child)...)
		default:
			fields = append(fields, child)
		}
	}
	return fields
}

// A filler sets some fields of a message. It gives each another value, so that two fields cannot be confused.
type filler struct {
	fields []field
	n      int
}

// with returns the smallest message of r, in which the given fields are set.
func (r *route) with(fields ...field) reflect.Value {
	message := reflect.ValueOf(r.smallest())
	(&filler{fields, 1}).fill(message, "")
	return message
}

func (f *filler) fill(v reflect.Value, path string) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(smallest(v.Type().Elem()).Addr())
		}
		f.fill(v.Elem(), path)
	case reflect.Slice, reflect.Array:
		if v.Len() == 0 {
			v.Set(reflect.Append(v, smallest(v.Type().Elem())))
		}
		f.fill(v.Index(0), path)
	case reflect.Map:
		element := smallest(v.Type().Elem())
		f.fill(element, path)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(f.sample(v.Type().Key()), element)
	default:
		for declared := range v.Type().Fields() {
			f.fillField(v, declared, path+"."+declared.Name)
		}
	}
}

func (f *filler) fillField(owner reflect.Value, declared reflect.StructField, path string) {
	if !slices.ContainsFunc(f.fields, func(x field) bool { return strings.HasPrefix(x.path+".", path+".") }) {
		return
	}
	v := owner.FieldByIndex(declared.Index)
	prepare := preparations[owner.Type().Name()+"."+declared.Name]
	if prepare != nil {
		reflect.ValueOf(prepare).Call([]reflect.Value{owner.Addr()})
	}
	if structIn(v.Type()) != nil {
		f.fill(v, path)
	} else if prepare == nil || v.IsZero() {
		v.Set(f.sample(v.Type()))
	}
}

// sample returns a value other than zero. Numbers stay small, because many fields have a low limit.
func (f *filler) sample(t reflect.Type) reflect.Value {
	f.n++
	v := reflect.New(t).Elem()
	switch {
	case t == reflect.TypeFor[codec.Value](), t == reflect.TypeFor[any]():
		v.Set(reflect.ValueOf(raw(fmt.Sprintf(`"value%d"`, f.n))))
	case t == reflect.TypeFor[time.Duration]():
		v.SetInt(int64(f.n) * int64(time.Millisecond))
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case t.Kind() == reflect.String:
		v.SetString(fmt.Sprint("text", f.n))
	case v.CanInt(), v.CanUint():
		v.Set(reflect.ValueOf(f.n).Convert(t))
	case v.CanFloat():
		v.SetFloat(float64(f.n) + 0.5)
	case t.Kind() == reflect.Pointer:
		v.Set(f.sample(t.Elem()).Addr())
	case t.Kind() == reflect.Slice:
		v.Set(reflect.Append(v, f.sample(t.Elem()), f.sample(t.Elem())))
	case t.Kind() == reflect.Array:
		v.Index(t.Len() - 1).Set(f.sample(t.Elem()))
	case t.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(f.sample(t.Key()), f.sample(t.Elem()))
	default:
		panic(fmt.Sprintf("cannot make up a value of type %v: add its field to preparations", t))
	}
	return v
}

// flatten returns what v has other than zero values, by path. Unlike package cmp, it ignores Equal methods, which would
// not know a new field.
func flatten(v reflect.Value) map[string]string {
	flat := make(map[string]string)
	var visit func(v reflect.Value, path, index string)
	visit = func(v reflect.Value, path, index string) {
		switch {
		case v.IsZero():
		case v.Type() == reflect.TypeFor[codec.Value]():
			if value := v.Interface().(codec.Value); !value.IsNull() {
				flat[path] += fmt.Sprintf("%s%s %s;", index, value.Codec().Name(), value.Bytes())
			}
		case v.Kind() == reflect.Pointer:
			visit(v.Elem(), path, index)
		case v.Kind() == reflect.Slice, v.Kind() == reflect.Array:
			for i := range v.Len() {
				visit(v.Index(i), path, fmt.Sprintf("%s[%d]", index, i))
			}
		case v.Kind() == reflect.Map:
			keys := v.MapKeys()
			slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
			for _, key := range keys {
				visit(v.MapIndex(key), path, fmt.Sprintf("%s[%v]", index, key))
			}
		case v.Kind() == reflect.Struct:
			for declared, inner := range v.Fields() {
				if declared.IsExported() {
					visit(inner, path+"."+declared.Name, index)
				}
			}
		default:
			flat[path] += fmt.Sprintf("%s%v;", index, v)
		}
	}
	visit(v, "", "")
	return flat
}

// check sends a message with the given fields, and returns an error unless all of them arrive.
func (r *route) check(fields ...field) error {
	switch {
	case r.send != nil:
		return r.checkRoundTrip(fields)
	case r.write != nil:
		return r.checkWritten(fields)
	}
	return r.checkRead(fields)
}

func (r *route) checkRoundTrip(fields []field) error {
	message := r.with(fields...)
	want := flatten(message)
	received, err := r.send(message.Interface())
	if err != nil {
		return fmt.Errorf("%w; if the value is invalid, add the field to preparations", err)
	}
	got := flatten(reflect.ValueOf(received))
	var differences []string
	for _, f := range fieldsOf(message.Type().Elem(), field{}) {
		if got[f.path] != want[f.path] {
			differences = append(differences, fmt.Sprintf("%v arrives as %q, want %q", f, got[f.path], want[f.path]))
		}
	}
	if differences != nil {
		return fmt.Errorf("%s", strings.Join(differences, "\n"))
	}
	return nil
}

// checkWritten requires that the encoding changes if one field is cleared.
func (r *route) checkWritten(fields []field) error {
	whole, err := r.write(r.with(fields...).Interface())
	if err != nil {
		return err
	}
	for _, f := range fields {
		message := r.with(fields...)
		clearField(message, strings.Split(f.path, ".")[1:])
		if without, err := r.write(message.Interface()); err == nil && bytes.Equal(without, whole) {
			return fmt.Errorf("%v is not in %s", f, whole)
		}
	}
	return nil
}

func clearField(v reflect.Value, path []string) {
	switch {
	case len(path) == 0:
		v.SetZero()
	case v.Kind() == reflect.Pointer:
		clearField(v.Elem(), path)
	case v.Kind() == reflect.Struct:
		clearField(v.FieldByName(path[0]), path[1:])
	case v.Kind() == reflect.Map:
		for key, element := range v.Seq2() {
			cleared := reflect.New(element.Type()).Elem()
			cleared.Set(element)
			clearField(cleared, path)
			v.SetMapIndex(key, cleared)
		}
	default:
		clearField(v.Index(0), path)
	}
}

// checkRead requires that one of the route's texts sets each field.
func (r *route) checkRead(fields []field) error {
	set := make(map[string]string)
	for _, text := range r.texts {
		message, err := r.read([]byte(text))
		if err != nil {
			return fmt.Errorf("%s: %w", text, err)
		}
		maps.Copy(set, flatten(reflect.ValueOf(message)))
	}
	for _, f := range fields {
		if set[f.path] == "" {
			return fmt.Errorf("none of the route's texts sets %v", f)
		}
	}
	return nil
}

// An exception names fields to which a check does not apply.
type exception struct {
	routes string // a part of the names of the routes; empty for all
	fields string // such as "Request.Hops Request.Via"; a struct stands for all of its fields
	reason string
}

// An exceptionList notes which of its entries have applied.
type exceptionList struct {
	entries []exception
	used    map[[2]string]bool // by routes and field
}

// find returns the name under which f is listed for r, or "".
func (l *exceptionList) find(r *route, f field) string {
	for _, e := range l.entries {
		for name := range strings.FieldsSeq(e.fields) {
			if strings.Contains(r.name, e.routes) && slices.Contains(f.names, name) {
				l.used[[2]string{e.routes, name}] = true
				return name
			}
		}
	}
	return ""
}

func (l *exceptionList) checkUsed(t *testing.T, list string) {
	for _, e := range l.entries {
		for name := range strings.FieldsSeq(e.fields) {
			if !l.used[[2]string{e.routes, name}] {
				t.Errorf("%s has %s (%s), which applies to no field of the routes %q: remove it", list, name, e.reason, e.routes)
			}
		}
	}
}

// TestEveryFieldIsSent sends each field alone, which finds a shortcut that overlooks it, and then all together, which finds
// fields that overwrite each other.
func TestEveryFieldIsSent(t *testing.T) {
	omitted := exceptionList{notSent, make(map[[2]string]bool)}
	exclusive := exceptionList{onlyAlone, make(map[[2]string]bool)}
	for _, r := range routes {
		if err := r.check(); err != nil {
			t.Errorf("%s, smallest message: %v", r.name, err)
			continue
		}
		var together, apart []field
		for _, f := range fieldsOf(reflect.TypeOf(r.smallest()).Elem(), field{}) {
			err := r.check(f)
			switch listed := omitted.find(&r, f); {
			case listed != "" && err == nil:
				t.Errorf("%s carries %v: remove %s from notSent", r.name, f, listed)
			case listed != "":
			case err != nil:
				t.Errorf("%s does not carry %v: encode and decode it, or give the reason in notSent\n%v", r.name, f, err)
			case r.read != nil: // its texts already combine fields
			case exclusive.find(&r, f) != "":
				apart = append(apart, f)
			default:
				together = append(together, f)
			}
		}
		if err := r.check(together...); err != nil {
			t.Errorf("%s does not carry all fields together; if one excludes others, give the reason in onlyAlone\n%v", r.name, err)
		}
		for _, f := range apart {
			if r.check(append(slices.Clip(together), f)...) == nil {
				t.Errorf("%s carries %v together with the other fields: remove it from onlyAlone", r.name, f)
			}
		}
	}
	omitted.checkUsed(t, "notSent")
	exclusive.checkUsed(t, "onlyAlone")
}

// TestEveryMessageHasRoute reads the source, because reflection cannot list the types of a package.
func TestEveryMessageHasRoute(t *testing.T) {
	sent := make(map[string]bool)
	var visit func(reflect.Type)
	visit = func(message reflect.Type) {
		if message.PkgPath() == reflect.TypeFor[wire.Request]().PkgPath() {
			sent[message.Name()] = true
		}
		for f := range message.Fields() {
			if inner := structIn(f.Type); inner != nil && f.IsExported() {
				visit(inner)
			}
		}
	}
	for _, r := range routes {
		visit(reflect.TypeOf(r.smallest()).Elem())
	}
	declared := structsWithExportedFields(t)
	for _, name := range declared {
		if !sent[name] {
			t.Errorf("no route sends wire.%s: add one to routes for each protocol that has it", name)
		}
	}
	for name := range sent {
		if !slices.Contains(declared, name) {
			t.Errorf("wire.%s was not found in the source, or has no exported field for the tests to set", name)
		}
	}
}

// structsWithExportedFields returns the exported ones of package wire. Those without such fields are buffers and the like.
func structsWithExportedFields(t *testing.T) (names []string) {
	files, _ := filepath.Glob("*.go")
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.FileExports(file)
		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.TypeSpec); ok && spec.Name.IsExported() {
				if s, ok := spec.Type.(*ast.StructType); ok && s.Fields.NumFields() > 0 {
					names = append(names, spec.Name.Name)
				}
			}
		}
	}
	return names
}
