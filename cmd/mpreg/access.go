package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/mpreg/mpreg/access"
)

type accessCommand struct {
	Check accessCheck `cmd:"" help:"Report whether a caller may call a function, and why."`
}

type accessCheck struct {
	File string   `arg:"" help:"Access file."`
	Fun  string   `arg:"" help:"Function name."`
	As   string   `placeholder:"NAME" help:"Name of the client or worker, as listed in the access file."`
	Via  []string `sep:"none" placeholder:"NAME" help:"Name of a node that makes or passes on the call, as listed in the access file. Repeatable."`
	Loc  []string `aliases:"at" sep:"none" placeholder:"L" help:"Loc (label) of the registration or its node. Repeatable. Alias: --at."`
	format
}

// Help shows an example.
func (*accessCheck) Help() string {
	return `The exit status is 1 if the call is denied. A node checks every loc of the registration that would run the call, including the node's resources, so pass them all with --loc.

  mpreg access check access.toml --as billing --loc eu invoice.pay

To check the call of a service against node_call, name its node with --via, and then any relays. With --as too, the call must pass both checks.

  mpreg access check access.toml --via reports invoice.pay`
}

// Run prints the answer. A call that is denied is an error.
func (c *accessCheck) Run(std stdio) error {
	if c.As == "" && len(c.Via) == 0 {
		return usageError{errors.New("name a client with --as, or a node with --via")}
	}
	file, err := access.Open(c.File)
	if err != nil {
		return usageError{err}
	}
	for _, loc := range c.Loc {
		if strings.Contains(loc, ",") { // not split, because a loc may contain a comma
			text := fmt.Sprintf("%q is checked as a single loc; repeat --loc for several", loc)
			_ = c.print(std.err, map[string]string{"warning": text}, "mpreg: warning: "+text) // there is nowhere to report a failure
		}
	}
	allowed, why := c.decide(file)
	if allowed || c.Output == "json" {
		err = c.print(std.out, map[string]any{"allowed": allowed, "why": why}, "allowed: "+why)
	}
	if !allowed {
		return fmt.Errorf("denied: %s", why)
	}
	return err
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
