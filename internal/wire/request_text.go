package wire

import (
	"unicode/utf8"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// CheckText returns an error if a name, loc, key or header of r is not valid UTF-8. Both protocols would
// replace the invalid bytes, so the request would mean something else on another node. It also rejects a key that is too long.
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
		if c.err != nil {
			break
		}
	}
	return c.err
}

// textChecker keeps the first error. The options of a whole request are copied to each command, so it skips a key or a
// list that it has just seen.
type textChecker struct {
	err *rpcerr.Error

	// Of the latest command.
	key          string
	locs, prefer []string
}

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

// checkLocs checks the locs that differ from those at the same position in latest, which it then replaces.
func (c *textChecker) checkLocs(locs []string, latest *[]string) {
	for i, loc := range locs {
		if i >= len(*latest) || loc != (*latest)[i] {
			c.check("loc", loc)
		}
	}
	*latest = locs
}

// checkKey also rejects a key that no node accepts, before a client encodes it once per command.
func (c *textChecker) checkKey(key string) {
	if key == c.key {
		return
	}
	c.key = key
	c.check("key", key)
	if c.err == nil && len(key) > maxKey && utf8.RuneCountInString(key) > maxKey {
		c.err = rpcerr.LimitError("key_characters", maxKey, rpcerr.ExecutedNo, `field "key" has more than %d characters`, maxKey)
	}
}

func (c *textChecker) command(cmd *Command) {
	c.check("function name", cmd.Function)
	if cmd.Name != cmd.Function {
		c.check("command name", cmd.Name)
	}
	c.checkLocs(cmd.Locs, &c.locs)
	if o := cmd.Options; o != nil {
		c.checkKey(o.Key)
		c.checkLocs(o.Prefer, &c.prefer)
		c.checkAll("loc", o.FanOut)
		for _, path := range o.ItemPaths {
			c.checkAll("field", path)
		}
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
