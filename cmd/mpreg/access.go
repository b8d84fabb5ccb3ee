package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/config/tlsfile" //nolint:depguard // reads a certificate as a node does
	"github.com/mpreg/mpreg/internal/textfile"       //nolint:depguard // reads files as a node does
)

type accessCommand struct {
	Check accessCheck `cmd:"" help:"Report whether a caller may call a function, and why."`
}

type accessCheck struct {
	File        string   `arg:"" help:"Access file."`
	Fun         string   `arg:"" optional:"" help:"Function name. Optional with --certificate."`
	As          string   `placeholder:"NAME" help:"Name of the client or worker, as listed in the access file."`
	Via         []string `sep:"none" placeholder:"NAME" help:"Name of a node that makes or passes on the call, as listed in the access file. Repeatable."`
	Certificate string   `placeholder:"FILE" help:"PEM certificate of a client or node. Shows which entry it gets, and checks the call under that entry. Its issuer, expiry and usage are not checked."`
	Loc         []string `aliases:"at" sep:"none" placeholder:"L" help:"Loc (label) of the registration or its node. Repeatable. Alias: --at."`
	format
}

// Help shows an example.
func (*accessCheck) Help() string {
	return `The exit status is 1 if the call is denied, and 2 if the file is invalid or has a mistake, such as a key that an entry repeats or a node_call that can never apply. A node checks every loc of the registration that would run the call, including the node's resources, so pass them all with --loc.

  mpreg access check access.toml --as billing --loc eu invoice.pay

To check the call of a service against node_call, name its node with --via, and then any relays. With --as too, the call must pass both checks.

  mpreg access check access.toml --via reports invoice.pay

To see which entry a service really gets, pass its certificate:

  mpreg access check access.toml --certificate reports.pem`
}

// Run prints the answer. A call that is denied is an error.
func (c *accessCheck) Run(std stdio) error {
	switch {
	case c.As == "" && len(c.Via) == 0 && c.Certificate == "":
		return usageError{errors.New("name a client with --as, a node with --via, or either with --certificate")}
	case c.Fun == "" && (c.As != "" || len(c.Via) > 0):
		return usageError{errors.New("name the function after the access file")}
	}
	file, err := access.Open(c.File)
	if err != nil {
		return usageError{err}
	}
	warnings, faults := file.Validate(slices.DeleteFunc(append([]string{c.As}, c.Via...), func(name string) bool { return name == "" })...)
	err = c.answer(std, file, warnings)
	if faults != nil { // the answer shows what a node does with the file, and the status that the file needs a change
		return usageError{errors.Join(err, faults)}
	}
	return err
}

// answer prints the entry of the certificate and the decision, as far as they were asked for.
func (c *accessCheck) answer(std stdio, file *access.File, warnings []string) error {
	result := make(map[string]any)
	if c.Certificate != "" {
		if err := c.identify(std, file, result); err != nil {
			return err
		}
	}
	if c.Fun == "" {
		return nil
	}
	allowed, why := c.decide(file)
	if allowed {
		warnings = nil // they cast doubt only on a denial
	}
	for _, loc := range c.Loc {
		if strings.Contains(loc, ",") { // not split, because a loc may contain a comma
			warnings = append(warnings, fmt.Sprintf("%q is checked as a single loc; repeat --loc for several", loc))
		}
	}
	for _, text := range warnings {
		_ = c.print(std.err, map[string]string{"warning": text}, "mpreg: warning: "+text) // there is nowhere to report a failure
	}
	return c.report(std, result, allowed, why)
}

// report prints the decision, in JSON as part of result. A denial is an error.
func (c *accessCheck) report(std stdio, result map[string]any, allowed bool, why string) (err error) {
	if allowed || c.Output == "json" {
		result["allowed"], result["why"] = allowed, why
		err = c.print(std.out, result, "allowed: "+why)
	}
	if !allowed {
		return fmt.Errorf("denied: %s", why)
	}
	return err
}

// identify makes the holder of the certificate the first node of the call, or its client. It adds the entry to result, and
// prints it.
func (c *accessCheck) identify(std stdio, file *access.File, result map[string]any) error {
	data, err := textfile.Read(c.Certificate)
	if err != nil {
		return usageError{err}
	}
	certificates := tlsfile.ParseCertificates(data)
	if len(certificates) == 0 {
		return usageError{fmt.Errorf("%s contains no certificate", c.Certificate)}
	}
	entry, isNode, permissions, err := file.CheckCertificate(certificates[0])
	switch {
	case err != nil:
		return c.report(std, result, false, err.Error())
	case isNode:
		c.Via = slices.Insert(c.Via, 0, entry)
	case c.As != "":
		return usageError{fmt.Errorf("the certificate is that of the client %q, so omit --as", entry)}
	default:
		c.As = entry
	}
	result["entry"], result["node"], result["permissions"] = entry, isNode, permissions
	if c.Output == "json" && c.Fun != "" {
		return nil // one object has the entry and the decision
	}
	return c.print(std.out, result, fmt.Sprintf("entry %q: %s", entry, permissions))
}

// decide applies the rules for the client and then those for the nodes, in the order in which a call meets them.
func (c *accessCheck) decide(file *access.File) (allowed bool, why string) {
	if c.As == "" {
		return file.CheckNodes(c.Fun, c.Via...)
	}
	allowed, why = file.Check(c.As, c.Fun, c.Loc...)
	if !allowed || len(c.Via) == 0 {
		return allowed, why
	}
	allowed, aboutNodes := file.CheckNodes(c.Fun, c.Via...)
	if !allowed {
		return false, aboutNodes
	}
	return true, why + "; " + aboutNodes
}
