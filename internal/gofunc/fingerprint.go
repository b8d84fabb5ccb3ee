package gofunc

import (
	"fmt"
	"hash/fnv"
	"io"
	"reflect"

	"github.com/mpreg/mpreg/internal/generated"
	"github.com/mpreg/mpreg/internal/traits"
)

// Fingerprint returns a hash of the structure of the function's parameters, which is never 0.
// Unlike [Func.String], it changes when a field of a named type does, at any depth. It cannot see
// changes in code, such as a Validate method.
func (f *Func) Fingerprint() uint32 { return f.shared.fingerprint() }

func (f *Func) hashParams() uint32 {
	h := fnv.New32a()
	w := typeWriter{out: h, form: f.form, seen: make(map[reflect.Type]int)}
	for i, p := range f.params {
		if f.takesInputAt(i) {
			w.printf("%s of ", f.input.typ.Kind())
		}
		w.write(p)
	}
	return max(h.Sum32(), 1)
}

// typeWriter describes types by what determines the values that they accept.
type typeWriter struct {
	out  io.Writer
	form *generated.Form
	seen map[reflect.Type]int // in order of appearance; ends recursion and keeps the output linear
}

func (w *typeWriter) write(t reflect.Type) {
	if n, ok := w.seen[t]; ok {
		w.printf("#%d;", n)
		return
	}
	w.seen[t] = len(w.seen)
	name := t.Name()
	if t == rawMessageType {
		name = "RawMessage"
	}
	w.printf("%s %s %t(", t.Kind(), name, traits.DecodesItself(t))
	if s := messageSchema(t, toDecode); s != nil { // a message may hide its fields
		w.printf("%s);", encodeSchema(withoutWireKeywords(s)))
		return
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		w.write(t.Elem())
	case reflect.Array:
		w.printf("%d ", t.Len())
		w.write(t.Elem())
	case reflect.Map:
		w.write(t.Key())
		w.write(t.Elem())
	case reflect.Struct:
		for _, field := range w.form.Fields(t) {
			w.printf("%q %q ", field.Key, field.Tag) // tags hold validation rules
			w.write(field.Type)
		}
	}
	w.printf(");")
}

func (w *typeWriter) printf(format string, args ...any) {
	_, _ = fmt.Fprintf(w.out, format, args...) // a hash never fails
}
