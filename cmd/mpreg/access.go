package main

import (
	"fmt"

	"github.com/mpreg/mpreg/access"
)

type accessCommand struct {
	Check accessCheck `cmd:"" help:"Say whether a caller may call a function, and why."`
}

type accessCheck struct {
	File string   `arg:"" help:"The access file."`
	Fun  string   `arg:"" help:"Name of the function."`
	As   string   `required:"" placeholder:"NAME" help:"Name of the caller in the file."`
	Loc  []string `sep:"none" placeholder:"L" help:"A loc that the call names; may be repeated."`
	format
}

// Help shows an example.
func (*accessCheck) Help() string {
	return `The exit status is 1 if the call is denied.

  mpreg access check access.toml --as billing --loc eu invoice.pay`
}

// Run prints the answer. A call that is denied is an error.
func (c *accessCheck) Run(std stdio) error {
	file, err := access.Open(c.File)
	if err != nil {
		return usageError{err}
	}
	allowed, why := file.Check(c.As, c.Fun, c.Loc...)
	if allowed || c.Output == "json" {
		err = c.print(std.out, map[string]any{"allowed": allowed, "why": why}, "allowed: "+why)
	}
	if !allowed {
		return fmt.Errorf("denied: %s", why)
	}
	return err
}
