// Package contract decides whether a registration satisfies what its callers rely on.
//
// A [Contract] comes from a Go function type ([FromType]) or from a saved description
// ([FromDescription]). [Contract.Compare] checks it against a provider's [Description]: the
// provider must accept every argument that callers may send, and callers must accept every result
// that it may return. [Describe] collects the descriptions from a cluster.
package contract

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Description holds the parts of a result of mpreg.describe that callers depend on.
type Description struct {
	Name      string            `json:"name"`
	Locs      []string          `json:"locs"`
	Signature string            `json:"signature"`
	Params    []json.RawMessage `json:"params"`
	Variadic  bool              `json:"variadic"`
	Keywords  json.RawMessage   `json:"keywords"`
	Result    json.RawMessage   `json:"result"`
	Stream    bool              `json:"stream,omitempty"`
	Worker    bool              `json:"worker,omitempty"`
	Extension
}

// An Extension is what mpreg.describe adds to the description that a registry gives.
type Extension struct {
	Detailed bool            `json:"detailed,omitempty"` // the schemas have the keywords of [details] wherever they apply
	Errors   json.RawMessage `json:"errors,omitempty"`   // a list of the provider's [Error]s; only with [ErrorsHeader]
}

// An Error is a registered error.
type Error struct {
	Code    int             `json:"code"`
	Package string          `json:"package"`
	Name    string          `json:"name"`
	Data    json.RawMessage `json:"data,omitempty"` // the schema of a type
}

// ErrorsOf returns the errors in the given values of [Extension.Errors], sorted and each once.
func ErrorsOf(lists []json.RawMessage) (all []Error) {
	var seen schemaSet
	for _, data := range lists {
		var list []Error
		if known := len(seen.byText); seen.id(data) == known && json.Unmarshal(data, &list) == nil {
			all = append(all, list...)
		}
	}
	compare := func(a, b Error) int {
		return cmp.Or(cmp.Compare(a.Code, b.Code), cmp.Compare(a.Package, b.Package), cmp.Compare(a.Name, b.Name), bytes.Compare(a.Data, b.Data))
	}
	slices.SortFunc(all, compare)
	return slices.CompactFunc(all, func(a, b Error) bool { return compare(a, b) == 0 })
}

// An Addition is a field that a provider has, and its callers lack.
type Addition struct {
	Struct, Key string
	Field       string // as in [Difference]
	InArgument  bool
}

// TakesReader reports whether parameter i is an io.Reader, or a worker's stream of bytes.
func (d *Description) TakesReader(i int) bool {
	if d.Worker && i < len(d.Params) {
		s, err := parseSchema(d.Params[i], nil)
		return err == nil && s.input == inputBytes
	}
	types := paramTypes(d.Signature)
	return !d.Worker && i < len(types) && types[i] == "io.Reader"
}

// A Difference is one way in which a provider breaks a contract.
type Difference struct {
	Field   string // such as args[0].items[].id or result; empty for the function as a whole
	Problem string
}

func (d Difference) String() string {
	if d.Field == "" {
		return d.Problem
	}
	return d.Field + ": " + d.Problem
}

// A Contract is what callers send to a function and expect from it.
type Contract struct {
	signature

	// saved is set if the callers are unknown. They may be written in any language, and rely on
	// everything that the description promised. Otherwise they use one Go type.
	saved bool

	codecs []bool // for each codec of the callers, whether it is the binary protobuf codec
}

// signature is a parsed Description.
type signature struct {
	params   []param
	minArgs  int // positional arguments that every call has
	variadic bool
	keywords bool    // the last parameter can be passed as keyword arguments
	result   *schema // nil if there is none
	stream   bool
	names    []string // of the parameters that take a keyword
	untyped  bool     // a worker's function, whose types are unknown
	worker   bool
	detailed bool
	goTypes  []string // of the parameters
	named    *schema  // of a worker's function: its keyword arguments, or nil

	// anyFloat is set if a plain number may be a float32, as in a stored baseline whose numbers have no formats.
	anyFloat bool
}

type param struct {
	*schema
	noStream bool // known not to be an input stream
}

