package wire

import (
	"unicode/utf8"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// CheckText returns an error if a name, loc, key or header of r is not valid UTF-8. Both protocols would
// replace the invalid bytes, so the request would mean something else on another node.
func (r *Request) CheckText() *rpcerr.Error {
	var c textChecker
	c.check("node", r.Node)
	c.check("cluster ID", r.ClusterID)
	if r.Headers != nil { // even ranging over an empty map has a cost
		for key, value := range r.Headers {
			c.check("header", key)
			if !utf8.ValidString(value) { // not quoted, because it may be a secret
				return rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo, "the value of header %q is not valid UTF-8; encode binary data as base64", truncate(key))
			}
		}
	}
	for i := range r.Commands {
		c.command(&r.Commands[i])
	}
	return c.err
}

// textChecker keeps the first error.
type textChecker struct{ err *rpcerr.Error }

// isASCII is faster than [utf8.ValidString] for names, which are short, because it is inlined.
func isASCII(text string) bool {
	var all byte
	for i := range len(text) {
		all |= text[i]
	}
	return all < utf8.RuneSelf
}

func (c *textChecker) check(what, text string) {
	if !isASCII(text) {
		c.checkRunes(what, text)
	}
}

func (c *textChecker) checkRunes(what, text string) {
	if !utf8.ValidString(text) && c.err == nil {
		c.err = rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo, "%s %q is not valid UTF-8", what, truncate(text))
	}
}

func (c *textChecker) checkAll(what string, texts []string) {
	for _, text := range texts {
		c.check(what, text)
	}
}

func (c *textChecker) command(cmd *Command) {
	c.check("function name", cmd.Function)
	c.check("command name", cmd.Name)
	c.checkAll("loc", cmd.Locs)
	if o := cmd.Options; o != nil {
		c.check("key", o.Key)
		c.checkAll("loc", o.Prefer)
		c.checkAll("loc", o.FanOut)
	}
	if cmd.Kwargs == nil && cmd.Refs == nil {
		return
	}
	for key := range cmd.Kwargs {
		c.check("keyword", key)
	}
	for _, ref := range cmd.Refs {
		c.check("argument path", ref.Pointer)
		c.checkAll("field", ref.Path)
	}
}
