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
	"github.com/mpreg/mpreg/cmd/mpreg/internal/schema"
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
	values := make(map[contract.Type][]schema.Field)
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
		text.Write(fieldLines([]schema.Field{
			{Name: "locs", Kind: strings.Join(o.Locs, ",")},
			{Name: "nodes", Kind: strings.Join(o.nodes, ",")},
			{Name: "details", Kind: "not available"},
		}))
	}
	_, err := w.Write(text.Bytes())
	return err
}

// undescribed returns the offers of the described function that list lacks, because their
// nodes did not respond.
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
func (d *description) write(w *bytes.Buffer, nodes string, values []schema.Field) {
	fmt.Fprintf(w, "%s%s\n", screen.Printable(d.Name), screen.Printable(d.Signature))
	for line := range strings.Lines(d.Doc) {
		fmt.Fprintln(w, strings.TrimRight("  "+screen.Printable(strings.TrimRight(line, "\r\n")), " "))
	}
	w.Write(fieldLines(append([]schema.Field{
		{Name: "locs", Kind: strings.Join(d.Locs, ",")},
		{Name: "nodes", Kind: nodes},
		{Name: "idempotent", Kind: map[bool]string{true: "yes", false: "no"}[d.Idempotent]},
		{Name: "sharded", Kind: map[bool]string{true: "yes"}[d.Sharded]},
	}, values...)))
}

// fieldLines returns an indented line for each field that has a kind.
func fieldLines(fields []schema.Field) []byte {
	var lines [][]string
	for _, f := range fields {
		if f.Kind == "" {
			continue
		}
		cells := []string{strings.Repeat("  ", 1+f.Depth) + screen.Printable(f.Name), screen.Printable(f.Kind)}
		if f.Description != "" {
			cells = append(cells, screen.Printable(f.Description))
		}
		lines = append(lines, cells)
	}
	return screen.Aligned(lines)
}

// values describes the arguments and the result.
func (d *description) values() []schema.Field {
	var list []schema.Field
	add := func(name, of string, s *schema.Schema, note string) {
		if d.Worker && s.Default != nil {
			note += ", default " + string(s.Default)
		}
		list = append(list, schema.Field{Name: name, Kind: of + s.String() + s.Rules() + note, Description: s.Description})
		list = append(list, s.Fields(1)...)
	}
	keywords := new(schema.Schema)
	if d.Worker && given(d.Keywords) {
		keywords = schema.Parse(d.Keywords)
	}
	for i, p := range d.Params {
		s := schema.Parse(p)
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
			s, note = schema.Parse(d.Keywords), ", or keyword arguments" // no keyword argument is required
		}
		add(name, "", s, note)
	}
	for _, name := range slices.Sorted(maps.Keys(keywords.Properties)) {
		add(name, "", cmp.Or(keywords.Properties[name], new(schema.Schema)), ", by keyword only")
	}
	if given(d.Result) {
		add("result", map[bool]string{true: "stream of "}[d.Stream], schema.Parse(d.Result), "")
	}
	return list
}

// given reports whether there is a schema: null says that there is no value.
func given(data json.RawMessage) bool { return len(data) > 0 && string(data) != "null" }