// FromDescription returns the contract of all callers that conform to d, whose schemas may refer to defs.
func FromDescription(d *Description, defs Defs) (*Contract, error) {
	s, err := parseSignature(d, defs)
	return &Contract{signature: s, saved: true, codecs: []bool{false, true}}, err
}

func parseSignature(d *Description, defs Defs) (signature, error) {
	s := signature{variadic: d.Variadic, keywords: isSchema(d.Keywords), stream: d.Stream, minArgs: len(d.Params)}
	s.untyped = s.variadic && s.keywords && (!d.Worker || len(d.Params) == 1) // no Go function is both
	s.worker, s.detailed = d.Worker, d.Detailed && !d.Worker
	s.names = d.ParamKeywords()
	hasFormat := func(data json.RawMessage) bool { return bytes.Contains(data, []byte(`"`+formatFloat32+`"`)) }
	s.anyFloat = !s.detailed && defs == nil && strings.Contains(d.Signature, "float32") && !slices.ContainsFunc(d.Params, hasFormat) && !hasFormat(d.Result)
	s.goTypes = paramTypes(d.Signature)
	for i, data := range d.Params {
		parsed, err := parseSchema(data, defs)
		if err != nil {
			return s, fmt.Errorf("invalid schema for args[%d]: %w", i, err)
		}
		p := param{schema: parsed}
		if d.Worker {
			p = workerParam(parsed)
		} else if i < len(s.goTypes) {
			p.reader = d.TakesReader(i)
			p.stream = p.reader || strings.HasPrefix(s.goTypes[i], "iter.Seq2[")
			p.noStream = !p.stream
		}
		s.params = append(s.params, p)
	}
	switch n := len(s.params); {
	case n == 0 && s.variadic:
		return s, errors.New("a variadic function must have a parameter")
	case n > 0 && (s.variadic || s.params[n-1].Default != nil):
		s.minArgs--
	}
	if d.Worker {
		if err := s.parseWorker(d, defs); err != nil {
			return s, err
		}
	}
	if isSchema(d.Result) {
		var err error
		if s.result, err = parseSchema(d.Result, defs); err != nil {
			return s, fmt.Errorf("invalid schema for the result: %w", err)
		}
	}
	return s, nil
}

// isSchema reports whether data is a schema. Descriptions use null for an absent value.
func isSchema(data json.RawMessage) bool { return len(data) > 0 && string(data) != "null" }

// paramTypes returns the Go types of the parameters in a signature such as "(int, []string) bool".
func paramTypes(signature string) []string {
	var list []string
	depth, start := 0, 1
	for i, r := range signature {
		switch r {
		case '(', '[', '{':
			depth++
		case ')', ']', '}':
			depth--
		}
		if i >= start && (depth == 0 || depth == 1 && r == ',') {
			list, start = append(list, strings.TrimSpace(signature[start:i])), i+1
		}
		if depth == 0 {
			break
		}
	}
	return list
}

// A Comparison is the outcome of [Contract.Compare].
type Comparison struct {
	Differences []Difference
	Additions   []Addition
}

// Compare returns the ways in which provider breaks c. A worker may accept more than it declares,
// so it can only break a contract that was saved from a worker's declaration.
func (c *Contract) Compare(provider *Description) (out Comparison) {
	p, err := parseSignature(provider, nil)
	switch {
	case err != nil:
		return Comparison{Differences: []Difference{{Problem: err.Error()}}}
	case p.untyped || c.untyped || p.worker && !c.worker:
		return out
	}
	for _, binary := range c.codecs {
		args := comparison{saved: c.saved, binary: binary, detailed: c.detailed && p.detailed, anyFloat: c.anyFloat, argument: true}
		result := comparison{saved: c.saved, binary: binary, detailed: args.detailed, anyFloat: p.anyFloat}
		c.compareParams(&args, &p)
		c.compareResult(&result, &p)
		known := out.Differences
		for _, d := range slices.Concat(args.differences, c.compareNamed(&p), c.compareNames(&p), result.differences) {
			if !slices.ContainsFunc(known, func(other Difference) bool { return other.Field == d.Field }) {
				out.Differences = append(out.Differences, d)
			}
		}
		out.Additions = slices.Concat(out.Additions, args.additions, result.additions)
	}
	return out
}

