package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/registry/contract" //nolint:depguard // tells which shards have the same type
)

type describeCommand struct {
	target
	Fun string `arg:"" help:"Function name."`
}

// description is an offer in an answer of mpreg.describe. See member for why it
// has its own type.
type description struct {
	offer
	Doc        string            `json:"doc"`
	Idempotent bool              `json:"idempotent"`
	Sharded    bool              `json:"sharded,omitempty"`
	Params     []json.RawMessage `json:"params"`
	Variadic   bool              `json:"variadic"`
	Keywords   json.RawMessage   `json:"keywords"`
	Result     json.RawMessage   `json:"result"`
	Stream     bool              `json:"stream"` // the function returns a stream of results
	Worker     bool              `json:"worker"` // its parameters have names, and Keywords repeats them
	Nodes      []string          `json:"nodes"`  // only if the providers of these locs disagree
}

// Help shows an example.
func (*describeCommand) Help() string {
	return `If providers disagree on the signature, or on the fields of a parameter, each version is shown with its nodes. With -o json, the output includes JSON Schemas for the parameters and the result.

  mpreg describe echo`
}

// Run prints a paragraph for each offer.
func (c *describeCommand) Run(ctx context.Context, std stdio) error {
	if err := checkName(c.Fun); err != nil {
		return err
	}
	err := c.show(ctx, std)
	failure, ok := errors.AsType[*callFailure](err)
	e, coded := errors.AsType[*mpreg.Error](err)
	if ok && coded && e.Code == mpreg.NotFound && e.Function == "mpreg.describe" {
		// mpreg.describe has run, but the user asked for a function that surely has not.
		missing := *e
		missing.Function, missing.Command, missing.Executed = c.Fun, "", mpreg.ExecutedNo
		failure.err = &missing
	}
	return err
}

func (c *describeCommand) show(ctx context.Context, std stdio) error {
	if c.Output == "json" {
		return c.showJSON(ctx, std.out, "mpreg.describe", c.Fun)
	}
	list, members, err := askWithPeers[[]description](ctx, &c.target, "mpreg.describe", c.Fun)
	if err != nil {
		return err
	}
	return writeDescriptions(std.out, list, offerings(members))
}

func writeDescriptions(w io.Writer, list []description, offered []offering) error {
	var text bytes.Buffer
	var cache contract.Cache
	values := make(map[contract.Type][]field)
	for i, d := range list {
		if i > 0 {
			fmt.Fprintln(&text)
		}
		t := cache.TypeOf(&contract.Description{
			Params: d.Params, Variadic: d.Variadic, Keywords: d.Keywords, Result: d.Result, Stream: d.Stream, Worker: d.Worker,
		})
		if values[t] == nil {
			values[t] = d.values()
		}
		d.write(&text, d.nodes(offered), values[t])
	}
	for _, o := range undescribed(list, offered) {
		fmt.Fprintf(&text, "\n%s%s\n", screen.Printable(o.Name), screen.Printable(o.Signature))
		text.Write(fieldLines([]field{
			{name: "locs", kind: strings.Join(o.Locs, ",")},
			{name: "nodes", kind: strings.Join(o.nodes, ",")},
			{name: "details", kind: "not available"},
		}))
	}
	_, err := w.Write(text.Bytes())
	return err
}

// undescribed returns the offers of the described function that list lacks: their
// nodes did not respond, or the answering node is older and reports only one signature.
func undescribed(list []description, offered []offering) (missing []offering) {
	described := make([]offer, len(list))
	for i := range list {
		described[i] = list[i].offer
	}
	slices.SortFunc(described, offer.compare)
	for _, o := range offered {
		if len(list) == 0 || o.Name != list[0].Name {
			continue
		}
		if _, found := slices.BinarySearchFunc(described, o.offer, offer.compare); !found {
			missing = append(missing, o)
		}
	}
	return missing
}

// nodes returns the nodes that have the offer, as far as the answering node
// knows. offered is sorted, as by [offerings].
func (d *description) nodes(offered []offering) string {
	if strings.HasPrefix(d.Name, "mpreg.") || slices.Contains(builtins, d.Name) {
		return "every node" // no node lists these functions
	}
	i, found := slices.BinarySearchFunc(offered, d.offer, offering.compare)
	switch {
	case !found:
		return ""
	case len(d.Nodes) > 0:
		return strings.Join(d.Nodes, ",") + " (other nodes have a different version)"
	}
	return strings.Join(offered[i].nodes, ",")
}

// write writes how the offer is called, its doc, and everything else that is
// known of it.
func (d *description) write(w *bytes.Buffer, nodes string, values []field) {
	fmt.Fprintf(w, "%s%s\n", screen.Printable(d.Name), screen.Printable(d.Signature))
	for line := range strings.Lines(d.Doc) {
		fmt.Fprintln(w, strings.TrimRight("  "+screen.Printable(strings.TrimRight(line, "\r\n")), " "))
	}
	w.Write(fieldLines(append([]field{
		{name: "locs", kind: strings.Join(d.Locs, ",")},
		{name: "nodes", kind: nodes},
		{name: "idempotent", kind: map[bool]string{true: "yes", false: "no"}[d.Idempotent]},
		{name: "sharded", kind: map[bool]string{true: "yes"}[d.Sharded]},
	}, values...)))
}

