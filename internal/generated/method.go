package generated

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// A Method describes a method of a generated interface. It is read-only.
type Method struct {
	Name string       // of its function
	Type reflect.Type // of its definition

	// Params and Results are the names of those other than the context and the error. Returned names the parts of the function's
	// result: the results or, if there are none, the parameters that the method may change.
	Params, Results, Returned []string

	// Form is exact. Hidden reports whether it has anything that the public JSON hides.
	Form   *Form
	Hidden bool

	// Changes reports whether changes to any argument return to the caller, and Changeable has the indexes of those.
	Changes    bool
	Changeable []int

	// RefusesOutdated reports whether callers of the previous release must be refused; see outdated.go.
	RefusesOutdated bool

	// Stale is the error of calls and registrations if the types have changed in a way that the generator must see.
	Stale error

	// Description is the wire.Command.Method of a call graph or a call by name.
	Description string

	ofClient string // that of a generated client, without its key
}

// Complete computes the rest of m from its name, type, names and Changes. form is that of its interface.
func (m *Method) Complete(form *Form) {
	types := slices.AppendSeq(slices.Collect(m.Type.Ins()), m.Type.Outs())
	hidden, err := form.inspect(types...)
	if m.Form, m.Hidden = form, hidden; !hidden { // a value that only stands for an argument must not reveal more than that could
		m.Form = NewForm(nil, form.accept)
	}
	if err != nil {
		m.MarkStale(err)
	}
	m.RefusesOutdated = m.Hidden || m.mayConfuseOutdated(types)
	m.Description, m.ofClient = m.describe(m.Returned), m.describe(m.Results)
}

// MarkStale sets [Method.Stale].
func (m *Method) MarkStale(cause error) { m.Stale = fmt.Errorf(`%w; run "go generate"`, cause) }

// demandsGenerated begins the description of a method that a function of another kind would run with a silent loss.
const demandsGenerated = "!"

// describe returns a wire.Command.Method without a key, such as "!from,to;total;".
func (m *Method) describe(results []string) (description string) {
	if m.Hidden || m.Changes {
		description = demandsGenerated
	}
	return description + strings.Join(m.Params, ",") + ";" + strings.Join(results, ",") + ";"
}

// OfClient returns the wire.Command.Method of a generated client, which has a key; see package exact.
func (m *Method) OfClient(key string) string { return m.ofClient + key }

// DemandsGenerated reports whether only a generated function may serve a caller with the description.
func DemandsGenerated(description string) bool {
	return strings.HasPrefix(description, demandsGenerated)
}

// KeyOf returns the key in a description. It is "" unless the caller is a generated client.
func KeyOf(description string) string { return description[strings.LastIndexByte(description, ';')+1:] }

// ConflictWith returns what a caller with the description would misunderstand, or "". A new name alone changes nothing.
func (m *Method) ConflictWith(description string) string {
	if description == "" || description == m.Description || strings.HasPrefix(description, m.ofClient) && description != m.ofClient {
		return ""
	}
	parts := strings.Split(strings.TrimPrefix(description, demandsGenerated), ";")
	if len(parts) < 3 {
		return "the caller describes it in an unknown way"
	}
	params := SplitNames(parts[0])
	for i, name := range params {
		if at := slices.Index(m.Params, name); at >= 0 && at != i {
			return "the parameter " + name + " has moved"
		}
	}
	wanted, own := SplitNames(parts[1]), m.Returned
	if KeyOf(description) != "" {
		own = m.Results
	}
	isLost := func(name string) bool { return !slices.Contains(own, name) }
	isShifted := len(own) != len(wanted) && slices.ContainsFunc(wanted, isUnnamed)
	// A single result may be renamed, but a returned argument must not stand for another, or for a result.
	isOther := len(wanted) == 1 && (len(own) != 1 || slices.Index(params, wanted[0]) != slices.Index(m.Params, own[0]))
	if isOther || len(wanted) > 1 && (isShifted || slices.ContainsFunc(wanted, isLost)) {
		return "the results are (" + strings.Join(own, ", ") + "), and not (" + strings.Join(wanted, ", ") + ")"
	}
	return ""
}

// ResultsForm names what [Method.ConflictWith] requires of several results, apart from their names.
func (m *Method) ResultsForm() string {
	if slices.ContainsFunc(m.Returned, isUnnamed) {
		return fmt.Sprint(len(m.Returned), " unnamed results")
	}
	return "several results"
}

// isUnnamed reports whether the generator has numbered a result, which is then known only by its place.
func isUnnamed(name string) bool { return strings.TrimRight(name, "0123456789") == "result" }

// SplitNames splits a list at its commas.
func SplitNames(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// A declaration completes its method when it is first used. That must wait until all packages are initialized, because an
// import decides how protobuf messages are sent.
type declaration struct {
	typ    reflect.Type
	method func() *Method
}

var (
	declarationsMu sync.Mutex
	declarations   sync.Map // the name of a function → []declaration, which is never modified
	hasAny         atomic.Bool
)

// Declare makes a method known to call graphs and to calls by name.
func Declare(name string, t reflect.Type, method func() *Method) {
	declarationsMu.Lock()
	defer declarationsMu.Unlock()
	declarations.Store(name, append([]declaration{{t, method}}, declared(name)...))
	hasAny.Store(true)
}

func declared(name string) []declaration {
	stored, _ := declarations.Load(name)
	list, _ := stored.([]declaration)
	return list
}

// Lookup returns the method of a function, or nil if the program has no generated code for it. A program may have several
// versions of a method, so t, unless it is nil, must be the type of its definition.
func Lookup(name string, t reflect.Type) *Method {
	if !hasAny.Load() {
		return nil
	}
	for _, d := range declared(name) {
		if t == nil || t == d.typ {
			return d.method()
		}
	}
	return nil
}

// Literal returns what to encode in f for x, which a call by name or a graph passes as argument i of m. Any other place has a
// negative i. m and f may be nil.
func (m *Method) Literal(f *Form, i int, x any) any {
	if f == nil {
		return x
	}
	t := reflect.TypeOf(x)
	hasOwnType := 0 <= i && i+1 < m.Type.NumIn() && t == m.Type.In(i+1)
	return (&In{Loose: !hasOwnType || !f.Exact}).Of(f, reflect.ValueOf(x))
}