func (c *Contract) compareParams(check *comparison, p *signature) {
	// If only the last parameter has stopped being optional, its own differences tell why.
	lastRequired := c.minArgs < p.minArgs && len(c.params) == len(p.params) && !c.variadic && p.minArgs == len(p.params) && c.minArgs == p.minArgs-1
	if c.minArgs < p.minArgs && !lastRequired || !p.variadic && (c.variadic || len(c.params) > len(p.params)) {
		check.reportf("", "callers send %s, but the function takes %s", c.arity(), p.arity())
		return
	}
	if c.keywords && (!p.keywords || len(c.params) != len(p.params)) {
		check.reportf(argPath(len(c.params)-1), "callers may send keyword arguments, but the function does not take them here")
	}
	n := len(c.params)
	if c.variadic {
		n = max(n, len(p.params))
	}
	for i := range n {
		at := min(i, len(p.params)-1)
		sent, taken := c.params[min(i, len(c.params)-1)], p.params[at]
		// The parameter that receives the keywords also accepts null, though not from a generated client.
		check.compareParam(argPath(i), sent, taken, p.keywords && at == len(p.params)-1 && !check.detailed)
	}
	last := argPath(n - 1)
	if lastRequired && !slices.ContainsFunc(check.differences, func(d Difference) bool { return strings.HasPrefix(d.Field, last) }) {
		check.reportf(last, "callers may omit this argument, but the function requires it")
	}
}

// compareParam is compare for a whole argument, which may be an input stream.
func (c *comparison) compareParam(path string, sent, taken param, nullOK bool) {
	switch {
	case sent.stream && taken.noStream:
		c.reportf(path, "callers may send %s, but the function takes %s, not a stream", sent, taken)
	case taken.reader && sent.isBytes():
	case sent.reader && c.saved && taken.stream && !taken.reader && taken.Items != nil && taken.Items.isBytes():
		c.reportf(path, "callers may send bytes as one value, but the function takes only a stream or a list of them")
	default:
		c.compare(path, sent.schema, taken.schema, nullOK)
	}
}

func argPath(i int) string { return fmt.Sprintf("args[%d]", i) }

// arity describes the number of positional arguments.
func (s *signature) arity() string {
	switch {
	case s.variadic:
		return fmt.Sprintf("%d or more arguments", s.minArgs)
	case s.minArgs < len(s.params)-1:
		return fmt.Sprintf("%d to %d arguments", s.minArgs, len(s.params))
	case s.minArgs < len(s.params):
		return fmt.Sprintf("%d or %d arguments", s.minArgs, len(s.params))
	case s.minArgs == 1:
		return "1 argument"
	}
	return fmt.Sprintf("%d arguments", s.minArgs)
}

func (c *Contract) compareResult(check *comparison, p *signature) {
	const path = "result"
	switch {
	case c.stream && !p.stream:
		check.reportf(path, "callers expect a stream, but the function does not return one")
	case !c.stream && p.stream:
		check.reportf(path, "the function returns a stream, but callers do not expect one")
	case c.result == nil:
	case p.result == nil:
		check.reportf(path, "callers expect %s, but the function returns nothing", c.result)
	default:
		check.compare(path, p.result, c.result, !c.saved) // in Go, null leaves the zero value
	}
}

// compareNames reports the parameters of a Go function that callers can no longer pass by the same keyword, or in
// the same place.
func (c *Contract) compareNames(p *signature) (list []Difference) {
	for i, name := range c.names {
		if name != "" && !p.worker && (i >= len(p.names) || p.names[i] != name) {
			list = append(list, Difference{argPath(i), fmt.Sprintf("callers may pass this argument as the keyword %q, but the function does not take it so", name)})
		}
	}
	for i, t := range c.goTypes {
		// The schemas of two kinds of ID are equal, so only the names of their types show that they have changed places.
		if at := slices.Index(p.goTypes, t); len(list) == 0 && !c.worker && strings.Contains(t, ".") && at >= 0 && i < len(p.goTypes) &&
			p.goTypes[i] != t && at < len(c.goTypes) && c.goTypes[at] != t {
			list = append(list, Difference{argPath(i), fmt.Sprintf("callers send a %s here, but the function takes it as %s", t, argPath(at))})
		}
	}
	return list
}
