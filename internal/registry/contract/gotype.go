package contract

import (
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"slices"

	"github.com/mpreg/mpreg/internal/generated"
	"github.com/mpreg/mpreg/internal/marshaler"
)

// FromType returns the contract of callers that use a stub of type t, a func(context.Context, A...)
// that returns ([R,] error) or an iter.Seq2[R, error]. A last parameter of type kwargs is sent as
// keyword arguments.
//
// encoded returns the schema of a type's encoded values. That form applies to parameters too,
// because it says what the stub sends, where a provider's schema says what it accepts.
func FromType(t, kwargs reflect.Type, form *generated.Form, encoded func(reflect.Type) (json.RawMessage, error)) (*Contract, error) {
	schemaOf := func(t reflect.Type, received bool) (*schema, error) {
		data, err := encoded(t)
		if err != nil {
			return nil, err
		}
		s, err := parseSchema(data, nil)
		(&annotator{received, form, make(map[*schema]bool)}).annotate(s, t)
		return s, err
	}
	values := valuesOf(t)
	c := &Contract{signature: signature{variadic: t.IsVariadic(), minArgs: len(values.params)}, codecs: []bool{false}}
	for i, v := range values.params {
		s, err := schemaOf(v.typ, false)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", argPath(i), err)
		}
		if v.stream {
			s = &schema{Type: typeNames{"array"}, Items: s, stream: true, reader: t.In(i+1) == readerType}
		}
		c.params = append(c.params, param{schema: s})
	}
	if c.variadic {
		c.minArgs--
	}
	c.keywords = t.In(t.NumIn()-1) == kwargs
	if r := values.result; r != nil {
		s, err := schemaOf(r.typ, true)
		if err != nil {
			return nil, fmt.Errorf("result: %w", err)
		}
		c.result, c.stream = s, r.stream
	}
	return c, nil
}

// value is an argument or a result. For a stream, typ is the type of its items.
type value struct {
	typ    reflect.Type
	stream bool
}

// values is what a stub sends and receives.
type values struct {
	params []value // for a variadic parameter, one element
	result *value  // nil if there is none
}

var (
	errorType  = reflect.TypeFor[error]()
	readerType = reflect.TypeFor[io.Reader]()
)

func valuesOf(stub reflect.Type) values {
	var v values
	for i := 1; i < stub.NumIn(); i++ {
		t := stub.In(i)
		if stub.IsVariadic() && i == stub.NumIn()-1 {
			t = t.Elem()
		}
		v.params = append(v.params, valueOf(t))
	}
	if t := stub.Out(0); t != errorType {
		v.result = new(valueOf(t))
	}
	return v
}

func valueOf(t reflect.Type) value {
	switch {
	case t == readerType:
		return value{reflect.TypeFor[[]byte](), true}
	case t.Kind() == reflect.Func && t.CanSeq2() && t.In(0).In(1) == errorType:
		return value{t.In(0).In(0), true}
	}
	return value{t, false}
}

// An annotator adds to a schema what only its Go type can tell: which opaque parts are interfaces, and which fields are
// pointers, and so optional.
type annotator struct {
	received bool             // the stub decodes the value
	form     *generated.Form  // may be nil
	done     map[*schema]bool // the descriptions of structs
}

func (a *annotator) annotate(s *schema, t reflect.Type) {
	if s == nil {
		return
	}
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch own := a.form.Methods(t); {
	case s.opaque():
		s.isInterface = t.Kind() == reflect.Interface
	case a.received && own.Decode.IsJSON() && !own.Encode.IsJSON():
		*s = schema{wire: s.wire}
	case a.received && own.Decode == marshaler.Text && own.Encode != marshaler.Text:
		*s = schema{Type: typeNames{"null", "string"}, wire: s.wire}
	default:
		a.annotateParts(s, t)
	}
}

func (a *annotator) annotateParts(s *schema, t reflect.Type) {
	switch t.Kind() {
	case reflect.Slice, reflect.Array:
		a.annotate(s.Items, t.Elem())
	case reflect.Map:
		a.annotate(s.Additional, t.Elem())
	case reflect.Struct:
		if s = s.described(); a.done[s] {
			return
		}
		a.done[s] = true
		for _, f := range a.form.Fields(t) {
			if i := slices.Index(s.Required, f.Key); i >= 0 && f.Type.Kind() == reflect.Pointer {
				s.Required = slices.Delete(s.Required, i, i+1)
				s.pointerFields = append(s.pointerFields, f.Key)
			}
			a.annotate(s.Properties[f.Key], f.Type)
		}
	}
}
