package access

import (
	"fmt"
	"strings"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/registry"
)

// checkNodeCallPatterns returns an error if a pattern of node_call can match no function. The keys call and at have no such
// check, because stored files may have any text there.
func checkNodeCallPatterns(patterns []string) error {
	for i, pattern := range patterns {
		shortestMatch := strings.ReplaceAll(pattern, "*", "")
		if shortestMatch == "" && pattern != "" { // matches every name
			continue
		}
		if err := registry.CheckName("the name", shortestMatch); err != nil {
			return fmt.Errorf("pattern %d of node_call can match no function: %w", i+1, err)
		}
	}
	return nil
}

// collectLimitedNodes adds the entries that have node_call to p.limited. It returns an error if a limited node could escape
// its limit by joining under another name. An entry that no certificate can reach only gets a warning, in its field fault.
func (p *policy) collectLimitedNodes() error {
	for _, c := range p.callers {
		if c.NodeCall == nil {
			continue
		}
		first := p.firstCaller(func(other *caller) bool { return other == c || other.mayShadow(c) })
		if first != c {
			return fmt.Errorf("the node_call of %q might not apply, because the earlier entry %q may match its certificate first: "+
				"move %[1]q above that entry, or give them distinct certificate names", c.Name, first.Name)
		}
		if cause, fix := p.checkPattern(c); cause != "" {
			c.fault = &hook.SecurityWarning{
				Setting: "node_call of " + c.Name, Problem: fmt.Sprintf("node_call of %q never applies, because %s", c.Name, cause), Fix: fix,
			}
		}
		c.enforced = !p.trial
		p.limited = append(p.limited, c)
	}
	if c := p.nodeWithToken(); c != nil && len(p.limited) > 0 {
		return fmt.Errorf("node_call requires that nodes join only by certificate, but %q may join with a token, "+
			"which every other node would see and could reuse: remove its token and claims, or its node = true", c.Name)
	}
	return nil
}

// mayShadow reports whether c, as an earlier entry, could match the certificate of the node that limited is meant for. That
// node would then join as c, without its limit. A certificate can have several names, so any wildcard in c could match it.
// But if limited has a wildcard too, it is meant only for the nodes that earlier entries do not match.
func (c *caller) mayShadow(limited *caller) bool {
	hasWildcard := func(c *caller) bool { return strings.Contains(c.Certificate, "*") }
	return c.Node && (c.Certificate == limited.Certificate || hasWildcard(c) && !hasWildcard(limited))
}

// nodeWithToken returns an entry that may join with a token or a JWT, or nil.
func (p *policy) nodeWithToken() *caller {
	return p.firstCaller(func(c *caller) bool { return c.Node && len(c.tokens)+len(c.rules) > 0 })
}

// keepLimitsOfRemovedNodes copies to p the limits of the nodes that the previous version of the file admitted, and p does not.
// Such a node can still call for a moment, or through a node with an older file, and its removal must not lift its limit.
// Limits that were on trial are not kept. None are kept if p lets nodes join by token, because it cannot tell those apart.
func (p *policy) keepLimitsOfRemovedNodes(previous *policy) {
	if p.nodeWithToken() != nil {
		return
	}
	for _, c := range previous.limited {
		if c.enforced && p.nodeEntry(c.Name) == nil {
			p.limited = append(p.limited, c)
		}
	}
}