// fieldLines returns an indented line for each field that has a kind.
func fieldLines(fields []field) []byte {
	var lines [][]string
	for _, f := range fields {
		if f.kind == "" {
			continue
		}
		cells := []string{strings.Repeat("  ", 1+f.depth) + screen.Printable(f.name), screen.Printable(f.kind)}
		if f.description != "" {
			cells = append(cells, screen.Printable(f.description))
		}
		lines = append(lines, cells)
	}
	return screen.Aligned(lines)
}

// values describes the arguments and the result.
func (d *description) values() []field {
	var list []field
	add := func(name, of string, s *schema, note string) {
		if d.Worker && s.Default != nil {
			note += ", default " + string(s.Default)
		}
		list = append(list, field{0, name, of + s.String() + s.rules() + note, s.Description})
		list = append(list, s.fields(1)...)
	}
	keywords := new(schema)
	if d.Worker && given(d.Keywords) {
		keywords = parseSchema(d.Keywords)
	}
	for i, p := range d.Params {
		s := parseSchema(p)
		name := "args[" + strconv.Itoa(i) + "]"
		if s.Title != "" && (d.Worker || s.Keyword != nil) {
			name = s.Title
			delete(keywords.Properties, name)
		}
		last, note := i == len(d.Params)-1, ""
		switch {
		case last && d.Variadic:
			note = ", variadic"
		case last && given(d.Keywords) && !d.Worker:
			s, note = parseSchema(d.Keywords), ", or keyword arguments" // no keyword argument is required
		}
		add(name, "", s, note)
	}
	for _, name := range slices.Sorted(maps.Keys(keywords.Properties)) {
		add(name, "", cmp.Or(keywords.Properties[name], new(schema)), ", by keyword only")
	}
	if given(d.Result) {
		add("result", map[bool]string{true: "stream of "}[d.Stream], parseSchema(d.Result), "")
	}
	return list
}

// given reports whether there is a schema: null says that there is no value.
func given(data json.RawMessage) bool { return len(data) > 0 && string(data) != "null" }

// schema has those parts of a JSON Schema that mpreg.describe uses for the
// types of Go functions and workers.
type schema struct {
	Type        types              `json:"type"`
	Format      string             `json:"format"`
	Encoding    string             `json:"contentEncoding"`
	Description string             `json:"description"`
	Title       string             `json:"title"`
	Default     json.RawMessage    `json:"default"`
	Enum        []json.RawMessage  `json:"enum"`
	AnyOf       []*schema          `json:"anyOf"`
	Items       *schema            `json:"items"`
	Properties  map[string]*schema `json:"properties"`
	Additional  *schema            `json:"additionalProperties"`
	AllOf       []*schema          `json:"allOf"`
	Keyword     *bool              `json:"x-keyword"` // not nil if Title is the name of a Go parameter
	limits
}

// UnmarshalJSON also takes true and false, which are schemas too.
func (s *schema) UnmarshalJSON(data []byte) error {
	if text := string(data); text == "true" || text == "false" {
		return nil
	}
	type plain schema
	return json.Unmarshal(data, (*plain)(s))
}

// types are names of JSON types. JSON has them as one string or as a list.
type types []string

// UnmarshalJSON accepts both forms.
func (t *types) UnmarshalJSON(data []byte) error {
	var one string
	if err := json.Unmarshal(data, &one); err == nil {
		*t = types{one}
		return nil
	}
	return json.Unmarshal(data, (*[]string)(t))
}

// String names the type in a few words.
func (s *schema) String() string {
	var alternatives []string
	for _, value := range s.Enum {
		alternatives = append(alternatives, string(value))
	}
	for _, other := range s.AnyOf {
		if other = cmp.Or(other, new(schema)); slices.Equal(other.Type, types{"null"}) {
			alternatives = append(alternatives, "null")
		} else {
			alternatives = append(alternatives, other.String())
		}
	}
	if len(alternatives) > 0 && (s.Type == nil || s.AnyOf == nil) {
		return strings.Join(alternatives, " or ")
	}
	names := slices.DeleteFunc(slices.Clone(s.Type), func(name string) bool { return name == "null" })
	text := strings.Join(names, " or ")
	switch {
	case text == "":
		return "any"
	case text == "array" && s.Items != nil:
		text = "list of " + s.Items.String()
	case text == "object" && s.Properties == nil && s.Additional != nil && s.Additional.Type != nil:
		text = "map of " + s.Additional.String()
	case s.Format != "" || s.Encoding != "":
		text += " (" + s.Format + s.Encoding + ")"
	}
	if len(names) < len(s.Type) {
		if prefix, items, _ := strings.Cut(text, " of "); strings.HasSuffix(items, orNull) {
			text = prefix + " of (" + items + ")"
		}
		text += orNull
	}
	return text
}

const orNull = ", or null"

// field is a line that describes a value within another one.
type field struct {
	depth                   int
	name, kind, description string
}

// fields lists the members of an object, and below each its own members. If the
// object is in a list or a map, it lists those of the object.
func (s *schema) fields(depth int) []field {
	var list []field
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		p := s.Properties[name]
		if p == nil {
			p = new(schema)
		}
		list = append(list, field{depth, name, p.String() + p.rules(), p.Description})
		list = append(list, p.fields(depth+1)...)
	}
	for _, element := range append([]*schema{s.Items, s.Additional}, s.AnyOf...) {
		if element != nil {
			list = append(list, element.fields(depth)...)
		}
	}
	return list
}

// parseSchema reads a schema. A schema of an unknown form is shown as it is.
func parseSchema(data json.RawMessage) *schema {
	s := new(schema)
	if err := json.Unmarshal(data, s); err != nil {
		return &schema{Type: types{string(data)}}
	}
	return s
}
