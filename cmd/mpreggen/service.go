package main

import (
	"bytes"
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"go/format"
	"go/types"
	"slices"
	"strconv"
	"strings"
	"text/template"
	"unicode"
	"unicode/utf8"
)

//go:embed service.tmpl
var serviceTemplate string

// A service is what the template needs to know about an interface.
type service struct {
	Package    string
	Constraint string // the go:build line of the interface's file, if any
	Imports    *imports
	Interface  string // as the generated file spells it
	Prefix     string // of the functions' names
	Methods    []*method

	Register, Registrar, Client string // the generated declarations
	Mpreg, Errors, Slices       string // the packages that the template uses
}

// A method is what the template needs to know about one method.
type method struct {
	Name      string
	Def       string   // the name of its mpreg.Def
	Doc       string   // its comment
	Keywords  []string // the names for mpreg.Params; nil if no parameter has one
	Receiver  string   // the name of the client's receiver
	Context   string   // the name of the first parameter
	Signature string   // its parameters and results
	Arguments string   // passes the parameters on
}

// newService describes the named interface of src. An empty prefix selects the default.
func newService(src source, dst *destination, name, prefix string) (*service, error) {
	declared := src.Types.Scope().Lookup(name)
	if declared == nil {
		return nil, fmt.Errorf("mpreggen: package %s declares no %s; for an interface of another package, "+
			"declare an alias here, as in: type Billing = domain.Billing", src.Name, name)
	}
	s := &service{Package: dst.name, Constraint: src.buildConstraint(declared.Pos()), Prefix: cmp.Or(prefix, defaultPrefix(declared))}
	if strings.HasPrefix(s.Prefix+".", "mpreg.") {
		return nil, src.errorAt(declared, "the prefix %q is reserved for built-in functions; choose another with -prefix", s.Prefix)
	}
	methods, err := methodsOf(declared)
	if err == nil {
		err = s.declare(dst, declared)
	}
	if err != nil {
		return nil, src.errorAt(declared, "%s: %w", name, err)
	}
	var problems []error
	for _, fn := range methods {
		m, err := s.newMethod(dst, name, fn)
		if err != nil {
			problems = append(problems, src.errorAt(fn, "%s.%s: %w", name, fn.Name(), err))
			continue
		}
		m.Doc = src.comment(fn.Pos())
		s.Methods = append(s.Methods, m)
	}
	return s, errors.Join(problems...)
}

// defaultPrefix includes the package, because many programs call all their interfaces Service. A call of
// users.Service.Get must not reach orders.Service.Get.
func defaultPrefix(declared types.Object) string {
	if declared.Pkg().Name() == "main" {
		return declared.Name()
	}
	return declared.Pkg().Name() + "." + declared.Name()
}

// declare chooses the names that do not belong to a method. They are exported if the interface is.
func (s *service) declare(dst *destination, declared types.Object) error {
	name := declared.Name()
	s.Client = name + "Client"
	s.Registrar = name + "Registrar"
	s.Register = "Register" + name
	if !declared.Exported() {
		first, size := utf8.DecodeRuneInString(name)
		s.Register = "register" + string(unicode.ToUpper(first)) + name[size:]
	}
	for _, generated := range []string{s.Client, s.Registrar, s.Register} {
		if _, err := dst.declare(name, generated); err != nil {
			return err
		}
	}
	s.Imports = &imports{dst: dst, names: make(map[string]string)}
	s.Mpreg = s.Imports.add("github.com/mpreg/mpreg", "mpreg")
	s.Errors = s.Imports.add("errors", "errors")
	s.Slices = s.Imports.add("slices", "slices")
	s.Interface = s.Imports.spell(declared.Type())
	return dst.checkVisible(declared.Type())
}

// newMethod describes a method of the interface named owner, or explains why it cannot be remote.
func (s *service) newMethod(dst *destination, owner string, fn *types.Func) (*method, error) {
	signature := fn.Signature()
	if err := cmp.Or(checkMethod(fn), dst.checkVisible(signature)); err != nil {
		return nil, err
	}
	def, err := dst.declare(owner, owner+fn.Name(), owner+fn.Name()+"Def")
	if err != nil {
		return nil, err
	}
	names := parameterNames(signature, s.Mpreg, def) // which the method's body uses
	m := &method{
		Name:      fn.Name(),
		Def:       def,
		Keywords:  keywords(signature),
		Receiver:  distinct("c", names...),
		Context:   names[0],
		Signature: strings.TrimPrefix(s.Imports.spell(withNames(signature, names)), "func"),
		Arguments: strings.Join(names, ", "),
	}
	if signature.Variadic() {
		m.Arguments += "..."
	}
	return m, nil
}

// parameterNames returns a distinct name for each parameter. It is the declared one, unless that is missing or reserved.
func parameterNames(signature *types.Signature, reserved ...string) []string {
	var names []string
	for param := range signature.Params().Variables() {
		names = append(names, param.Name())
	}
	for i, name := range names {
		switch {
		case isBlank(name) && i == 0:
			name = "ctx"
		case isBlank(name):
			name = "arg" + strconv.Itoa(i)
		}
		names[i] = distinct(name, slices.Concat(reserved, names[:i], names[i+1:])...)
	}
	return names
}

func isBlank(name string) bool { return name == "" || name == "_" }

// keywords returns the names by which callers can pass the parameters after the context, or nil if none has a name.
// The fields of a final struct are keywords too, so an earlier parameter with the name of one gets an underscore.
func keywords(signature *types.Signature) []string {
	params := slices.Collect(signature.Params().Variables())[1:]
	if !slices.ContainsFunc(params, func(p *types.Var) bool { return !isBlank(p.Name()) }) {
		return nil
	}
	names := parameterNames(signature)[1:]
	last := len(params) - 1
	fields := fieldKeys(params[last].Type())
	for i, name := range names[:last] {
		names[i] = distinct(name, slices.Concat(fields, names[:i], names[i+1:])...)
	}
	return names
}

// withNames returns signature with the given names for its parameters, and none for its results.
func withNames(signature *types.Signature, names []string) *types.Signature {
	var params, results []*types.Var
	for i, name := range names {
		params = append(params, types.NewParam(0, nil, name, signature.Params().At(i).Type()))
	}
	for result := range signature.Results().Variables() {
		results = append(results, types.NewParam(0, nil, "", result.Type()))
	}
	return types.NewSignatureType(nil, nil, nil, types.NewTuple(params...), types.NewTuple(results...), signature.Variadic())
}

// render returns the generated file.
func (s *service) render(header string) ([]byte, error) {
	var text bytes.Buffer
	text.WriteString(header + "\n\n")
	if err := template.Must(template.New("service").Parse(serviceTemplate)).Execute(&text, s); err != nil {
		return nil, err
	}
	return format.Source(text.Bytes())
}
