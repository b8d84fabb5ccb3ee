package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
)

type contextCommand struct {
	List   contextList   `cmd:"" default:"withargs" help:"List contexts, marking the current one with *."`
	Set    contextSet    `cmd:"" help:"Create or update a context."`
	Use    contextUse    `cmd:"" help:"Set the current context."`
	Remove contextRemove `cmd:"" help:"Remove a context."`
}

type contextList struct{ format }

// Help shows what the flags don't.
func (*contextList) Help() string {
	return `A context is a named set of URLs and credentials. Contexts are stored in mpreg/contexts.json under your configuration directory (such as ~/.config), or in the file named by MPREG_CONTEXT_FILE. Tokens are never printed.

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
	t := screen.Table{Columns: []screen.Column{{Title: "NAME"}, {Title: "URL"}, {Title: "TOKEN"}, {Title: "CA"}}}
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
		t.Add(screen.Cell{name}, screen.Cell{c.URL}, one(token), one(c.CA))
	}
	if f.Output == "json" {
		return screen.Encoder(w).Encode(list)
	}
	return t.Write(w, true)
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
		return fmt.Errorf("contexts not saved: %w", err)
	}
	return f.listContexts(w, file)
}

type contextSet struct {
	Name      string  `arg:"" name:"context" help:"Context name."`
	URL       *string `placeholder:"URL" help:"Node URLs, separated by commas."`
	Token     *string `xor:"token" placeholder:"TOKEN" help:"Token to save in the context. Command lines are visible to other users, so prefer --token-file."`
	TokenFile *string `xor:"token" placeholder:"FILE" help:"File whose first line is the token."`
	CA        *string `name:"ca" placeholder:"FILE" help:"PEM file of CAs to trust instead of the system roots."`
	TLSCert   *string `placeholder:"FILE" help:"Client certificate for mutual TLS."`
	TLSKey    *string `placeholder:"FILE" help:"Private key for --tls-cert."`

	TLSServerName *string `placeholder:"NAME" help:"Name to verify in the certificates of nodes, instead of the host of each URL."`
	format
}

// Help shows what the flags don't.
func (*contextSet) Help() string {
	return `Omitted flags keep their saved values. Pass an empty value to clear a setting.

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
				return usageError{fmt.Errorf("contexts not saved: %w", err)}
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
		override(&saved.TLSServerName, c.TLSServerName)
		if file.Contexts == nil {
			file.Contexts = make(map[string]savedContext)
		}
		file.Contexts[c.Name] = saved
		return checkContext(c.Name, saved.URL)
	})
}

type contextUse struct {
	Name string `arg:"" optional:"" name:"context" help:"Context name."`
	None bool   `help:"Clear the current context."`
	format
}

// Help shows what the flags don't.
func (*contextUse) Help() string {
	return `Commands use the current context unless --context, --url, MPREG_CONTEXT or MPREG_URL is set.

  mpreg context use prod
  mpreg context use --none`
}

// Run sets the current context.
func (c *contextUse) Run(std stdio) error {
	if c.None == (c.Name != "") {
		return usageError{errors.New("specify either a context name or --none")}
	}
	if !c.None && inEnvironment("MPREG_CONTEXT", "MPREG_URL") != "" {
		fmt.Fprintln(std.err, "mpreg: MPREG_CONTEXT or MPREG_URL is set and overrides the current context")
	}
	return c.changeContexts(std.out, func(file *contextFile) (err error) {
		if file.Current = c.Name; !c.None {
			_, err = file.find(c.Name)
		}
		return err
	})
}

type contextRemove struct {
	Name string `arg:"" name:"context" help:"Context name."`
	format
}

// Help shows what the flags don't.
func (*contextRemove) Help() string {
	return `Token and certificate files that the context refers to are not deleted.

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
