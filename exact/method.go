package exact

import (
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/changes"
	"github.com/mpreg/mpreg/internal/generated"
)

// A Form lists what an interface sends although JSON hides it, and what it may lose.
type Form struct{ form *generated.Form }

// NewForm takes the subjects of the directives "send" and "accept".
func NewForm(send, accept []string) Form { return Form{generated.NewForm(send, accept)} }

// A Method is a method of a generated interface. Only generated code should use it.
type Method struct{ get func() *method }

type method struct {
	generated.Method

	description string // that of its client
	changeable  []param
	streams     bool

	// output is a struct of the results, the changeable parameters and the paths of their changes.
	output reflect.Type
}

// A param is a parameter whose changes return to the caller.
type param struct {
	index, field int    // without the context, and in the output
	number       string // the first step of its paths
	plan         *changes.Plan
}

var (
	errorType  = reflect.TypeFor[error]()
	readerType = reflect.TypeFor[io.Reader]()
)

// The name of a parameter ends in a mark, unless the generator has found nothing in it that a method could change.
const (
	markChanges  = '*' // a directive asks for its changes
	markImplied  = '+' // -exact does, which it does not for a map or an any
	markReadOnly = '-'
)

// NewMethod describes a method, given as an expression such as Orders.Place. names lists its parameters and then its results, as
// in "from*,to*,notes-;total".
func NewMethod[F any](def mpreg.Def[F], expression any, form Form, names string) Method {
	return declare(string(def), reflect.TypeFor[F](), reflect.TypeOf(expression), form.form, names)
}

func declare(name string, function, expression reflect.Type, form *generated.Form, names string) Method {
	get := sync.OnceValue(func() *method { return newMethod(name, function, expression, form, names) })
	generated.Declare(name, function, func() *generated.Method { return &get().Method })
	return Method{get}
}

func newMethod(name string, function, expression reflect.Type, form *generated.Form, names string) *method {
	params, results, _ := strings.Cut(names, ";")
	marked := generated.SplitNames(params)
	m := &method{streams: expression.Out(0).Kind() == reflect.Func}
	m.Name, m.Type, m.Results = name, function, generated.SplitNames(results)
	for i, name := range marked {
		m.Params = append(m.Params, strings.TrimRight(name, string([]byte{markChanges, markImplied, markReadOnly})))
		if mark := name[len(name)-1]; mark == markChanges || mark == markImplied {
			m.changeable = append(m.changeable, param{index: i, field: len(m.Results) + len(m.changeable), number: strconv.Itoa(i + 1)})
			m.Returned, m.Changeable = append(m.Returned, m.Params[i]), append(m.Changeable, i)
		}
	}
	if m.Changes = len(m.changeable) > 0; len(m.Results) > 0 {
		m.Returned = m.Results
	}
	m.Complete(form)
	for i, name := range marked {
		if err := checkMark(m.Form, function.In(i+1), name[len(name)-1]); err != nil {
			m.MarkStale(fmt.Errorf("the parameter %s now has %w", m.Params[i], err))
		}
	}
	for i := range m.changeable {
		m.changeable[i].plan = changes.PlanFor(function.In(m.changeable[i].index+1), m.Form)
	}
	m.description, m.output = m.OfClient(outputKey()), m.outputType(expression)
	return m
}

// checkMark returns an error if a parameter's type has gained something for which the generator would ask for a directive.
func checkMark(form *generated.Form, t reflect.Type, mark byte) error {
	if mark == markReadOnly || t == readerType {
		return nil
	}
	for _, part := range form.Types(t) {
		kind := part.Kind()
		mayBeMap := kind == reflect.Map || kind == reflect.Interface
		isReference := mayBeMap || kind == reflect.Pointer || kind == reflect.Slice
		switch isChangeable := mark == markChanges || mark == markImplied; {
		case isReference && !isChangeable, mayBeMap && mark == markImplied:
			return fmt.Errorf("a %s", part)
		case isChangeable && kind == reflect.Struct && !form.UsesMethods(part):
			if slices.ContainsFunc(slices.Collect(part.Fields()), func(f reflect.StructField) bool { return generated.IsMutex(f.Type) }) {
				return fmt.Errorf("a mutex in %s", part)
			}
		}
	}
	return nil
}

func (m *method) outputType(expression reflect.Type) reflect.Type {
	var fields []reflect.StructField
	add := func(key string, t reflect.Type) {
		tag := reflect.StructTag(`json:"` + key + `,omitzero"`)
		fields = append(fields, reflect.StructField{Name: "F" + strconv.Itoa(len(fields)), Type: t, Tag: tag})
	}
	for i, key := range m.Results {
		if len(m.Results) == 1 { // it may be renamed
			key = "result"
		}
		add(key, expression.Out(i))
	}
	for _, p := range m.changeable {
		add(p.number, m.Type.In(p.index+1))
	}
	add("0", reflect.TypeFor[[]changes.Path]())
	return reflect.StructOf(fields)
}
