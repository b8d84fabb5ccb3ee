package main

import (
	"errors"
	"fmt"
	"io"
	"os"
)

type contextCommand struct {
	List   contextList   `cmd:"" default:"withargs" help:"List the contexts; the current one has a *."`
	Set    contextSet    `cmd:"" help:"Make a context, or change it."`
	Use    contextUse    `cmd:"" help:"Make a context the current one."`
	Remove contextRemove `cmd:"" help:"Remove a context."`
}

type contextList struct{ format }

// Help shows what the flags don't.
func (*contextList) Help() string {
	return `Contexts are in mpreg/contexts.json in your directory for configuration, such as ~/.config, or in the file that MPREG_CONTEXT_FILE names. The list shows no tokens.

  mpreg context list`
}

// Run lists the contexts.
func (c *contextList) Run(std stdio) error {
	file, err := readContexts()
	if err != nil {
		return err
	}
	return c.listContexts(std.out, file)
}

func (f format) listContexts(w io.Writer, file *contextFile) error {
	type listed struct {
		Name    string `json:"name"`
		Current bool   `json:"current"`
		savedContext
	}
	list := []listed{}
	t := table{columns: []column{{title: "NAME"}, {title: "URL"}, {title: "TOKEN"}, {title: "CA"}}}
	for _, name := range file.names() {
		c := file.Contexts[name]
		token := c.TokenFile
		if c.Token != "" {
			c.Token, token = "(saved)", "(saved)"
		}
		list = append(list, listed{name, name == file.Current, c})
		if name == file.Current {
			name += "*"
		}
		t.add(cell{name}, cell{c.URL}, one(token), one(c.CA))
	}
	if f.Output == "json" {
		return encoder(w).Encode(list)
	}
	return t.write(w, true)
}

// changeContexts changes the file, and lists what it has then.
func (f format) changeContexts(w io.Writer, change func(*contextFile) error) error {
	file, err := readContexts()
	if err != nil {
		return err
	}
	if err := change(file); err != nil {
		return usageError{err}
	}
	if err := file.save(); err != nil {
		return fmt.Errorf("the contexts are not changed: %w", err)
	}
	return f.listContexts(w, file)
}

type contextSet struct {
	Name      string  `arg:"" name:"context" help:"Name of the context."`
	URL       *string `placeholder:"URL" help:"URL of a node; several are separated by commas."`
	Token     *string `xor:"token" placeholder:"TOKEN" help:"Token to save in the context. Others on this machine can see a command line: prefer --token-file."`
	TokenFile *string `xor:"token" placeholder:"FILE" help:"File whose first line is the token."`
	CA        *string `name:"ca" placeholder:"FILE" help:"PEM file of the CAs to trust, instead of the system's."`
	TLSCert   *string `placeholder:"FILE" help:"Certificate for nodes that ask for one."`
	TLSKey    *string `placeholder:"FILE" help:"Private key of --tls-cert."`
	format
}

// Help shows what the flags don't.
func (*contextSet) Help() string {
	return `A flag that you leave out keeps its value, and an empty one removes it.

  mpreg context set prod --url wss://db1.example.com:6747 --token-file prod.token --ca ca.pem
  mpreg peers --context prod`
}

// Run saves the context if its files can be read.
func (c *contextSet) Run(std stdio) error {
	here, err := os.Getwd()
	if err != nil {
		return err
	}
	for _, name := range []*string{c.TokenFile, c.CA, c.TLSCert, c.TLSKey} {
		if name != nil && *name != "" {
			*name = within(here, *name)
			if _, err := os.ReadFile(*name); err != nil {
				return usageError{fmt.Errorf("the contexts are not changed: %w", err)}
			}
		}
	}
	return c.changeContexts(std.out, func(file *contextFile) error {
		saved := file.Contexts[c.Name]
		if c.Token != nil || c.TokenFile != nil {
			saved.Token, saved.TokenFile = "", "" // one replaces the other
		}
		override(&saved.URL, c.URL)
		override(&saved.Token, c.Token)
		override(&saved.TokenFile, c.TokenFile)
		override(&saved.CA, c.CA)
		override(&saved.TLSCert, c.TLSCert)
		override(&saved.TLSKey, c.TLSKey)
		if file.Contexts == nil {
			file.Contexts = make(map[string]savedContext)
		}
		file.Contexts[c.Name] = saved
		return checkContext(c.Name, saved.URL)
	})
}

type contextUse struct {
	Name string `arg:"" optional:"" name:"context" help:"Name of the context."`
	None bool   `help:"Have no current context."`
	format
}

// Help shows what the flags don't.
func (*contextUse) Help() string {
	return `Commands use the current context unless --context, --url, MPREG_CONTEXT or MPREG_URL says otherwise.

  mpreg context use prod
  mpreg context use --none`
}

// Run sets the current context.
func (c *contextUse) Run(std stdio) error {
	if c.None == (c.Name != "") {
		return usageError{errors.New("name a context, or say --none")}
	}
	if !c.None && inEnvironment("MPREG_CONTEXT", "MPREG_URL") != "" {
		fmt.Fprintln(std.err, "mpreg: MPREG_CONTEXT or MPREG_URL is set here, and counts before the current context")
	}
	return c.changeContexts(std.out, func(file *contextFile) (err error) {
		if file.Current = c.Name; !c.None {
			_, err = file.find(c.Name)
		}
		return err
	})
}

type contextRemove struct {
	Name string `arg:"" name:"context" help:"Name of the context."`
	format
}

// Help shows what the flags don't.
func (*contextRemove) Help() string {
	return `The files that the context names stay.

  mpreg context remove staging`
}

// Run removes the context.
func (c *contextRemove) Run(std stdio) error {
	return c.changeContexts(std.out, func(file *contextFile) error {
		_, err := file.find(c.Name)
		delete(file.Contexts, c.Name)
		if file.Current == c.Name {
			file.Current = ""
		}
		return err
	})
}
