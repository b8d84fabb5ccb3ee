package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/baseline"          //nolint:depguard // shares its file with mpregtest.CheckContract
	"github.com/mpreg/mpreg/internal/registry/contract" //nolint:depguard // shares its rules with Def.Check
)

type checkCommand struct {
	target
	File string `arg:"" placeholder:"FILE" help:"Saved description of the functions, or - for standard input (with --save, standard output)."`
	Save bool   `help:"Write the description of the cluster's functions to FILE instead of checking it."`

	Binary bool `help:"Allow changes to protobuf messages that break only JSON and CBOR, because all callers use the binary codec."`
}

// Help shows an example.
func (*checkCommand) Help() string {
	return `Every node that provides a saved function must still accept its arguments and return its results, and every saved set of locs (labels) must still have a provider. Additions pass. No function of the application runs.

The exit status is 1 for a breaking change, 2 for an invalid file, and 3 if a node cannot be checked. FILE may also hold the output of mpreg describe -o json.

  mpreg check --save functions.json
  mpreg check functions.json --context staging`
}

// Run saves or checks the description.
func (c *checkCommand) Run(ctx context.Context, std stdio) error {
	if c.Save {
		return c.save(ctx, std)
	}
	data, err := readInput(ctx, c.File, std.in)
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("reading the description: %w", context.Cause(ctx))
	case err != nil:
		return usageError{fmt.Errorf("reading the description: %w", err)}
	}
	saved, err := baseline.Parse(ctx, data)
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("reading the description: %w", context.Cause(ctx))
	case err != nil:
		return usageError{fmt.Errorf("%s: %w; create the file with mpreg check --save", c.File, err)}
	}
	if c.Binary {
		saved.UseBinary()
	}
	reports, unchecked, err := c.describe(ctx, func(name string) bool { return saved.Functions[name] != nil })
	if err != nil {
		return err
	}
	breaking, err := saved.Compare(ctx, reports)
	if err != nil {
		return err
	}
	summary := fmt.Sprintf("no breaking changes in %s on %s", screen.Counted(len(saved.Functions), "function"), screen.Counted(len(reports), "node"))
	if err := c.write(std.out, breaking, unchecked, summary); err != nil {
		return err
	}
	if len(breaking) > 0 {
		return fmt.Errorf("found %s", screen.Counted(len(breaking), "breaking change"))
	}
	if len(unchecked) > 0 {
		return errUnwell
	}
	return nil
}

// save writes the description. It leaves the file alone unless every node has responded.
func (c *checkCommand) save(ctx context.Context, std stdio) error {
	reports, unchecked, err := c.describe(ctx, func(string) bool { return true })
	switch {
	case err != nil:
		return err
	case len(unchecked) > 0:
		for _, p := range unchecked {
			c.warn(std.err, "nothing saved: "+screen.Printable(p.String()))
		}
		return errUnwell
	case len(reports) == 0:
		return errors.New("nothing saved: no functions are registered")
	}
	data, err := baseline.Format(ctx, reports)
	if err != nil {
		return err
	}
	if c.File == "-" {
		_, err = std.out.Write(data)
		return err
	}
	if err := os.WriteFile(c.File, data, 0o666); err != nil { //nolint:gosec // not a secret; the umask applies
		return usageError{err}
	}
	return nil
}

// describe asks the nodes for the wanted functions, and lists the nodes that could not be asked.
func (c *checkCommand) describe(ctx context.Context, wanted func(name string) bool) ([]contract.Report, []baseline.Problem, error) {
	client, err := c.client(mpreg.Timeout(c.limit()), mpreg.OnNode("")) // --node selects a member below
	if err != nil {
		return nil, nil, err
	}
	defer client.Close()
	var members []contract.Member
	if err := c.patiently(ctx, client, func(ctx context.Context) (err error) {
		members, err = mpreg.Call[[]contract.Member](ctx, client, "mpreg.peers")
		return err
	}); err != nil {
		return nil, nil, c.failed(err, false)
	}
	members = slices.DeleteFunc(members, func(m contract.Member) bool { return c.Node != "" && m.ID != c.Node && m.Name != c.Node })
	if len(members) == 0 {
		return nil, nil, usageError{fmt.Errorf("--node: the cluster has no node %q", c.Node)}
	}
	for _, name := range builtins {
		if !c.Save && wanted(name) {
			contract.AddBuiltin(members, name)
		}
	}
	ask := client.With(mpreg.Header(contract.SharedHeader, contract.SharedValue), mpreg.Header(contract.ErrorsHeader, contract.SharedValue))
	reports := contract.Describe(ctx, members,
		func(_ *contract.Member, r contract.Registration) bool { return wanted(r.Name) },
		func(ctx context.Context, id, name string) ([]contract.Description, error) {
			return mpreg.Call[[]contract.Description](ctx, ask.With(mpreg.OnNode(id)), "mpreg.describe", name)
		})
	return reports, uncheckedNodes(members, reports), ctx.Err()
}

// uncheckedNodes lists the nodes that did not respond. That includes a dead node unless it has been
// restarted: it may only be cut off from this part of the cluster, and its functions are unknown.
func uncheckedNodes(members []contract.Member, reports []contract.Report) []baseline.Problem {
	var list []baseline.Problem
	for _, r := range reports {
		if r.Err != nil {
			list = append(list, baseline.Problem{Nodes: []string{r.Name}, Message: "cannot be checked: " + withoutPrefix(r.Err.Error())})
		}
	}
	for _, m := range members {
		restarted := func(other contract.Member) bool { return other.Name == m.Name && other.Running() }
		if m.State == "dead" && !slices.ContainsFunc(members, restarted) {
			list = append(list, baseline.Problem{Nodes: []string{m.Name}, Message: "cannot be checked: it is unreachable and has been declared dead"})
		}
	}
	return list
}

// write prints the problems, or summary if there are none.
func (c *checkCommand) write(w io.Writer, breaking, unchecked []baseline.Problem, summary string) error {
	if c.Output == "json" {
		return screen.Encoder(screen.Escaping(w)).Encode(map[string]any{
			"ok":        len(breaking)+len(unchecked) == 0,
			"breaking":  append([]baseline.Problem{}, breaking...),
			"unchecked": append([]baseline.Problem{}, unchecked...),
		})
	}
	var text bytes.Buffer
	for _, p := range slices.Concat(breaking, unchecked) {
		fmt.Fprintln(&text, screen.Printable(p.String()))
	}
	if text.Len() == 0 {
		fmt.Fprintln(&text, summary)
	}
	_, err := w.Write(text.Bytes())
	return err
}
